// sim/check/steps/proposal_rules.h — the preconditions of the entries that a leader logs.
//
// Reported id: STEP-3. Source: docs/internals/raft.md, rule 8; mode_switch.md; docs/operate/members.md.
#pragma once
#include "sim/check/steps/group_step.h"

namespace quorate::sim {

class ProposalRules {
 public:
  void OnStep(const GroupStep& step);

 private:
  void CheckMembers(const GroupStep& step, Index index) const;
  void CheckHandover(const GroupStep& step, const Configuration& from,
                     const Configuration& to) const;

  std::set<Index> switches_;  // the requests in its log
  // The least that a peer has reported, by era and by the epoch of its configuration.
  std::map<std::tuple<NodeId, std::uint32_t, std::uint64_t>, VersionVector> reports_;
};

}  // namespace quorate::sim
