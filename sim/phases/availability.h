// sim/phases/availability.h — a healthy majority serves, and an unhealthy node raises an alarm, while faults go on.
//
// Model: at each look the world says which nodes and links were sound since the last one. A node's wait grows while it holds
//   a request and answers none, as long as it belongs to a majority that has been sound throughout. The wait stands still
//   while a replica of that majority works off a backlog or receives a snapshot, because that takes as long as there is data.
//   A leader outside the majority excuses it, unless the leader's disk hangs: Raft cannot replace a leader that keeps a
//   quorum over bad links.
// Reported ids: LIVE-8 to LIVE-10, ALARM-1, ALARM-2. It also tells sim/check/membership.h when a removed node must know.
// Units: virtual nanoseconds. Errors: violations go to `Verdicts`.
#pragma once
#include <cstdint>
#include <map>
#include <optional>
#include <tuple>
#include <utility>
#include <vector>

#include "sim/machine/machine.h"
#include "sim/phases/equal_disks.h"
#include "sim/phases/hung_leaders.h"
#include "sim/phases/soundness.h"
#include "sim/phases/stuck_replicas.h"

namespace quorate::sim {

class AvailabilityMonitor {
 public:
  // The bounds follow from the timeouts of `config`, which must outlive it.
  AvailabilityMonitor(Shared& shared, const Machines& machines, const RunConfig& config);

  void OnLook(const Soundness& sound);

 private:
  enum class Access : std::uint8_t { kRead, kWrite };
  struct Wait {
    std::uint64_t done = 0;  // requests that the node had answered when it began
    std::int64_t lasts_ns = 0;
    Soundness sound;  // since it began
  };
  // The last time that a node's log hung.
  struct Hang {
    std::int64_t since_ns = 0;
    std::int64_t until_ns = 0;
    std::uint64_t boots = 0;
    Soundness others;  // since then; the node itself counts as sound
  };
  struct TermStart {
    Term term;
    bool precedes_hang = false;  // no hang of the node's log could be known yet
  };
  struct Position {
    Index last;
    Index applied;
  };

  void LookAtGroup(GroupId group, const Soundness& sound);
  void LookAtWait(const Machine& machine, GroupId group, Access access, const Soundness& sound);
  // Records the positions of the group's replicas. Returns whether a sound one is catching up.
  bool UpdatePositions(GroupId group, const Soundness& sound);
  bool IsOwedService(const Machine& machine, GroupId group, const Soundness& sound) const;
  void LookAtSlowLeader(GroupId group, const Soundness& sound);
  void LookAtHang(const Machine& machine, Soundness sound);
  void RecordTermStarts(GroupId group);
  void LookAtNewLeader(GroupId group);
  void LookAtAlarms(const Machine& machine);
  void LookAtRemoved(const Machine& machine, const Soundness& sound);
  const Machine* LeaderOf(GroupId group) const;
  // How long `holds` has been true at every look.
  std::int64_t TrueFor(std::optional<std::int64_t>& since, bool holds) const;

  Shared& shared_;
  const Machines& machines_;
  const Options& options_;
  const std::int64_t bound_ns_;
  EqualDisksMonitor equal_disks_{shared_, machines_};
  HungLeaderMonitor hung_leaders_{shared_, machines_, options_};
  StuckReplicaMonitor stuck_replicas_{shared_, machines_, options_};
  std::int64_t last_look_ns_ = 0;
  bool is_catching_up_ = false;  // the group that is being looked at
  std::map<std::tuple<GroupId, NodeId, Access>, Wait> waits_;
  std::map<std::pair<GroupId, NodeId>, Position> positions_;  // at the last look
  std::map<std::pair<GroupId, NodeId>, std::optional<std::int64_t>> leads_slowly_since_;
  std::map<NodeId, Hang> hangs_;
  std::map<std::pair<GroupId, NodeId>, TermStart> term_starts_;
  // At the last look that found one, and its time.
  std::map<GroupId, std::pair<const Machine*, std::int64_t>> leaders_;
  std::map<NodeId, Index>
      removed_by_;  // an index of the catalogue at which the node was no longer wanted
  // By removed node and member.
  std::map<std::pair<NodeId, NodeId>, std::optional<std::int64_t>> reaches_member_since_;
  std::optional<std::int64_t> whole_since_;
};

}  // namespace quorate::sim
