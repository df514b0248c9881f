#include "engine/replica/membership_driver.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "engine/eventual/era_members.h"
#include "engine/late/entry.h"
#include "engine/replica/removal.h"
#include "engine/replica/status.h"

namespace quorate {
namespace {

bool MayHaveWritten(const Catalogue& catalogue, NodeId node) {
  return std::ranges::any_of(catalogue.origins(),
                             [node](const auto& origin) { return origin.second.node == node; });
}

// A removed member delivers no more late writes.
void AssertOwesNothing(const ReplicaContext& context, const Raft& raft, NodeId node) {
  if (!MayHaveWritten(context.catalogue, node) || context.catalogue.IsLost(node) ||
      Removal::IsFinal(context, node))
    return;
  INVARIANT(raft.applied() >= raft.leadership()->barrier);
  INVARIANT(raft.applied() >= raft.leadership()->late_entry);
  INVARIANT(!Contains(raft.late().Debtors(), node));
  INVARIANT(!raft.late().AllowsFallbackOn(node));
}

// A refused proposal is counted, and the next heartbeat tries again.
void ProposeMembers(ReplicaContext& context, Raft& raft, const ChangeConfiguration& change) {
  for (const MemberChange& one : change.changes) {
    if (one.kind == ChangeKind::kRemove) AssertOwesNothing(context, raft, one.node);
  }
  raft.ProposeConfiguration(context.step, change, Raft::Replicas::kAreReady).IgnoreError();
}

// If the members stay the same, a change without effect records that the group has followed the catalogue.
void AddNoOpChange(const Configuration& now, ChangeConfiguration& change) {
  if (change.changes.empty() && now.learners.empty() && now.ordered_at < change.ordered_at)
    change.changes.push_back({ChangeKind::kAddVoter, now.incoming.front()});
}

// The remaining voter with the best disk and the longest log, of those that have not failed to take over. 0: none is
// reachable and ready.
NodeId BestSuccessor(const ReplicaContext& context, const Raft& raft) {
  const Leader& leader = *raft.leadership();
  const auto rank = [&](const Progress& peer) {
    return std::tuple(-raft.FailureRankOf(peer.node),
                      -static_cast<int>(context.step.peers.DiskOf(peer.node)), peer.match);
  };
  const Progress* best = nullptr;
  for (const Progress& peer : leader.peers) {
    const bool may =
        context.catalogue.members().contains(peer.node) &&
        Contains(raft.configuration().incoming, peer.node) && !peer.paused_until &&
        !peer.needs_state && context.step.peers.DiskOf(peer.node) != DiskCondition::kStalled &&
        context.step.now.mono - peer.there_at() < context.step.options.election_timeout_max &&
        context.step.peers.SessionOf(peer.node) != LinkSession() &&
        (peer.node != leader.failed_target || context.step.now.mono >= leader.failed_until ||
         leader.peers.size() == 1);
    if (may && (best == nullptr || rank(*best) < rank(peer))) best = &peer;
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
  // Nor can one that is already removed.
  const bool may_have_written = MayHaveWritten(catalogue, node);
  return (!may_have_written || catalogue.IsLost(node) || Removal::IsFinal(context, node)) &&
         IsSilentOrStalled(context, raft, node);
}

bool MayHoldLateWrites(const LateState& late, NodeId node) {
  return Contains(late.Debtors(), node) || late.AllowsFallbackOn(node);
}

bool IsLateStateCurrent(const Raft& raft) {
  const Leader& leader = *raft.leadership();
  return !raft.replays() && raft.applied() >= std::max(leader.barrier, leader.late_entry);
}

bool MustDrainFirst(const ReplicaContext& context, const Raft& raft, NodeId node) {
  // A removed node delivers nothing, even if a namespace has taken it back.
  if (IsPermanentlyLost(context, raft, node) || Removal::IsFinal(context, node)) return false;
  SOMETIMES(MayHoldLateWrites(raft.late(), node), "members.waited_for_late_writes");
  return !IsLateStateCurrent(raft) || MayHoldLateWrites(raft.late(), node);
}

// Cancels the debts of former members, and excludes the leaving ones from fallback.
void UpdateDebts(ReplicaContext& context, Raft& raft) {
  const LateState& late = raft.late();
  if (!late.is_open() || !IsLateStateCurrent(raft) || raft.configuration_index() > raft.commit())
    return;
  const auto propose = [&](const LateEntry& entry) {
    raft.ProposeOwn(context.step, EntryKind::kLate, Payload(EncodeLateEntry(entry)));
  };
  const Configuration& now = raft.configuration();
  for (const NodeId node : late.Debtors()) {
    if (!now.IsMember(node)) return propose(CancelDebts{node});
  }
  const MemberMap& wanted = context.catalogue.members();
  if (!late.fallback.is_allowed || wanted.empty() ||
      now.ordered_at > context.catalogue.members_at())
    return;
  NodeSet leaving = now.Members();
  for (const auto& [node, info] : wanted) Remove(leaving, node);
  if (leaving != late.leaving) propose(SetLeaving{leaving});
}

// Adds the next step of an eventual namespace to `change`. false: it has to wait.
bool PlanEventualStep(const ReplicaContext& context, const Raft& raft,
                      ChangeConfiguration& change) {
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
    // It can hold the era's writes while the snapshot is still in flight. As a voter without the log it could hold up commits.
    const Progress* peer = raft.progress(*joins);
    if (peer != nullptr && peer->match < raft.configuration_index()) return false;
    change.changes.push_back({ChangeKind::kAddVoter, *joins});
  } else if (leaves != now.incoming.end()) {
    const bool is_lost = IsPermanentlyLost(context, raft, *leaves);
    change.changes.push_back({is_lost ? ChangeKind::kRemove : ChangeKind::kAddLearner, *leaves});
  } else {
    for (const NodeId node : now.learners) {
      if (MustDrainFirst(context, raft, node)) return false;
      change.changes.push_back({ChangeKind::kRemove, node});
    }
    AddNoOpChange(now, change);
  }
  return true;
}

// A member that joins or leaves the voters has reported in this configuration, so none of its writes is unknown.
void AssertChangedMembersHaveReported(const ReplicaContext& context, const EraSlot& slot,
                                      const Raft& raft, const ChangeConfiguration& change) {
  const Configuration& now = raft.configuration();
  INVARIANT(slot.members_epoch == now.epoch);
  for (const MemberChange& one : change.changes) {
    const bool is_unchanged = one.kind == ChangeKind::kAddVoter && now.IsVoter(one.node);
    if (is_unchanged || IsPermanentlyLost(context, raft, one.node)) continue;
    INVARIANT(HeldTogether(slot.era.core(), {one.node}, now.epoch).has_value());
  }
}

NodeSet VotersAfter(const Configuration& now, const ChangeConfiguration& change) {
  NodeSet voters = now.incoming;
  for (const MemberChange& one : change.changes) {
    if (one.kind == ChangeKind::kAddVoter) {
      Insert(voters, one.node);
    } else {
      Remove(voters, one.node);
    }
  }
  return voters;
}

// Whether `nodes` include a majority of `voters`.
bool IncludeMajority(const NodeSet& nodes, const NodeSet& voters) {
  return IsQuorum(ConfigurationOf(voters), [&](NodeId voter) { return Contains(nodes, voter); });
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
  changes_.BeginPass(context.step.options.groups_at_once);
  for (const GroupId group : context.groups.Led()) {
    Raft& raft = context.groups.at(group);
    UpdateDebts(context, raft);
    if (HasWantedMembers(context.catalogue, raft)) {
      handovers_.erase(group);
      continue;
    }
    context.groups.Touch(group);
    if (!changes_.Admits(group)) continue;
    const auto progress = [&raft] {
      return std::pair(raft.configuration_index(), raft.leads() && raft.leadership()->transfer);
    };
    const auto before = progress();
    DriveGroup(context, eras, raft);
    if (progress() != before) changes_.Count();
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
  if (!change.changes.empty()) return ProposeMembers(context, raft, change);
  if (!HasHeardWantedMajority(context)) return;
  if (raft.mode().mode != Mode::kEventual) {
    ChangeStrong(context, raft, std::move(change));
  } else if (PlanEventualStep(context, raft, change) &&
             ReplicasAreReady(context, eras, raft, VotersAfter(now, change))) {
    AssertChangedMembersHaveReported(context, *eras.Current(context.groups, raft.group()), raft,
                                     change);
    ProposeMembers(context, raft, change);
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
    handover = {.epoch = now.epoch, .commit = raft.commit()};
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
    // Another leaving voter would only pass it on, and restart the snapshot that a remaining one may need.
    if (const NodeId successor = BestSuccessor(context, raft); successor != NodeId())
      raft.StartTransfer(context.step, successor);
    return;
  }
  for (const NodeId node : now.Members()) {
    if (transfers || wanted.contains(node) || MustDrainFirst(context, raft, node)) continue;
    // An entry that is not applied yet may create a namespace with the old members.
    if (is_system &&
        (raft.applied() != raft.log().last().index || !NamespacesHaveWantedMembers(context)))
      continue;
    change.changes.push_back({ChangeKind::kRemove, node});
  }
  AddNoOpChange(now, change);
  // A single step relies on the majorities of both sets sharing a voter, which may since have been restored from an old disk.
  if (VotersAfter(now, change) != now.incoming) change.transition = Transition::kJointImplicit;
  if (!change.changes.empty()) ProposeMembers(context, raft, change);
}

bool MembershipDriver::ReplicasAreReady(const ReplicaContext& context, const EraTable& eras,
                                        const Raft& raft, const NodeSet& next_voters) {
  const EraSlot* slot = eras.Current(context.groups, raft.group());
  const Configuration& now = raft.configuration();
  if (slot == nullptr || !slot->era.state().is_ready() || slot->members_epoch != now.epoch)
    return false;
  const Era& era = slot->era;
  const auto is_wanted = [&](NodeId node) { return context.catalogue.members().contains(node); };
  NodeSet asked;
  NodeSet needed;
  NodeSet reported;
  for (const NodeId node : now.Members()) {
    if (!is_wanted(node) && IsPermanentlyLost(context, raft, node)) continue;
    Insert(asked, node);
    if (!is_wanted(node) || !now.IsVoter(node)) Insert(needed, node);
    // The writes that only a silent member has reported cannot be fetched.
    const bool is_skipped = !Contains(needed, node) && IsSilentOrStalled(context, raft, node);
    if (!is_skipped && HeldTogether(era.core(), {node}, now.epoch)) Insert(reported, node);
  }
  const MonoTime time = context.step.now.mono;
  Handover& handover = handovers_[raft.group()];
  if (handover.epoch != now.epoch || handover.era != era.era() || handover.needed != needed ||
      handover.since == MonoTime())
    handover = {.epoch = now.epoch, .era = era.era(), .needed = needed, .since = time};
  const bool waits_for_all = time - handover.since < context.step.options.election_timeout_max * 2;
  const auto has_reported = [&](NodeId node) { return Contains(reported, node); };
  const bool have_enough_reported =
      reported == asked || (!waits_for_all && std::ranges::all_of(needed, has_reported) &&
                            IncludeMajority(reported, now.incoming));
  if (!std::ranges::all_of(handover.sources, has_reported)) handover.upto.reset();
  // A source with an old disk holds less than it has reported.
  if (handover.upto &&
      !HeldTogether(era.core(), handover.sources, now.epoch)->Covers(*handover.upto))
    handover.upto.reset();
  if (!handover.upto && have_enough_reported) {
    handover.upto = HeldTogether(era.core(), reported, now.epoch);
    handover.sources = reported;
  }
  if (!handover.upto) return false;

  NodeSet holders = asked;
  bool do_all_hold = true;
  for (const NodeId node : NodesLacking(era.core(), asked, *handover.upto)) {
    if (is_wanted(node) && Contains(needed, node)) return false;
    Remove(holders, node);
    do_all_hold = do_all_hold && !is_wanted(node);
  }
  const bool does_majority_hold = !waits_for_all && IncludeMajority(holders, next_voters);
  SOMETIMES(does_majority_hold && (!do_all_hold || reported != asked),
            "members.changed_with_a_majority");
  return do_all_hold || does_majority_hold;
}

std::optional<PendingChange> MembershipDriver::Pending(const ReplicaView& view,
                                                       MonoTime now) const {
  const MemberMap& wanted = view.catalogue.members();
  const auto is_available = [&](NodeId node) { return IsAvailable(view, node, now); };
  const NodeSet wanted_nodes = WantedMembers(view);
  const bool has_wanted_quorum = IsQuorum(ConfigurationOf(wanted_nodes), is_available);
  std::optional<PendingChange> pending;
  for (const auto& [group, raft] : view.groups.all()) {
    if (HasWantedMembers(view.catalogue, raft)) continue;
    if (!pending) pending = PendingChange{now - seen_at_};
    if (raft.mode().phase != Phase::kSteady) pending->waits_for_mode_switch = true;
    const Configuration& present = raft.configuration();
    // A mode switch needs all members.
    const bool needs_all = raft.mode().phase != Phase::kSteady ||
                           !IsQuorum(present, is_available) || !has_wanted_quorum;
    for (const NodeId node : wanted_nodes) {
      if (!is_available(node) &&
          ((needs_all && !Contains(raft.mode().absent, node)) || !present.IsVoter(node)))
        Insert(pending->blocked_by, node);
    }
    for (const NodeId node : present.Members()) {
      const bool may_hold_writes =
          raft.mode().mode == Mode::kEventual || MayHoldLateWrites(raft.late(), node);
      if (may_hold_writes && !wanted.contains(node) && !view.catalogue.IsLost(node) &&
          !is_available(node))
        Insert(pending->blocked_by, node);
    }
  }
  return pending;
}

}  // namespace quorate
