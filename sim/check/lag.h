// sim/check/lag.h — the lag that each node reports for an eventual namespace, against the entries that the members really hold.
//
// Model: a node cannot know more than has reached it, so each figure has two bounds. It is at least what the member really lacks
//   of this node's entries. It is at most what the member lacked when news of it last arrived, directly or through a peer.
// Reported id: LAG-1.
#pragma once
#include <memory>

#include "engine/input.h"
#include "engine/record.h"
#include "sim/check/eras/record.h"
#include "sim/check/violation.h"

namespace quorate {
class Replica;
}  // namespace quorate

namespace quorate::sim {

class LagCheck {
 public:
  explicit LagCheck(Verdicts& verdicts);
  ~LagCheck();

  void OnBoot(const Recovered& recovered, MonoTime now);
  void OnStep(const Replica& replica, const Input& input, Now now, const EraRecord& eras);

 private:
  class Ledger;
  std::unique_ptr<Ledger> ledger_;
};

}  // namespace quorate::sim
