// sim/phases/serving.h — what a node reports of its readiness, and what it accepts while isolated, against the truth.
//
// Model: the truth is in the network's cuts and the other nodes' logs, which the node itself cannot see.
// Reported ids: READY-1, READY-2, RES-5, ALARM-1. Units: virtual nanoseconds.
#pragma once
#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>

#include "sim/machine/machine.h"
#include "sim/network/sim_net.h"
#include "sim/phases/soundness.h"

namespace quorate::sim {

class ServingMonitor {
 public:
  ServingMonitor(Shared& shared, const Machines& machines, const SimNet& net)
      : shared_(shared), machines_(machines), net_(net) {}

  void OnLook(const Soundness& sound);

 private:
  // Of one replica, while its node is sound.
  struct Seen {
    std::optional<std::int64_t> cut_off_since;  // from every quorum
    std::optional<std::int64_t> overfull_since;
    std::int64_t heard_ns =
        0;  // the sum of the times at which it last heard the nodes beyond the cut
    Stamp clock;
    std::optional<MonoTime> sound_since;
    // Whether it has failed its probe or raised an alarm during the current streak of refused reads, or of writes.
    std::array<bool, 2> has_reported_refusals = {};
  };
  struct Committed {
    Term term;
    Index index;
  };

  // The nodes that it can reach, also through others, and itself.
  NodeSet SideOf(NodeId node) const;
  void LookAtBoot(const Machine& machine, GroupId group, const Soundness& sound);
  void LookAtQuorum(const Machine& machine, const Raft& raft, Seen& seen);
  void LookAtDamage(const Machine& machine, const Raft& raft);
  void LookAtTimestamps(const Machine& machine, GroupId group);
  void LookAtRestarts(const Machine& machine, GroupId group);
  void LookAtRefusals(const Machine& machine, const Raft& raft, Seen& seen);
  void LookAtSpace(const Machine& machine, const Raft& raft, Seen& seen);
  void ExpectAlarm(const Machine& machine, const char* name);
  std::int64_t TrueFor(std::optional<std::int64_t>& since, bool holds) const;

  Shared& shared_;
  const Machines& machines_;
  const SimNet& net_;
  std::map<std::pair<NodeId, GroupId>, Seen> seen_;
  std::map<std::pair<NodeId, GroupId>, Committed> before_boot_;
};

}  // namespace quorate::sim
