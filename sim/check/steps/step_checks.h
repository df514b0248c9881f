// sim/check/steps/step_checks.h — compares each step of a replica with the rules of its protocols.
//
// Model: a step is split by group (group_step.h). Each subject has a small class that remembers what one replica has received and
//   emitted in its current boot. The rules also read the replica's public state, so they add to the checks of ghost state and replace none.
// Reported ids: STEP-1 to STEP-11. Cost: O(the step's input and effects).
#pragma once
#include <memory>

#include "engine/effect.h"
#include "engine/input.h"
#include "engine/record.h"
#include "sim/check/steps/refusal_streaks.h"

namespace quorate {
class Replica;
}  // namespace quorate

namespace quorate::sim {

struct EraRecord;
class Verdicts;

class StepChecks {
 public:
  StepChecks(Verdicts& verdicts, const EraRecord& eras);
  ~StepChecks();

  void OnBoot(const Recovered& recovered);
  // The replica's start counts as a `Wakeup`. Requires: it has not stopped.
  void OnStep(const Replica& replica, const Input& input, const Effects& effects, Now now);
  // In the node's current boot.
  RefusalStreaks RefusalsOf(NodeId node, GroupId group) const;

 private:
  struct State;
  std::unique_ptr<State> state_;
};

}  // namespace quorate::sim
