// sim/phases/convergence.h — whether the healed core has leaders, has converged, and is ready.
//
// Model: each `Missing...` method describes one unmet condition, or returns nullopt. liveness_checks.h sets the deadlines.
//   The conditions apply to a group's members, learners included. A removed member may be left behind. A joint configuration that
//   only an operator can end counts as converged.
// Reported ids: none. The descriptions appear in violations of LIVE-1 and LIVE-3.
#pragma once
#include <optional>
#include <string>

#include "sim/machine/machine.h"
#include "sim/network/wire.h"
#include "sim/phases/core.h"
#include "sim/shared/shared.h"

namespace quorate::sim {

class Convergence {
 public:
  Convergence(Shared& shared, Wire& wire, const Machines& machines, const Core& core)
      : shared_(shared), wire_(wire), machines_(machines), core_(core) {}

  // Every group has a leader that has committed its first entry, and that the members follow. A group that some member does not
  // know yet is exempt.
  std::optional<std::string> MissingLeader() const;
  // Whether every group has a leader, and one of them still has to commit its first entry.
  bool LeadersCatchUp() const;
  // Every group has a leader, all members have equal logs and states, and no work is left.
  std::optional<std::string> MissingConvergence() const;
  // Every member that has to serve reports that it is ready. One that is not loses its connections to unreachable nodes.
  std::optional<std::string> MissingReadiness();

 private:
  std::optional<std::string> StoppedNode() const;
  std::optional<std::string> MissingLeaderOf(GroupId group) const;
  std::optional<std::string> MissingInLog(GroupId group) const;
  std::optional<std::string> MissingInEra(GroupId group, const NodeSet& members) const;
  std::optional<std::string> DivergedEventualReplica(GroupId group, const NodeSet& members) const;
  std::optional<std::string> DivergedStrongReplica(GroupId group,
                                                   const Configuration& members) const;
  bool IsMemberChangeDue(const Configuration& members) const;
  bool IsCompactionDue(const Raft& raft) const;
  bool IsIdle(const Machine& machine) const;

  Shared& shared_;
  Wire& wire_;
  const Machines& machines_;
  const Core& core_;
};

}  // namespace quorate::sim
