#include "engine/replica/membership_driver.h"

#include <algorithm>
#include <utility>

namespace quorate {
namespace {

// A refused proposal is counted, and the next heartbeat tries again.
void ProposeMembers(StepContext& step, Raft& raft, const ChangeConfiguration& change) {
  raft.ProposeConfiguration(step, change, Raft::Replicas::kAreReady).IgnoreError();
}

// If the members stay the same, a change without effect records that the group has followed the catalogue.
void AddNoOpChange(const Configuration& now, ChangeConfiguration& change) {
  if (change.changes.empty() && now.learners.empty() && now.ordered_at < change.ordered_at)
    change.changes.push_back({ChangeKind::kAddVoter, now.incoming.front()});
}

// The remaining voter with the longest log. 0: none is reachable and ready.
NodeId BestSuccessor(const ReplicaContext& context, const Raft& raft) {
  const Leader& leader = *raft.leadership();
  const Progress* best = nullptr;
  for (const Progress& peer : leader.peers) {
    const bool may =
        context.catalogue.members().contains(peer.node) &&
        Contains(raft.configuration().incoming, peer.node) && !peer.paused_until &&
        !peer.needs_state && context.step.peers.DiskOf(peer.node) != DiskCondition::kStalled &&
        context.step.now.mono - peer.there_at() < context.step.options.election_timeout_max &&
        context.step.peers.SessionOf(peer.node) != LinkSession() &&
        (peer.node != leader.failed_target || leader.peers.size() == 1);
    if (may && (best == nullptr || best->match < peer.match)) best = &peer;
  }
  return best == nullptr ? NodeId() : best->node;
}

// Only committed configurations count.
bool NamespacesHaveWantedMembers(const ReplicaContext& context) {
  const GroupMap& groups = context.groups.all();
  return std::all_of(groups.begin(), groups.end(), [&](const auto& one) {
    const auto& [group, raft] = one;
    return group == kSystemGroup || (MembershipDriver::HasWantedMembers(context.catalogue, raft) &&
                                     raft.configuration_index() <= raft.commit());
  });
}

bool IsSilentOrStalled(const ReplicaContext& context, const Raft& raft, NodeId node) {
  if (node == context.self()) return false;
  const Progress* peer = raft.progress(node);
  return peer == nullptr || context.step.peers.DiskOf(node) == DiskCondition::kStalled ||
         context.step.now.mono - peer->there_at() > context.step.options.election_timeout_max;
}

bool IsPermanentlyLost(const ReplicaContext& context, const Raft& raft, NodeId node) {
  const Catalogue& catalogue = context.catalogue;
  // A node that the catalogue has never listed has no origin, so it has no writes to hand over, and it cannot be declared lost.
  const bool may_have_written =
      std::any_of(catalogue.origins().begin(), catalogue.origins().end(),
                  [node](const auto& origin) { return origin.second.node == node; });
  return (!may_have_written || catalogue.IsLost(node)) && IsSilentOrStalled(context, raft, node);
}

// Requires: the handover is complete.
void ChangeEventual(ReplicaContext& context, Raft& raft, ChangeConfiguration change) {
  const Configuration& now = raft.configuration();
  const MemberMap& wanted = context.catalogue.members();
  const auto is_wanted = [&](NodeId node) { return wanted.contains(node); };
  const auto joins = std::find_if(now.learners.begin(), now.learners.end(), is_wanted);
  // A failed voter leaves first, because the majority may need the others until then.
  auto leaves = std::find_if(now.incoming.begin(), now.incoming.end(), [&](NodeId node) {
    return !is_wanted(node) && IsSilentOrStalled(context, raft, node);
  });
  if (leaves == now.incoming.end())
    leaves = std::find_if_not(now.incoming.begin(), now.incoming.end(), is_wanted);
  if (joins != now.learners.end()) {
    // It can hold the era's writes while the snapshot is still in flight. As a voter without the log it could block the commit
    // that a restarted leader waits for before it sends a snapshot (Raft::LacksAnEra).
    const Progress* peer = raft.progress(*joins);
    if (peer != nullptr && peer->match < raft.configuration_index()) return;
    change.changes.push_back({ChangeKind::kAddVoter, *joins});
  } else if (leaves != now.incoming.end()) {
    const bool is_lost = IsPermanentlyLost(context, raft, *leaves);
    change.changes.push_back({is_lost ? ChangeKind::kRemove : ChangeKind::kAddLearner, *leaves});
  } else {
    for (const NodeId node : now.learners) change.changes.push_back({ChangeKind::kRemove, node});
    AddNoOpChange(now, change);
  }
  ProposeMembers(context.step, raft, change);
}

}  // namespace

bool MembershipDriver::HasWantedMembers(const Catalogue& catalogue, const Raft& raft) {
  const MemberMap& wanted = catalogue.members();
  const Configuration& now = raft.configuration();
  if (wanted.empty() || now.ordered_at > catalogue.members_at()) return true;
  return now.ordered_at == catalogue.members_at() && !now.joint() && now.learners.empty() &&
         now.incoming.size() == wanted.size() &&
         std::all_of(now.incoming.begin(), now.incoming.end(),
                     [&](NodeId node) { return wanted.contains(node); });
}

bool MembershipDriver::OnCatalogueChanged(const Catalogue& catalogue, MonoTime now) {
  if (std::exchange(members_at_, catalogue.members_at()) == catalogue.members_at()) return false;
  seen_at_ = now;
  handovers_.clear();  // a member that they wait for may have been declared lost
  return true;
}

void MembershipDriver::Drive(ReplicaContext& context, const EraTable& eras) {
  if (context.catalogue.members().empty()) return;
  for (const GroupId group : context.groups.Led()) {
    Raft& raft = context.groups.at(group);
    if (!HasWantedMembers(context.catalogue, raft)) {
      DriveGroup(context, eras, raft);
      context.groups.Touch(group);
    } else {
      handovers_.erase(group);
    }
  }
}

void MembershipDriver::DriveGroup(ReplicaContext& context, const EraTable& eras, Raft& raft) {
  const Configuration& now = raft.configuration();
  if (raft.configuration_index() > raft.commit()) return;
  ChangeConfiguration change{.group = raft.group(),
                             .changes = {},
                             .transition = Transition::kAuto,
                             .expected_epoch = now.epoch,
                             .ordered_at = context.catalogue.members_at()};
  // A joint configuration that waits for an explicit leave would block the catalogue's change for ever.
  if (now.joint()) {
    if (!now.auto_leave) raft.ProposeConfiguration(context.step, change).IgnoreError();
    return;
  }
  const Raft& system = context.groups.at(kSystemGroup);
  const Configuration known = system.ConfigurationAt(system.commit()).configuration;
  for (const auto& [node, info] : context.catalogue.members()) {
    if (now.IsMember(node)) continue;
    // Otherwise a node that is removed again at once might never learn of the namespace.
    if (raft.group() != kSystemGroup && !known.IsMember(node)) return;
    // An entry that is not applied yet may remove it, and it would be told so although it is a learner.
    if (raft.group() == kSystemGroup && raft.applied() != raft.log().last().index) return;
    change.changes.push_back({ChangeKind::kAddLearner, node});
  }
  if (!change.changes.empty()) return ProposeMembers(context.step, raft, change);
  if (!HasHeardWantedMajority(context)) return;
  if (raft.mode().mode != Mode::kEventual) {
    ChangeStrong(context, raft, std::move(change));
  } else if (ReplicasAreReady(context, eras, raft)) {
    ChangeEventual(context, raft, std::move(change));
  }
}

bool MembershipDriver::HasHeardWantedMajority(const ReplicaContext& context) const {
  const MemberMap& wanted = context.catalogue.members();
  const auto heard = std::count_if(wanted.begin(), wanted.end(), [&](const auto& member) {
    return member.first == context.self() || context.step.peers.HeardSince(member.first, seen_at_);
  });
  return 2 * static_cast<std::size_t>(heard) > wanted.size();
}

void MembershipDriver::ChangeStrong(ReplicaContext& context, Raft& raft,
                                    ChangeConfiguration change) {
  const Configuration& now = raft.configuration();
  const MemberMap& wanted = context.catalogue.members();
  // The target is fixed, because under load a learner never reaches the latest commit index.
  Handover& handover = handovers_[raft.group()];
  if (handover.epoch != now.epoch || handover.commit == Index())
    handover = {.epoch = now.epoch, .era = {}, .asked = {}, .upto = {}, .commit = raft.commit()};
  for (const NodeId node : now.learners) {
    if (!wanted.contains(node)) continue;
    const Progress* peer = raft.progress(node);
    if (peer == nullptr || peer->match < handover.commit) return;
    change.changes.push_back({ChangeKind::kAddVoter, node});
  }
  const bool is_system = raft.group() == kSystemGroup;
  // A leaving leader transfers leadership first, which avoids an election timeout. It also could not tell when to leave
  // the system group, because a node may never learn that a namespace has removed it.
  const bool transfers = !wanted.contains(context.self());
  if (transfers && change.changes.empty()) {
    raft.StartTransfer(context.step, BestSuccessor(context, raft));
    return;
  }
  for (const NodeId node : now.Members()) {
    if (transfers || wanted.contains(node)) continue;
    // An entry that is not applied yet may create a namespace with the old members.
    if (is_system &&
        (raft.applied() != raft.log().last().index || !NamespacesHaveWantedMembers(context)))
      continue;
    change.changes.push_back({ChangeKind::kRemove, node});
  }
  AddNoOpChange(now, change);
  if (!change.changes.empty()) ProposeMembers(context.step, raft, change);
}

bool MembershipDriver::ReplicasAreReady(const ReplicaContext& context, const EraTable& eras,
                                        const Raft& raft) {
  const EraSlot* slot = eras.Current(context.groups, raft.group());
  const Configuration& now = raft.configuration();
  if (slot == nullptr || !slot->era.ready() || slot->members_epoch != now.epoch) return false;
  NodeSet stay;
  NodeSet asked;
  for (const NodeId node : now.Members()) {
    const bool is_wanted = context.catalogue.members().contains(node);
    if (is_wanted) Insert(stay, node);
    if (is_wanted || !IsPermanentlyLost(context, raft, node)) Insert(asked, node);
  }
  const Era& era = slot->era;
  const auto begun = handovers_.find(raft.group());
  if (begun == handovers_.end() || begun->second.epoch != now.epoch ||
      begun->second.era != era.era() || begun->second.asked != asked) {
    std::optional<VersionVector> held = era.HeldBy(asked, now.epoch);
    if (!held) return false;
    handovers_[raft.group()] = {.epoch = now.epoch,
                                .era = era.era(),
                                .asked = asked,
                                .upto = *std::move(held),
                                .commit = {}};
  }
  return era.Lacking(stay, handovers_.at(raft.group()).upto).empty();
}

}  // namespace quorate
