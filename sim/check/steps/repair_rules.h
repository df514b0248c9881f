// sim/check/steps/repair_rules.h — the repair of logs, and the rebuild of states.
//
// Reported id: STEP-8. Source: docs/internals/repair.md and adr/0019-damage-repair.md.
#pragma once
#include "sim/check/steps/group_step.h"

namespace quorate::sim {

class RepairRules {
 public:
  void OnStep(const GroupStep& step);

 private:
  using Position = std::tuple<std::uint32_t, WriterId, std::uint64_t>;
  struct Replies {
    NodeSet from;
    std::set<std::pair<NodeId, Term>> absent;  // with the sender's term
    bool is_hopeless = false;
  };

  void CheckGivingUp(const GroupStep& step);
  void CheckRebuild(const GroupStep& step);

  std::map<Position, Replies> replies_;
  Generation rebuilt_;  // the last one that it has begun to install
  PortRequest verification_;
};

}  // namespace quorate::sim
