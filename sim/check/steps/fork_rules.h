// sim/check/steps/fork_rules.h — noticing a fork, and what has to wait for its repair.
//
// Reported id: STEP-7. Source: docs/internals/adr/0020-forked-origins.md.
#pragma once
#include "sim/check/steps/group_step.h"

namespace quorate::sim {

class ForkRules {
 public:
  void OnStep(const GroupStep& step);

 private:
  void CheckForksAreRemembered(const GroupStep& step) const;
  void CheckForkedLogsAreKept(const GroupStep& step) const;
  void CheckBranchIsProven(const GroupStep& step);

  // The chain digests at which a peer has shown its log of an origin to end.
  std::set<std::tuple<NodeId, OriginId, std::uint64_t>> tips_;
  Generation accepted_;   // the last snapshot that it has begun to install
  NodeSet adopters_;      // the peers that have given up a branch
  Forks known_;           // before the step
  OriginId lost_origin_;  // its own, of which a peer has other entries
};

}  // namespace quorate::sim
