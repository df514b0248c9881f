#include "engine/replica/era_table.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "engine/replica/absence.h"

namespace quorate {
namespace {

// Each voter's latest origin, in the order of the voters, and then their earlier ones. 0: this node's catalogue lags.
std::vector<OriginId> WritersOf(const Catalogue& catalogue, const NodeSet& voters) {
  std::vector<OriginId> writers(voters.size());
  for (const auto& [origin, info] : catalogue.origins()) {
    const auto at = static_cast<std::size_t>(std::ranges::find(voters, info.node) - voters.begin());
    if (at == voters.size() || catalogue.IsRetired(origin)) continue;
    const OriginId earlier = std::exchange(writers[at], origin);
    if (earlier != OriginId()) writers.push_back(earlier);
  }
  return writers;
}

void SetEraVoters(EraSlot& slot, const Catalogue& catalogue, const Configuration& configuration) {
  slot.voters = configuration.incoming;
  slot.members_epoch = configuration.epoch;
  slot.writers = WritersOf(catalogue, slot.voters);
  slot.planned.reset();  // it was planned for other members
}

bool MayHaveStaleVoters(const Raft& raft, const EraSlot& slot) {
  return raft.recovery().may_have_forgotten() ||
         (raft.configuration().epoch > slot.members_epoch &&
          raft.ConfigurationAt(raft.commit()).configuration.epoch > slot.members_epoch);
}

}  // namespace

EraSlot* EraTable::Find(EraKey key) {
  const auto found = slots_.find(key);
  return found == slots_.end() ? nullptr : &found->second;
}

EraSlot* EraTable::Oldest(GroupId group) {
  const auto found = slots_.lower_bound({group, 0});
  return found == slots_.end() || found->second.group != group ? nullptr : &found->second;
}

const EraSlot* EraTable::Current(const GroupSet& groups, GroupId group) const {
  const Raft* raft = groups.Find(group);
  if (raft == nullptr || raft->mode().mode != Mode::kEventual) return nullptr;
  const auto found = slots_.find({group, raft->mode().era});
  return found != slots_.end() && found->second.era.state().has_state() ? &found->second : nullptr;
}

EraSlot* EraTable::Current(const GroupSet& groups, GroupId group) {
  return const_cast<EraSlot*>(std::as_const(*this).Current(groups, group));
}

bool EraTable::HasFork() const {
  return std::ranges::any_of(slots_,
                             [](const auto& one) { return !one.second.era.forks().empty(); });
}

EraSlot& EraTable::Add(const ReplicaView& view, EraKey key, const Configuration& configuration,
                       const std::vector<RecoveredOrigin>& found, bool based) {
  const Raft& raft = view.groups.at(key.first);
  REQUIRE(!slots_.contains(key));
  REQUIRE(!based ||
          (raft.mode().mode == Mode::kEventual && raft.state_fault() != StateFault::kLost));
  const WriterId own = own_.value_or(WriterId());
  EraSlot slot{.group = key.first, .era = Era(view.self(), own, key.second, found, Stamp(), based)};
  SetEraVoters(slot, view.catalogue, configuration);
  slot.members = configuration.Members();
  for (const NodeId node : raft.configuration().Members()) Insert(slot.members, node);
  return slots_.emplace(key, std::move(slot)).first->second;
}

void EraTable::Erase(EraKey key) {
  std::erase(touched_, key);
  slots_.erase(key);
}

void EraTable::Start(ReplicaContext& context, EraSlot& slot) {
  Run(context, slot, [](Era& era, EraContext& in) { era.Start(in); });
  for (const PeerLink& link : context.step.peers.links()) {
    if (link.session == LinkSession()) continue;
    Run(context, slot, [&](Era& era, EraContext& in) { era.OnLinkUp(in, link.node); });
  }
}

void EraTable::StartAll(ReplicaContext& context) {
  for (auto& [key, slot] : slots_) Start(context, slot);
}

EraContext EraTable::ContextOf(const ReplicaContext& context, const EraSlot& slot,
                               EraOut& out) const {
  const StepContext& step = context.step;
  const Raft& raft = context.groups.at(slot.group);
  // Until the log is replayed, the node does not know whether the era is fenced.
  const bool takes_entries = !raft.replays() || raft.needs_state();
  return {.now = step.now.mono,
          .date = step.clock.DateAt(step.now),
          .verified = step.clock.verified(),
          .options = step.options.era,
          .members = slot.members,
          .voters = slot.voters,
          .writers = slot.writers,
          .members_epoch = slot.members_epoch,
          .write = Next(step.out.last_write()),
          .has_space = step.space != Space::kLow && takes_entries,
          .only_wanted = raft.replays(),
          // A lost state may be rebuilt from the entries that a skip would delete.
          .may_skip = raft.incoming() ? raft.incoming()->phase <= InstallPhase::kWaiting
                                      : raft.state_fault() != StateFault::kLost,
          .rows_of = raft.rows_of(),
          .next_expiry_ms = step.expiries.NextOf(slot.group),
          .read_time_ms = step.clock.ReadTimeAt(step.now.mono),
          .date_lag = step.clock.lag(),
          .out = out,
          .takes_deletes = takes_entries,
          .own = own_,
          .awaits_state = raft.needs_state() || raft.incoming().has_value(),
          .leads = raft.leads(),
          .may_have_forgotten = raft.recovery().may_have_forgotten(),
          .has_stale_voters = MayHaveStaleVoters(raft, slot)};
}

void EraTable::Touch(EraKey key) {
  if (!std::ranges::contains(touched_, key)) touched_.push_back(key);
}

void EraTable::Finish(ReplicaContext& context, EraSlot& slot) {
  for (const PeerReport& peer : slot.era.reports().peers())
    INVARIANT(peer.is_up == (context.step.peers.SessionOf(peer.node) != LinkSession()));
  const std::uint64_t read_time_ms = slot.era.fence().read_time_ms();
  const bool may_be_fenced =
      slot.era.fence().is_fenced() || context.groups.at(slot.group).replays();
  Run(context, slot, [](Era& era, EraContext& in) { era.Finish(in); });
  // The next era could otherwise show a key that this node has hidden as expired.
  INVARIANT(!may_be_fenced || slot.era.fence().read_time_ms() == read_time_ms);
  wakeup_ = std::min(wakeup_, slot.era.NextWakeup());
}

// ---- members ---------------------------------------------------------------------------------------------------

void EraTable::ChangeMembers(ReplicaContext& context, EraSlot& slot, const Configuration& now) {
  if (slot.members_epoch == now.epoch) return;
  SetEraVoters(slot, context.catalogue, now);
  slot.seen = {};
  FollowLaterMembers(context, slot.group);
}

void EraTable::FollowLaterMembers(ReplicaContext& context, GroupId group) {
  const Raft* raft = context.groups.Find(group);
  if (raft == nullptr) return;
  const std::optional<Incoming>& incoming = raft->incoming();
  const std::tuple seen(
      Next(raft->configuration_index()), incoming ? Next(incoming->configuration_index) : Index(),
      raft->applied() >= raft->configuration_index(), raft->recovery().may_have_forgotten());
  for (auto it = slots_.lower_bound({group, 0}); it != slots_.end() && it->second.group == group;
       ++it) {
    if (std::exchange(it->second.seen, seen) == seen) continue;
    const Index at = std::max(raft->applied(), raft->log().start().entry.index);
    NodeSet members = raft->ConfigurationAt(at).configuration.Members();
    for (const NodeId node : raft->configuration().Members()) Insert(members, node);
    if (incoming) {
      for (const NodeId node : incoming->configuration.Members()) Insert(members, node);
    }
    SetPeers(context, it->second, members);
  }
}

void EraTable::SetPeers(ReplicaContext& context, EraSlot& slot, const NodeSet& members) {
  const NodeSet before = std::exchange(slot.members, members);
  Run(context, slot, [&](Era& era, EraContext& in) {
    era.OnMembers(in);
    for (const PeerLink& link : context.step.peers.links()) {
      const bool is_new = !Contains(before, link.node);
      if (is_new && link.session != LinkSession()) era.OnLinkUp(in, link.node);
    }
  });
}

// While the catalogue is replayed, it may name a writer that this node has left since.
void EraTable::FollowOrigins(const ReplicaContext& context) {
  const Catalogue& catalogue = context.catalogue;
  const bool is_known = !context.groups.at(kSystemGroup).replays();
  if (known_origins_ == catalogue.origins().size() && own_.has_value() == is_known) return;
  known_origins_ = catalogue.origins().size();
  own_.reset();
  if (is_known) own_ = context.view().writer();
  for (auto& [key, slot] : slots_) {
    slot.writers = WritersOf(catalogue, slot.voters);
    Touch(key);
  }
}

// ---- inputs ----------------------------------------------------------------------------------------------------

void EraTable::OnGossip(ReplicaContext& context, NodeId from, GroupId group,
                        const EraGossip& gossip) {
  Raft* raft = context.groups.Find(group);
  if (raft == nullptr) return context.step.out.Drop(DropReason::kUnknownGroup);
  if (absence::IsIgnored(*raft, from, gossip)) return context.step.out.Drop(DropReason::kWrongMode);
  absence::OnGossip(context, *raft, from, gossip);
  EraSlot* slot = Find({group, gossip.era});
  SOMETIMES(gossip.era < raft->mode().era && std::holds_alternative<EraEntries>(gossip.message),
            "mode.entry_of_a_former_era");
  SOMETIMES(gossip.era > raft->mode().era && std::holds_alternative<EraEntries>(gossip.message),
            "mode.entry_of_a_later_era");
  // Until the log is replayed, the node does not know which entries it has promised to refuse. The exception is a node
  // that waits for a snapshot: it needs the entries that the snapshot covers.
  if (slot == nullptr || (raft->replays() && slot->era.state().has_state() && !raft->needs_state()))
    return context.step.out.Drop(DropReason::kWrongMode);
  Run(context, *slot, [&](Era& era, EraContext& in) { era.OnMessage(in, from, gossip.message); });
}

void EraTable::OnLinkUp(ReplicaContext& context, NodeId peer) {
  for (auto& [key, slot] : slots_)
    Run(context, slot, [&](Era& era, EraContext& in) { era.OnLinkUp(in, peer); });
}

void EraTable::OnLinkDown(NodeId peer) {
  for (auto& [key, slot] : slots_) slot.era.OnLinkDown(peer);
}

void EraTable::OnPersisted(ReplicaContext& context, GroupId group, PersistSeq upto) {
  for (auto it = slots_.lower_bound({group, 0}); it != slots_.end() && it->second.group == group;
       ++it)
    Run(context, it->second, [&](Era& era, EraContext&) { era.OnPersisted(upto); });
}

void EraTable::OnFlushStarted() {
  for (auto& [key, slot] : slots_) slot.era.trimmer().OnFlushStarted(slot.era.core());
}

void EraTable::OnMapFlushed(ReplicaContext& context) {
  for (auto& [key, slot] : slots_) {
    // A snapshot that is being installed may hold less than the flushed state.
    const std::optional<Incoming>& incoming = context.groups.at(slot.group).incoming();
    if (incoming && incoming->phase > InstallPhase::kWaiting) continue;
    Run(context, slot, [](Era& era, EraContext& in) { era.trimmer().OnFlushed(in, era.core()); });
  }
}

void EraTable::OnPrepared(ReplicaContext& context, const Prepared& in) {
  EraSlot* slot = Find({in.group, in.era});
  if (slot == nullptr) return context.step.out.Drop(DropReason::kStaleReply);
  Run(context, *slot, [&](Era& era, EraContext& at) {
    if (in.over_quota) return era.writes().OnRefused(at, in.stamp, EraRefusal::kOverQuota);
    if (in.reply.empty()) return era.writes().OnRefused(at, in.stamp, EraRefusal::kNotReady);
    era.OnPrepared(at, in.stamp, in.writes, in.reply);
  });
}

void EraTable::OnWasteFound(ReplicaContext& context, const WasteFound& in) {
  EraSlot* slot = Find({in.group, in.era});
  if (slot == nullptr || !slot->planned || slot->planned->upto != in.upto)
    return context.step.out.Drop(DropReason::kStaleReply);
  Collect collect = *std::exchange(slot->planned, std::nullopt);
  Raft& raft = context.groups.at(in.group);
  if (raft.configuration_index() > raft.applied()) return;
  collect.end = in.end;
  collect.stores_horizon = true;
  raft.ProposeOwn(context.step, EntryKind::kCollect, Payload(Encode(collect)));
  context.groups.Touch(in.group);
}

void EraTable::OnMerged(ReplicaContext& context, const Merged& in) {
  EraSlot* slot = Find({in.group, in.era});
  if (slot == nullptr || context.groups.at(in.group).log().start().generation != in.generation)
    return context.step.out.Drop(DropReason::kStaleReply);
  Run(context, *slot,
      [&](Era& era, EraContext& at) { era.OnMerged(at, in.origin, in.upto, in.rows, in.redo); });
}

void EraTable::OnOriginRead(ReplicaContext& context, const OriginRead& in) {
  EraSlot* slot = Find({in.group, in.era});
  if (slot == nullptr) return context.step.out.Drop(DropReason::kStaleReply);
  Run(context, *slot,
      [&](Era& era, EraContext& at) { era.OnLogRead(at, in.origin, in.before, in.entries); });
}

void EraTable::OnTimer(ReplicaContext& context) {
  const MonoTime now = context.step.now.mono;
  if (now < wakeup_) return;
  wakeup_ = kNever;
  timers_.BeginPass(context.step.options.groups_at_once);
  for (auto& [key, slot] : slots_) {
    if (slot.era.NextWakeup() <= now && timers_.Admits(key)) {
      timers_.Count();
      Run(context, slot, [](Era& era, EraContext& in) { era.OnTimer(in); });
    } else {
      wakeup_ = std::min(wakeup_, slot.era.NextWakeup());
    }
  }
}

}  // namespace quorate
