#include "sim/phases/core.h"

#include "sim/check/eras/checkers.h"
#include "sim/machine/divergence.h"

namespace quorate::sim {

bool Core::RemoveDamaged() {
  return std::erase_if(nodes_, [this](NodeId node) { return At(node).damaged(); }) > 0;
}

bool Core::HasRestoredNode() {
  return std::ranges::any_of(nodes_,
                             [this](NodeId node) { return At(node).disk_faults().was_restored(); });
}

std::vector<GroupId> Core::Groups() const {
  std::vector<GroupId> groups;
  for (const NodeId node : nodes_) {
    if (!At(node).serving()) continue;
    for (const auto& [group, raft] : At(node).replica()->groups()) {
      // Each node removes such a group when it applies the drop, so the group owes no progress.
      if (shared_.catalogue.IsGone(group)) continue;
      if (std::find(groups.begin(), groups.end(), group) == groups.end()) groups.push_back(group);
    }
  }
  std::sort(groups.begin(), groups.end());
  return groups;
}

// By the leader's configuration. Without a leader, the nodes that are members in every configuration that may be in force.
std::vector<NodeId> Core::Members(GroupId group) const {
  const Machine* leader = FindLeader(machines_, group);
  std::vector<NodeId> members;
  for (const NodeId node : nodes_) {
    const bool is_member = leader == nullptr
                               ? shared_.members.IsSureMember(group, node)
                               : leader->replica()->group(group)->configuration().IsMember(node);
    if (is_member && !CannotKnow(group, node)) members.push_back(node);
  }
  // A member that is being removed soon stops serving, so it counts only if no other member stays.
  const auto stays = [this](NodeId node) { return shared_.catalogue.model().IsWanted(node); };
  if (std::any_of(members.begin(), members.end(), stays))
    std::erase_if(members, [&](NodeId node) { return !stays(node); });
  return members;
}

std::vector<NodeId> Core::ServingMembers(GroupId group) const {
  std::vector<NodeId> members = Members(group);
  // Nodes outside the core can still outvote a diverged replica, and then it must refuse requests.
  const auto has_diverged = [&](NodeId node) {
    const Raft* raft = At(node).replica()->group(group);
    return shared_.invariants.eras().record.planted.MayBeAt(node, group) ||
           (raft != nullptr && HasDiverged(*raft, At(node).disk().map));
  };
  if (!std::all_of(members.begin(), members.end(), has_diverged))
    std::erase_if(members, has_diverged);
  return members;
}

// Only the catalogue tells a node that a namespace exists. A node that `change_members` has added to a namespace, and that is
// not a member of the system group, never receives it.
bool Core::CannotKnow(GroupId group, NodeId node) const {
  return At(node).replica()->group(group) == nullptr &&
         !shared_.members.MayBeMember(kSystemGroup, node);
}

std::map<GroupId, Term> Core::Terms() const {
  std::map<GroupId, Term> terms;
  for (const NodeId node : nodes_) {
    if (!At(node).serving()) continue;
    for (const auto& [group, raft] : At(node).replica()->groups()) {
      if (shared_.members.MayBeMember(group, node))
        terms[group] = std::max(terms[group], raft.term());
    }
  }
  return terms;
}

const Machine* FindLeader(const Machines& machines, GroupId group) {
  const Machine* leader = nullptr;
  Term term;
  for (const std::unique_ptr<Machine>& machine : machines) {
    if (!machine->Leads(group) || machine->paused()) continue;
    const Term its = machine->replica()->group(group)->term();
    if (leader != nullptr && its <= term) continue;
    leader = machine.get();
    term = its;
  }
  return leader;
}

}  // namespace quorate::sim
