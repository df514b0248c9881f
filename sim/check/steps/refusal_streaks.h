// sim/check/steps/refusal_streaks.h — for how long a replica has refused every request of one kind.
//
// Model: only a refusal that is due to the node counts. One that is due to the request leaves a streak as it is, and any other reply
//   ends it. So does a pause, in which the node might have served.
#pragma once
#include <array>
#include <cstdint>

#include "engine/base/time.h"
#include "engine/outcome.h"

namespace quorate::sim {

struct GroupStep;

struct RefusalStreak {
  MonoTime first;
  MonoTime last;
  std::uint64_t refusals = 0;
  Refusal reason = Refusal::kNone;  // of the last
};

class RefusalStreaks {
 public:
  void OnStep(const GroupStep& step);
  // Of reads, and of writes.
  const std::array<RefusalStreak, 2>& streaks() const { return streaks_; }

 private:
  std::array<RefusalStreak, 2> streaks_;
};

}  // namespace quorate::sim
