// sim/phases/core.h — the core: the nodes that are healed after the faults, and have to make progress.
//
// Model: a list of nodes, and queries about their groups. healer.h chooses the nodes. The list is empty until then.
// Reported ids: none.
#pragma once
#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "sim/machine/machine.h"
#include "sim/shared/shared.h"

namespace quorate::sim {

class Core {
 public:
  Core(Shared& shared, Machines& machines) : shared_(shared), machines_(machines) {}

  void Set(std::vector<NodeId> nodes) { nodes_ = std::move(nodes); }
  void Add(NodeId node) { nodes_.push_back(node); }
  // Removes the nodes that damage has stopped. Returns whether there were any.
  bool RemoveDamaged();

  const std::vector<NodeId>& nodes() const { return nodes_; }
  bool Has(NodeId node) const { return std::ranges::find(nodes_, node) != nodes_.end(); }
  // Any node's machine, also outside the core.
  Machine& At(NodeId node) { return *machines_[shared_.EndpointOf(node)]; }
  const Machine& At(NodeId node) const { return *machines_[shared_.EndpointOf(node)]; }
  bool HasRestoredNode();

  // The groups that its nodes hold, in order, except those of dropped namespaces.
  std::vector<GroupId> Groups() const;
  // Its nodes that are members of the group, learners included.
  std::vector<NodeId> Members(GroupId group) const;
  // Those members that have to serve clients.
  std::vector<NodeId> ServingMembers(GroupId group) const;
  // Whether the node will never learn that the group exists. Requires: the node serves.
  bool CannotKnow(GroupId group, NodeId node) const;
  // The greatest term of each group.
  std::map<GroupId, Term> Terms() const;

 private:
  Shared& shared_;
  Machines& machines_;
  std::vector<NodeId> nodes_;
};

// The leader with the greatest term among all nodes that are not paused; nullptr if there is none.
const Machine* FindLeader(const Machines& machines, GroupId group);

// Whether the node was restored from an old disk, and has not recovered yet.
inline bool IsRecovering(const Shared& shared, NodeId node) {
  return shared.budget.Is(shared.EndpointOf(node), Hurt::kRecovering);
}

}  // namespace quorate::sim
