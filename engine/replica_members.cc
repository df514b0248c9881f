// Who is a member. The catalogue says who is to be one; whoever leads a group brings its configuration there, a step at each
// beat, and the next leader goes on where this one stops: all that it goes by stands in the two logs.
//   * Who comes listens first. Once all who come have caught up they vote, and with the same entry others go.
//   * The system group is joined first and left last: it says which groups there are, and who is wanted. So each namespace's log
//     says that it has come to the order, even where there is nothing to change.
//   * A later order is never undone by a leader that has not heard of it (`Configuration::ordered_at`).
// In an eventual era what only one replica holds would go with it, and a majority of those who were members would not be one of
// those who are. So voters change one at a time, and each time only once all who stay have what any of them, or who goes, held
// when everybody had heard of the change before. Who is to go loses its vote first: so it writes no more. For who is lost nobody
// waits, unless it is there after all.
// Source: docs/operate/members.md.
#include <algorithm>
#include <utility>

#include "engine/replica.h"

namespace quorate {

bool Replica::HasWantedMembers(const Raft& raft) const {
  const MemberMap& wanted = catalogue_.members();
  const Configuration& now = raft.configuration();
  if (wanted.empty() || now.ordered_at > catalogue_.members_at()) return true;
  return now.ordered_at == catalogue_.members_at() && !now.joint() && now.learners.empty() &&
         now.incoming.size() == wanted.size() &&
         std::all_of(now.incoming.begin(), now.incoming.end(),
                     [&](NodeId node) { return wanted.contains(node); });
}

// Others are wanted, or one who writes is known by now.
void Replica::FollowMembers(StepContext& context) {
  if (std::exchange(members_followed_, catalogue_.members_at()) == catalogue_.members_at()) return;
  for (auto& [key, slot] : eras_) slot.writers = WritersOf(slot.voters);
  handovers_.clear();  // who was waited for may be lost
  WakeUp(context, GroupsLed());
}

void Replica::DriveMembers(StepContext& context) {
  if (catalogue_.members().empty()) return;
  for (const GroupId group : GroupsLed()) {
    Raft& raft = groups_.at(group);
    if (!HasWantedMembers(raft)) {
      DriveMembers(context, raft);
      Touch(group);
    } else {
      handovers_.erase(group);
    }
  }
}

void Replica::DriveMembers(StepContext& context, Raft& raft) {
  const Configuration& now = raft.configuration();
  if (raft.configuration_index() > raft.commit()) return;
  ChangeConfiguration change{.group = raft.group(),
                             .changes = {},
                             .transition = Transition::kAuto,
                             .expected_epoch = now.epoch,
                             .ordered_at = catalogue_.members_at()};
  // A joint configuration that waits for an explicit leave would block the catalogue's change for ever.
  if (now.joint()) {
    if (!now.auto_leave) raft.ProposeConfiguration(context, change).IgnoreError();
    return;
  }
  const Raft& system = groups_.at(kSystemGroup);
  const Configuration known = system.ConfigurationAt(system.commit()).configuration;
  for (const auto& [node, info] : catalogue_.members()) {
    if (now.IsMember(node)) continue;
    // Else it might never hear of the namespace, if it is put out again at once.
    if (raft.group() != kSystemGroup && !known.IsMember(node)) return;
    change.changes.push_back({ChangeKind::kAddLearner, node});
  }
  if (!change.changes.empty()) {
    // It counted why not.
    raft.ProposeConfiguration(context, change, Raft::Replicas::kAreReady).IgnoreError();
  } else if (raft.mode().mode == Mode::kEventual) {
    ChangeEventual(context, raft, std::move(change));
  } else {
    ChangeStrong(context, raft, std::move(change));
  }
}

void Replica::ChangeStrong(StepContext& context, Raft& raft, ChangeConfiguration change) {
  const Configuration& now = raft.configuration();
  const MemberMap& wanted = catalogue_.members();
  // While others write, nobody ever has all that is committed at this moment.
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
  // Who leads and is to go makes way first, so that nobody has to miss a leader. Nor could it tell when the system group may be left:
  // whoever is put out of a namespace may never hear of it.
  const bool hands_over = !wanted.contains(identity_.node);
  if (hands_over && change.changes.empty()) {
    raft.StartTransfer(context, BestOfWanted(raft));
    return;
  }
  for (const NodeId node : now.Members()) {
    if (hands_over || wanted.contains(node)) continue;
    // Nor may there be one that is about to be born with all of these.
    if (is_system && (raft.applied() != raft.log().last().index || !NamespacesHaveWantedMembers()))
      continue;
    change.changes.push_back({ChangeKind::kRemove, node});
  }
  AddOrder(now, change);
  if (!change.changes.empty())
    raft.ProposeConfiguration(context, change, Raft::Replicas::kAreReady).IgnoreError();
}

// 0: nobody who stays votes yet, or can be reached.
NodeId Replica::BestOfWanted(const Raft& raft) const {
  const Leader& leader = *raft.leadership();
  const Progress* best = nullptr;
  for (const Progress& peer : leader.peers) {
    const bool may = catalogue_.members().contains(peer.node) &&
                     Contains(raft.configuration().incoming, peer.node) && !peer.paused_until &&
                     !peer.needs_state && peers_.SessionOf(peer.node) != LinkSession() &&
                     (peer.node != leader.failed_target || leader.peers.size() == 1);
    if (may && (best == nullptr || best->match < peer.match)) best = &peer;
  }
  return best == nullptr ? NodeId() : best->node;
}

// All of them here, for good: a log that does not say so may not have come so far.
bool Replica::NamespacesHaveWantedMembers() const {
  return std::all_of(groups_.begin(), groups_.end(), [&](const auto& one) {
    const auto& [group, raft] = one;
    return group == kSystemGroup ||
           (HasWantedMembers(raft) && raft.configuration_index() <= raft.commit());
  });
}

// Nobody comes or goes: the configuration says by which order.
void Replica::AddOrder(const Configuration& now, ChangeConfiguration& change) {
  if (change.changes.empty() && now.learners.empty() && now.ordered_at < change.ordered_at)
    change.changes.push_back({ChangeKind::kAddVoter, now.incoming.front()});
}

void Replica::ChangeEventual(StepContext& context, Raft& raft, ChangeConfiguration change) {
  if (!ReplicasAreReady(context, raft)) return;
  const Configuration& now = raft.configuration();
  const MemberMap& wanted = catalogue_.members();
  const auto is_wanted = [&](NodeId node) { return wanted.contains(node); };
  const auto comes = std::find_if(now.learners.begin(), now.learners.end(), is_wanted);
  const auto goes = std::find_if_not(now.incoming.begin(), now.incoming.end(), is_wanted);
  if (comes != now.learners.end()) {
    // It can hold the era's writes while the snapshot is still in flight. As a voter without the log it could block the commit
    // that a restarted leader waits for before it sends a snapshot (Raft::LacksAnEra).
    const Progress* peer = raft.progress(*comes);
    if (peer != nullptr && peer->match < raft.configuration_index()) return;
    change.changes.push_back({ChangeKind::kAddVoter, *comes});
  } else if (goes != now.incoming.end()) {
    change.changes.push_back(
        {IsGoneForGood(context, raft, *goes) ? ChangeKind::kRemove : ChangeKind::kAddLearner,
         *goes});
  } else {
    for (const NodeId node : now.learners) change.changes.push_back({ChangeKind::kRemove, node});
    AddOrder(now, change);
  }
  raft.ProposeConfiguration(context, change, Raft::Replicas::kAreReady).IgnoreError();
}

bool Replica::IsGoneForGood(const StepContext& context, const Raft& raft, NodeId node) const {
  // A node that the catalogue has never listed has no origin, so it has no writes to hand over, and it cannot be declared lost.
  const bool may_have_written =
      std::any_of(catalogue_.origins().begin(), catalogue_.origins().end(),
                  [node](const auto& origin) { return origin.second.node == node; });
  if ((may_have_written && !catalogue_.IsLost(node)) || node == identity_.node) return false;
  const Progress* peer = raft.progress(node);
  return peer == nullptr || context.now.mono - peer->there_at() > options_.election_timeout_max;
}

bool Replica::ReplicasAreReady(const StepContext& context, const Raft& raft) {
  const auto slot = CurrentEra(raft.group());
  const Configuration& now = raft.configuration();
  if (slot == eras_.end() || !slot->second.era.ready() || slot->second.members_epoch != now.epoch)
    return false;
  NodeSet stay;
  NodeSet asked;
  for (const NodeId node : now.Members()) {
    const bool is_wanted = catalogue_.members().contains(node);
    if (is_wanted) Insert(stay, node);
    if (is_wanted || !IsGoneForGood(context, raft, node)) Insert(asked, node);
  }
  const Era& era = slot->second.era;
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
