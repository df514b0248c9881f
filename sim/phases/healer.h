// sim/phases/healer.h — ends the faults of a run: chooses the core, heals it, and places the other nodes outside it.
//
// Model: the seed chooses a core that has a quorum of every group, in every configuration that may be in force (members.h). After
//   damage, a restore or a divergence, and in runs of programs, the core is every node that can run. Its nodes, disks and links are
//   healed. Each other node, an *outsider*, stays dead, partitioned, unable to receive, unable to send, on lossy links, or
//   partitioned from part of the core.
// Partial partitions: to win an election and to keep leading, a node needs two-way links to a quorum of voters, itself included.
//   - An outsider without such links is harmless, as long as it is also partitioned from the other outsiders. It wins no pre-vote,
//     so it starts no term, and if it was the leader, it steps down within an election timeout. A higher term that it already has
//     costs the core one election. After that, the core's nodes hear their leader, so they refuse its pre-votes and reset no timer.
//   - An outsider with such links may lead part of the core for ever. The rest of the core hears no leader, and its pre-votes
//     are refused, because it looks like an isolated node. The group still commits, so this is a known limit of Raft and no bug.
//   So a partial partition is always of the first kind. scenarios/outages has one of the second, which expects only that the
//   group continues.
// Reported ids: none.
#pragma once
#include <cstddef>
#include <cstdint>
#include <vector>

#include "sim/machine/machine.h"
#include "sim/network/wire.h"
#include "sim/phases/core.h"
#include "sim/shared/liveness.h"
#include "sim/shared/shared.h"

namespace quorate::sim {

class Healer {
 public:
  // Healed disks and links stay within `bounds`.
  Healer(Shared& shared, Wire& wire, Machines& machines, Core& core, const LivenessBounds& bounds);

  // Gives every disk enough space.
  void FreeSpace();
  // Returns false if every node has lost its disk, so that there is no core.
  bool HealCore();
  // Makes every node part of the core. Returns when the disks finish the operations that they have begun.
  std::int64_t HealAll();

 private:
  std::vector<NodeId> ChooseCore();
  std::vector<NodeId> ScriptedCore(const std::vector<NodeId>& able);
  bool HoldQuorums(const std::vector<NodeId>& nodes) const;
  void Restart(Machine& machine);
  void HealNode(Machine& machine);
  void HealLinks();
  ScriptedOutsider ScriptedPlace(NodeId node) const;
  ScriptedOutsider ChoosePlace(const Machine& machine);
  bool CouldLead(NodeId node, const std::vector<NodeId>& linked) const;
  void Place(Machine& machine, const ScriptedOutsider& place);

  Shared& shared_;
  Wire& wire_;
  Machines& machines_;
  Core& core_;
  const LivenessBounds bounds_;
  Choice core_choice_;
  std::size_t cores_tried_ = 0;  // of the script's
};

}  // namespace quorate::sim
