// node/door/waits.h — commands that wait until something holds at this node.
//
// Model: any turn may end a wait. The more there are, the rarer all are looked at, so that they take a small share of the
//   loop's time. A client who has ended his side may be gone, and nothing but an answer would tell: his waits end soon.
// Errors: none. Threads: one.
#pragma once
#include <functional>
#include <vector>

#include "node/door/call.h"

namespace quorate {

struct Wait {
  Call call;
  MonoTime until;
  std::function<bool()> holds;
  std::function<void(const Call&)> reply;  // once it holds, or the time is over
};

class Waits {
 public:
  // Replies at once if it holds.
  void Add(Wait wait);
  // Once a turn: answers those that are over, and returns their clients.
  std::vector<Client*> Look(MonoTime now);
  MonoTime NextTimer() const { return due_; }

 private:
  std::vector<Wait> waits_;
  MonoTime rests_until_;
  MonoTime due_ = kNever;
};

}  // namespace quorate
