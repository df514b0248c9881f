// Eventual namespaces: what an era (engine/eventual/era.h) asks for becomes records, effects and messages here, and what
// clients ask is looked at before it gets there.
#include <algorithm>
#include <utility>

#include "engine/base/match.h"
#include "engine/eventual/token.h"
#include "engine/kv/executor.h"
#include "engine/mode/switch.h"
#include "engine/replica.h"

namespace quorate {
namespace {

// Nodes tell each other their wall clocks this often; what is older than four times that says nothing any more.
// What eras that are over have left behind costs space only, and a flush is of all namespaces.
constexpr Duration kForgetEvery = Seconds(1);

Refusal RefusalOf(EraRefusal refusal) {
  switch (refusal) {
    case EraRefusal::kNone:
      return Refusal::kNone;
    case EraRefusal::kNotReady:
      return Refusal::kLoading;
    case EraRefusal::kBusy:
      return Refusal::kBusy;
    case EraRefusal::kClock:
      return Refusal::kClockSkewed;
    case EraRefusal::kTooFew:
      return Refusal::kTooFew;
    case EraRefusal::kBehind:
      return Refusal::kBehind;
    case EraRefusal::kTimeout:
      return Refusal::kTimeout;
    case EraRefusal::kSwitching:
      return Refusal::kSwitching;
    case EraRefusal::kSwitched:
      return Refusal::kWrongEpoch;
    case EraRefusal::kEnded:
      return Refusal::kNoSuchNamespace;
    case EraRefusal::kOverQuota:
      return Refusal::kOverQuota;
    case EraRefusal::kNoVoter:
      return Refusal::kNoReplica;
    case EraRefusal::kStopped:
      return Refusal::kStopped;
  }
  UNREACHABLE("an era's refusal");
}

}  // namespace

Replica::EraSlot Replica::MakeEra(GroupId group, const Configuration& configuration,
                                  std::uint32_t era, const std::vector<RecoveredOrigin>& found,
                                  bool based) const {
  const OriginId own = catalogue_.OriginOf(identity_.node, identity_.incarnation);
  EraSlot slot{.era = Era(identity_.node, own, era, found, Stamp(), based),
               .members = {},
               .seen = {},
               .voters = {},
               .writers = {}};
  SetMembers(slot, configuration);
  slot.members = configuration.Members();
  for (const NodeId node : groups_.at(group).configuration().Members()) Insert(slot.members, node);
  return slot;
}

void Replica::SetMembers(EraSlot& slot, const Configuration& configuration) const {
  slot.voters = configuration.incoming;
  slot.members_epoch = configuration.epoch;
  slot.writers = WritersOf(slot.voters);
  slot.planned.reset();  // with others in mind
}

// The catalogue of this node may be behind: then there is a writer of whom it is not known what he writes.
std::vector<OriginId> Replica::WritersOf(const NodeSet& voters) const {
  std::vector<OriginId> writers;
  NodeSet known;
  for (const auto& [origin, info] : catalogue_.origins()) {
    if (!Contains(voters, info.node)) continue;
    writers.push_back(origin);
    Insert(known, info.node);
  }
  if (known.size() < voters.size()) writers.push_back(OriginId());
  return writers;
}

Replica::Eras::iterator Replica::CurrentEra(GroupId group) {
  const auto raft = groups_.find(group);
  if (raft == groups_.end() || raft->second.mode().mode != Mode::kEventual) return eras_.end();
  const auto slot = eras_.find({group, raft->second.mode().era});
  return slot != eras_.end() && slot->second.era.based() ? slot : eras_.end();
}

// The one that the map is in, those that it has not come to, and those that are over.
void Replica::AddEra(const RecoveredGroup& group) {
  // Whoever came later takes no part in the era.
  const Raft& raft = groups_.at(group.group);
  const Configuration members = raft.ConfigurationAt(raft.applied()).configuration;
  // Without a usable state an era only keeps its logs, until a snapshot gives it a base.
  const bool is_lost = raft.state_fault() == StateFault::kLost;
  if (group.mode.mode == Mode::kEventual && !is_lost) {
    Era& era = eras_
                   .emplace(EraKey(group.group, group.mode.era),
                            MakeEra(group.group, members, group.mode.era, group.origins, true))
                   .first->second.era;
    era.NoteRows(group.rows, group.applied.index);
    era.OnMode(group.mode);
  }
  for (const RecoveredOrigin& origin : group.origins) {
    const EraKey key(group.group, origin.era);
    if (eras_.contains(key)) continue;
    if (origin.era > group.mode.era || (is_lost && origin.era == group.mode.era)) {
      eras_.emplace(key, MakeEra(group.group, members, origin.era, group.origins, false));
    } else if (ended_eras_.empty() || ended_eras_.back().key != key) {
      ended_eras_.push_back({key, group.applied.index});
    }
  }
}

// The log has come to another mode, or again to what the node acted on before it was restarted. Whatever it says from now
// on rests on the record that it has got so far: a crash may take the map back, but not what was said. Until the log is
// applied again up to there, each entry is judged by the mode at its own place, and no client is answered.
void Replica::FollowMode(StepContext& context, const RaftEvents::ModeChanged& changed) {
  const GroupId group = changed.group;
  Raft* raft = Find(group);
  if (raft == nullptr) return;
  const ModeState& mode = raft->mode();
  const Index at = raft->applied();
  const bool acts = !raft->replays();
  raft->ActSince(acts ? context.out.Record(ActInMode{group, at}) : PersistSeq());
  if (mode.mode == Mode::kEventual && CurrentEra(group) == eras_.end()) {
    SOMETIMES(eras_.contains({group, mode.era}), "mode.replayed_to_an_era_with_entries");
    BeginEra(context, group, {});
  }
  if (const auto slot = CurrentEra(group); slot != eras_.end()) {
    InEra(context, slot, [&](Era& era, EraContext&) {
      era.NoteRows(changed.rows, at);
      era.OnMode(mode);
    });
  }
  EndEras(context, group, mode.era, EraRefusal::kSwitched);
  SOMETIMES(mode.phase == Phase::kFenced && space_ == Space::kLow, "mode.fenced_without_space");
  SOMETIMES(mode.mode == Mode::kStrong && mode.era > 0, "mode.became_strong");
  SOMETIMES(mode.given_up != GivenUp::kNot, "mode.given_up");
  SOMETIMES(mode.given_up == GivenUp::kDiffers, "mode.given_up_for_rows");
  SOMETIMES(mode.phase == Phase::kDraining, "mode.cut");
  SOMETIMES(!acts && mode.phase != Phase::kSteady, "mode.switch_replayed");
  if (!acts || !changed.era) return;
  Forwarding::Context forwarding = ForwardingAt(context);
  forwarding_.OnModeChanged(forwarding, group);
}

void Replica::OnInstalled(StepContext& context, const RaftEvents::Installed& installed) {
  Raft* raft = Find(installed.group);
  if (raft == nullptr) return;
  const bool was_there = CurrentEra(installed.group) != eras_.end();
  raft->ActSince(Next(out_.last_seq_));
  if (raft->mode().mode == Mode::kEventual) BeginEra(context, installed.group, installed.merged);
  SOMETIMES(raft->mode().phase != Phase::kSteady, "mode.state_during_a_switch");
  SOMETIMES(was_there, "mode.state_replaced_within_an_era");
  SOMETIMES(!was_there, "mode.era_began_with_a_state");
  EndEras(context, installed.group, raft->mode().era, EraRefusal::kSwitched);
  Forwarding::Context forwarding = ForwardingAt(context);
  if (!installed.same_era) return forwarding_.OnModeChanged(forwarding, installed.group);
  forwarding_.RouteWaiting(forwarding,
                           installed.group);  // for what was acted on before a restart, too
}

void Replica::BeginEra(StepContext& context, GroupId group, const VersionVector& merged) {
  const Raft& raft = groups_.at(group);
  const ModeState& mode = raft.mode();
  const Index at = std::max(raft.applied(), raft.log().start().entry.index);
  const Configuration configuration = raft.ConfigurationAt(at).configuration;
  const EraKey key(group, mode.era);
  auto slot = eras_.find(key);
  if (slot == eras_.end())
    slot = eras_.emplace(key, MakeEra(group, configuration, mode.era, {}, false)).first;
  const bool was_based = slot->second.era.based();
  ChangeMembers(context, slot, configuration);
  InEra(context, slot, [&](Era& era, EraContext& in) {
    era.Begin(in, merged);
    era.NoteRows(std::nullopt, at);
    era.OnMode(mode);
  });
  if (!was_based) StartEra(context, slot);
}

void Replica::OnMapReplaced(StepContext& context, const GenerationSwitched& switched) {
  const auto slot = CurrentEra(switched.group);
  if (slot == eras_.end()) return;
  InEra(context, slot,
        [&](Era& era, EraContext&) { era.NoteRows(switched.rows, switched.applied.index); });
}

void Replica::ChangeMembers(StepContext& context, Eras::iterator slot, const Configuration& now) {
  if (slot->second.members_epoch == now.epoch) return;
  SetMembers(slot->second, now);
  slot->second.seen = {};
  FollowLaterMembers(context, slot->first.first);
}

// Who was away for long, or has just come, would know nobody any more by the members of the entry that its map has come to.
void Replica::FollowLaterMembers(StepContext& context, GroupId group) {
  const auto raft = groups_.find(group);
  if (raft == groups_.end()) return;
  const std::optional<Incoming>& incoming = raft->second.incoming();
  const std::pair seen(Next(raft->second.configuration_index()),
                       incoming ? Next(incoming->configuration_index) : Index());
  for (auto slot = eras_.lower_bound({group, 0}); slot != eras_.end() && slot->first.first == group;
       ++slot) {
    if (std::exchange(slot->second.seen, seen) == seen) continue;
    const Index at = std::max(raft->second.applied(), raft->second.log().start().entry.index);
    NodeSet members = raft->second.ConfigurationAt(at).configuration.Members();
    for (const NodeId node : raft->second.configuration().Members()) Insert(members, node);
    if (incoming) {
      for (const NodeId node : incoming->configuration.Members()) Insert(members, node);
    }
    TalkTo(context, slot, members);
  }
}

void Replica::TalkTo(StepContext& context, Eras::iterator slot, const NodeSet& members) {
  const NodeSet before = std::exchange(slot->second.members, members);
  InEra(context, slot, [&](Era& era, EraContext& in) {
    era.OnMembers(in);
    for (const PeerLink& link : peers_.links()) {
      const bool comes = Contains(in.members, link.node) && !Contains(before, link.node);
      if (comes && link.session != LinkSession()) era.OnLinkUp(in, link.node);
    }
  });
}

void Replica::OnEraApplied(StepContext& context, const Applied& applied) {
  const auto slot = CurrentEra(applied.group);
  if (slot == eras_.end() || applied.mode.era != slot->first.second ||
      applied.generation != groups_.at(applied.group).log().start().generation)
    return;
  Raft& raft = groups_.at(applied.group);
  const Configuration now = raft.ConfigurationAt(applied.upto.index).configuration;
  // What the node says from now on rests on that, over restarts too.
  if (slot->second.members_epoch != now.epoch && !raft.replays())
    raft.ActSince(context.out.Record(ActInMode{applied.group, applied.upto.index}));
  ChangeMembers(context, slot, now);
  InEra(context, slot, [&](Era& era, EraContext& in) {
    era.NoteRows(applied.rows, applied.upto.index);
    era.OnLogApplied(in);
  });
}

// A state of an eventual era that comes in stands for entries. The node needs these, too: others may have to get them from
// it. So it takes part in the era, and the state waits until the logs of the origins hold what is in it.
void Replica::HelpInstall(StepContext& context, GroupId group) {
  Raft* raft = Find(group);
  if (raft == nullptr || !raft->incoming()) return;
  const Incoming& incoming = *raft->incoming();
  if (incoming.mode.mode != Mode::kEventual || incoming.phase > InstallPhase::kWaiting) return;
  const EraKey key(group, incoming.mode.era);
  if (!eras_.contains(key)) {
    StartEra(
        context,
        eras_.emplace(key, MakeEra(group, incoming.configuration, key.second, {}, false)).first);
  }
  const auto slot = eras_.find(key);
  const VersionVector& merged = incoming.name.merged;
  const Era& era = slot->second.era;
  const Era::Goes goes = era.GoesOnBehind(merged);
  if (goes == Era::Goes::kNotYet) {
    if (era.wanted() == merged) return;
    return InEra(context, slot, [&](Era& one, EraContext&) { one.Want(merged); });
  }
  if (incoming.phase != InstallPhase::kWaiting) return;
  if (goes == Era::Goes::kTooOld) return raft->RefuseWaitingState(context);
  if (raft->TakeWaitingState()) flush_wanted_ = true;
}

void Replica::StartEra(StepContext& context, Eras::iterator slot) {
  InEra(context, slot, [](Era& era, EraContext& in) { era.Start(in); });
  for (const PeerLink& link : peers_.links()) {
    if (link.session == LinkSession()) continue;
    InEra(context, slot, [&](Era& era, EraContext& in) { era.OnLinkUp(in, link.node); });
  }
}

void Replica::EndEras(StepContext& context, GroupId group, std::uint64_t until, EraRefusal why) {
  for (auto slot = eras_.lower_bound({group, 0});
       slot != eras_.end() && slot->first.first == group && slot->first.second < until;) {
    InEra(context, slot, [&](Era& era, EraContext& in) { era.Abandon(in, why); });
    std::erase(touched_eras_, slot->first);
    if (why == EraRefusal::kSwitched) {
      SOMETIMES(slot->first.second + 2 <= until, "mode.two_switches_at_once");
      ended_eras_.push_back({slot->first, groups_.at(group).log().start().entry.index});
      ended_eras_.back().at = std::max(ended_eras_.back().at, groups_.at(group).applied());
      forget_at_ = std::min(forget_at_, context.now.mono + kForgetEvery);
    }
    slot = eras_.erase(slot);
  }
}

// What an era that is over has left behind is in the map for good: nobody will ask for its entries.
void Replica::ForgetEras(StepContext& context, const MapFlushed& flushed) {
  std::erase_if(ended_eras_, [&](const EndedEra& ended) {
    const bool done =
        std::any_of(flushed.groups.begin(), flushed.groups.end(), [&](const FlushedGroup& one) {
          return one.group == ended.key.first && one.applied >= ended.at &&
                 one.generation == groups_.at(one.group).log().start().generation;
        });
    if (done) context.out.Record(DropEra{ended.key.first, ended.key.second});
    return done;
  });
}

template <class Act>
void Replica::InEra(StepContext& context, Eras::iterator slot, const Act& act) {
  EraOut out;
  const Raft& raft = groups_.at(slot->first.first);
  EraContext in{
      .now = context.now.mono,
      .date = clock_.DateAt(context.now),
      .verified = clock_.verified(),
      .options = options_.era,
      .members = slot->second.members,
      .voters = slot->second.voters,
      .writers = slot->second.writers,
      .members_epoch = slot->second.members_epoch,
      .write = Next(out_.last_seq_),
      // Until the log is applied again as far as the node had acted, it may be that nobody writes any more.
      .has_space = space_ == Space::kEnough && (!raft.replays() || raft.needs_state()),
      .only_wanted = raft.replays(),
      .may_skip = !raft.incoming() || raft.incoming()->phase <= InstallPhase::kWaiting,
      .rows_of = raft.rows_of(),
      .next_expiry_ms = NextExpiryOf(slot->first.first),
      .read_time_ms = clock_.ReadTimeAt(context.now.mono),
      .out = out};
  act(slot->second.era, in);
  CarryOut(context, slot, out);
  if (std::find(touched_eras_.begin(), touched_eras_.end(), slot->first) == touched_eras_.end())
    touched_eras_.push_back(slot->first);
}

void Replica::CarryOut(StepContext& context, Eras::iterator slot, EraOut& out) {
  const auto& [group, era] = slot->first;
  const OriginId own = slot->second.era.own();
  const Raft& raft = groups_.at(group);
  const PersistSeq since = std::max(boot_write_, raft.acts_since());
  for (const EraOut::Drop& drop : out.drops)
    context.out.Record(DropOriginPrefix{group, era, drop.origin, drop.upto, drop.skips});
  for (EraOut::Append& append : out.appends) {
    context.out.Record(
        AppendOrigin{group, era, append.origin, append.first, std::move(append.entries)});
  }
  for (EraOut::Prepare& prepare : out.prepares) {
    context.out.Emit(Prepare{.group = group,
                             .version = VersionOf(era, own, prepare.stamp),
                             .command = std::move(prepare.command)});
  }
  for (EraOut::Merge& merge : out.merges) {
    context.out.Emit(MergeEntries{.group = group,
                                  .era = era,
                                  .after = merge.after,
                                  .origin = merge.origin,
                                  .first = merge.first,
                                  .entries = std::move(merge.entries),
                                  .generation = groups_.at(group).log().start().generation});
  }
  for (const EraOut::Read& read : out.reads) {
    last_port_request_ = Next(last_port_request_);
    context.out.Emit(ReadOrigin{.id = last_port_request_,
                                .group = group,
                                .era = era,
                                .origin = read.origin,
                                .first = read.first,
                                .last = read.last,
                                .max_bytes = options_.era.max_bytes});
  }
  for (EraOut::Query& query : out.queries) {
    last_port_request_ = Next(last_port_request_);
    RunQuery run{.id = last_port_request_, .group = group, .after_applied = {}, .items = {}};
    run.date_ms = query.date_ms;
    if (WritesTimeFloor() && IsOver(NextExpiryOf(group), query.date_ms))
      time_floor_.Cover(query.date_ms, context);
    run.items.push_back({query.request, std::move(query.query)});
    context.out.Emit(std::move(run));
  }
  for (EraOut::Tell& tell : out.tells) {
    const LinkSession session = peers_.SessionOf(tell.to);
    if (session == LinkSession()) continue;
    context.out.Emit(Send{.to = tell.to,
                          .session = session,
                          .after = std::max(tell.after, since),
                          .message = {group, EraGossip{era, std::move(tell.message)}}});
  }
  for (EraOut::Answer& answer : out.answers) {
    Outcome outcome{.kind = OutcomeKind::kDone,
                    .refusal = RefusalOf(answer.refusal),
                    .serial = {},
                    .result = std::move(answer.reply),
                    .standing = raft.standing()};
    if (answer.refusal != EraRefusal::kNone) {
      outcome.kind = answer.unknown ? OutcomeKind::kUnknown : OutcomeKind::kNotApplied;
    } else {
      outcome.token = Payload(Encode(Token{era, answer.token}));
      outcome.unverified = !answer.verified;
    }
    context.out.Emit(Reply{.request = answer.request,
                           .after = std::max(answer.after, since),
                           .outcome = std::move(outcome)});
  }
  if (out.flush) flush_wanted_ = true;
  // Whoever is about to write is to be thought of.
  if (out.collect && raft.leads() && raft.configuration_index() <= raft.applied()) {
    slot->second.planned = std::move(out.collect);
    context.out.Emit(FindWaste{group, era, slot->second.planned->upto, options_.era.collect_most});
  }
  // The log behind a state that is being sent is kept: it is to fit when it has come.
  if (out.release && raft.log().last().index == slot->second.era.applied() && raft.leads() &&
      !raft.leadership()->view)
    groups_.at(group).ProposeOwn(context, EntryKind::kRelease, Payload(Encode(*out.release)));
  if (out.ready_for != Index()) {
    groups_.at(group).AllowApply(out.ready_for);
    Touch(group);
  }
  for (std::uint64_t i = 0; i < out.refused_ahead; ++i) context.out.Drop(DropReason::kAheadOfTime);
  for (std::uint64_t i = 0; i < out.refused_space; ++i) context.out.Drop(DropReason::kNoSpace);
  for (std::uint64_t i = 0; i < out.malformed; ++i) context.out.Drop(DropReason::kMalformed);
  if (out.confirmed) groups_.at(group).ConfirmRows(context);
  if (out.needs_state) {
    groups_.at(group).NeedState();
    Touch(group);
  }
  for (const OriginId forked : out.forked) {
    context.out.Drop(DropReason::kForked);
    // Somebody holds what this node made and does not know of: its disk has lost what it had promised to keep.
    if (forked == own) context.out.events.fatal = StopReason::kDataLoss;
  }
}

void Replica::FinishEras(StepContext& context) {
  for (const GroupId group : touched_) {
    FollowLaterMembers(context, group);
    HelpInstall(context, group);
  }
  // What an era asks for at the end of a step moves nothing else in it.
  for (std::size_t i = 0; i < touched_eras_.size(); ++i) {
    const EraKey key = touched_eras_[i];
    const auto slot = eras_.find(key);
    if (slot == eras_.end()) continue;
    InEra(context, slot, [](Era& era, EraContext& in) { era.Finish(in); });
    era_wakeup_ = std::min(era_wakeup_, slot->second.era.NextWakeup());
    HelpInstall(context, key.first);
    if (drives_.contains(key.first)) moved_drives_.push_back(key.first);
  }
  touched_eras_.clear();
}

// ---- inputs ------------------------------------------------------------------------------------------------------

void Replica::OnGossip(StepContext& context, NodeId from, GroupId group, const EraGossip& gossip) {
  const Raft* raft = Find(group);
  if (raft == nullptr) return context.out.Drop(DropReason::kUnknownGroup);
  const auto slot = eras_.find({group, gossip.era});
  SOMETIMES(gossip.era < raft->mode().era && std::holds_alternative<EraEntries>(gossip.message),
            "mode.entry_of_a_former_era");
  SOMETIMES(gossip.era > raft->mode().era && std::holds_alternative<EraEntries>(gossip.message),
            "mode.entry_of_a_later_era");
  // What it has said it will not take any more is not known again until the log is applied so far. Who has to be sent a state
  // before needs the entries that it stands for.
  if (slot == eras_.end() || (raft->replays() && slot->second.era.based() && !raft->needs_state()))
    return context.out.Drop(DropReason::kWrongMode);
  InEra(context, slot, [&](Era& era, EraContext& in) { era.OnMessage(in, from, gossip.message); });
}

void Replica::OnEraLinkUp(StepContext& context, const PeerLink& link) {
  for (auto slot = eras_.begin(); slot != eras_.end(); ++slot)
    InEra(context, slot, [&](Era& era, EraContext& in) { era.OnLinkUp(in, link.node); });
}

void Replica::OnEraLinkDown(NodeId peer) {
  for (auto& [key, slot] : eras_) slot.era.OnLinkDown(peer);
}

void Replica::OnEraPersisted(StepContext& context, GroupId group, PersistSeq upto) {
  for (auto slot = eras_.lower_bound({group, 0}); slot != eras_.end() && slot->first.first == group;
       ++slot)
    InEra(context, slot, [&](Era& era, EraContext&) { era.OnPersisted(upto); });
}

void Replica::OnEraMapFlushed(StepContext& context, const MapFlushed& flushed) {
  ForgetEras(context, flushed);
  for (auto slot = eras_.begin(); slot != eras_.end(); ++slot) {
    // A state that is coming in may hold less than this map did.
    const std::optional<Incoming>& incoming = groups_.at(slot->first.first).incoming();
    if (incoming && incoming->phase > InstallPhase::kWaiting) continue;
    InEra(context, slot, [](Era& era, EraContext& in) { era.OnMapFlushed(in); });
  }
}

void Replica::OnErasTimer(StepContext& context) {
  if (context.now.mono >= forget_at_) {
    forget_at_ = kNever;
    flush_wanted_ = true;
  }
  if (context.now.mono < era_wakeup_) return;
  era_wakeup_ = kNever;
  for (auto slot = eras_.begin(); slot != eras_.end(); ++slot) {
    if (slot->second.era.NextWakeup() <= context.now.mono) {
      InEra(context, slot, [](Era& era, EraContext& in) { era.OnTimer(in); });
    } else {
      era_wakeup_ = std::min(era_wakeup_, slot->second.era.NextWakeup());
    }
  }
}

void Replica::OnPrepared(StepContext& context, const Prepared& in) {
  if (!in.ok) return Halt(context, StopReason::kStorageFailed);
  const auto slot = eras_.find({in.group, in.era});
  if (slot == eras_.end()) return context.out.Drop(DropReason::kStaleReply);
  InEra(context, slot, [&](Era& era, EraContext& at) {
    if (in.over_quota) return era.OnOverQuota(at, in.stamp);
    era.OnPrepared(at, in.stamp, in.writes, in.reply);
  });
}

void Replica::OnWasteFound(StepContext& context, const WasteFound& in) {
  if (!in.ok) return Halt(context, StopReason::kStorageFailed);
  const auto slot = eras_.find({in.group, in.era});
  if (slot == eras_.end() || !slot->second.planned || slot->second.planned->upto != in.upto)
    return context.out.Drop(DropReason::kStaleReply);
  Collect collect = *std::exchange(slot->second.planned, std::nullopt);
  const Raft& raft = groups_.at(in.group);
  if (raft.configuration_index() > raft.applied()) return;
  collect.end = in.end;
  groups_.at(in.group).ProposeOwn(context, EntryKind::kCollect, Payload(Encode(collect)));
  Touch(in.group);
}

void Replica::OnMerged(StepContext& context, const Merged& in) {
  if (!in.ok) return Halt(context, StopReason::kStorageFailed);
  NoteNextExpiry(in.group, in.generation, in.next_expiry_ms);
  const auto slot = eras_.find({in.group, in.era});
  if (slot == eras_.end() || groups_.at(in.group).log().start().generation != in.generation)
    return context.out.Drop(DropReason::kStaleReply);
  InEra(context, slot,
        [&](Era& era, EraContext& at) { era.OnMerged(at, in.origin, in.upto, in.rows); });
}

void Replica::OnOriginRead(StepContext& context, const OriginRead& in) {
  const auto slot = eras_.find({in.group, in.era});
  if (slot == eras_.end()) return context.out.Drop(DropReason::kStaleReply);
  // Nobody but this node ever drops what an origin's log holds, and it asked for what is there.
  if (!in.ok) return Halt(context, StopReason::kDataLoss);
  InEra(context, slot,
        [&](Era& era, EraContext& at) { era.OnLogRead(at, in.origin, in.before, in.entries); });
}

// One that does not speak of this era changes nothing, whenever it is applied.
void Replica::OnEntryWaits(StepContext& context, const RaftEvents::Waiting& waiting) {
  Raft* raft = Find(waiting.group);
  if (raft == nullptr) return;  // dropped in this very step
  const auto slot = CurrentEra(waiting.group);
  // An entry that is replayed was applied here before, so the origin logs held what it needs. If they do not now, they were
  // dropped with their era, and the state store has since lost what it had merged from them.
  const auto is_dropped = [&](const VersionVector& needs) {
    return raft->replays() && !slot->second.era.have().Covers(needs);
  };
  const auto discard = [&] {
    if (!raft->configuration().HasVoterBesides(identity_.node)) {
      context.out.events.fatal = StopReason::kDataLoss;
      return;
    }
    SOMETIMES(true, "state.loss_found_in_replay");
    // To peers that lag, its empty logs would look like a disk that broke its promises.
    EndEras(context, waiting.group, raft->mode().era + std::uint64_t{1}, EraRefusal::kNotReady);
    raft->DiscardState(context, StateFault::kLost);
  };
  if (raft->state_fault() != StateFault::kNone) return;  // a snapshot will replace this entry
  if (slot != eras_.end() && waiting.kind == EntryKind::kCollect) {
    const std::optional<Collect> collect = DecodeCollect(waiting.payload.bytes());
    if (collect && collect->era == slot->second.era.era()) {
      if (is_dropped(collect->needs)) return discard();
      return InEra(context, slot,
                   [&](Era& era, EraContext& in) { era.OnCollect(in, waiting.index, *collect); });
    }
  }
  if (slot != eras_.end() && waiting.kind == EntryKind::kRelease) {
    const std::optional<Release> release = DecodeRelease(waiting.payload.bytes());
    // Who is alone since a disaster will never get what it lacks.
    const bool alone = raft->configuration().Members().size() == 1;
    if (release && release->era == slot->second.era.era() && !alone) {
      if (is_dropped(release->upto)) return discard();
      return InEra(context, slot,
                   [&](Era& era, EraContext& in) { era.OnRelease(in, waiting.index, *release); });
    }
  }
  if (slot != eras_.end() && waiting.kind == EntryKind::kSwitchStep) {
    const std::optional<SwitchStep> step = DecodeSwitchStep(waiting.payload.bytes());
    SOMETIMES(raft->commit() > waiting.index, "mode.step_followed_late");
    if (step && Follow(*step, waiting.index, raft->mode()).era != raft->mode().era) {
      if (is_dropped(step->upto)) return discard();
      return InEra(context, slot, [&](Era& era, EraContext& in) {
        const bool alone = raft->configuration().Members().size() == 1;
        era.OnComplete(in, waiting.index, step->upto,
                       alone ? std::nullopt : std::optional(step->rows));
      });
    }
  }
  raft->AllowApply(waiting.index);
  Touch(waiting.group);
}

// ---- clients -----------------------------------------------------------------------------------------------------

std::optional<Refusal> Replica::WhyNotEventual(const EraSlot& slot,
                                               const ClientRequest& request) const {
  if (!Contains(slot.voters, identity_.node)) return Refusal::kNoReplica;  // it comes, or goes
  switch (request.kind) {
    case RequestKind::kRead:
      return std::nullopt;
    case RequestKind::kStaleRead:
      // Whoever cannot be heard may have written ever since.
      if (request.max_lag > Duration()) return Refusal::kWrongMode;
      return std::nullopt;
    case RequestKind::kOpenSession:
    case RequestKind::kCatalogue:
    case RequestKind::kSwitchMode:
    case RequestKind::kSetQuota:
    case RequestKind::kInspect:
      return Refusal::kWrongMode;
    case RequestKind::kWrite:
      break;
  }
  if (request.copies == Copies()) return Refusal::kMalformed;
  CommandView command;
  if (!DecodeCommandView(request.payload.bytes(), command)) return Refusal::kMalformed;
  if (!IsUnconditional(command)) return Refusal::kWrongMode;
  if (command.tag == CommandTag::kBatch && command.writes.empty()) return Refusal::kMalformed;
  if (IsTooBig(command, options_.kv)) return Refusal::kTooBig;
  if (space_ == Space::kLow) return Refusal::kNoSpace;
  if (slot.era.own() == OriginId()) return Refusal::kNoReplica;  // it has no name to write under
  return std::nullopt;
}

void Replica::RefuseEventual(StepContext& context, const ClientRequest& request,
                             Refusal refusal) const {
  Reply reply{request.id,
              boot_write_,
              {.kind = OutcomeKind::kNotApplied, .refusal = refusal, .serial = {}, .result = {}}};
  if (const Raft* raft = group(request.group); raft != nullptr) {
    reply.after = std::max(reply.after, raft->acts_since());
    reply.outcome.standing = raft->standing();
  }
  context.out.Emit(std::move(reply));
}

// What only a disk held that is lost nobody will ever show again, to whoever has seen it. As long as some member may have it
// they wait.
void Replica::ForgetLost(const Era& era, const EraContext& context, VersionVector& seen) const {
  const auto is_lost = [&](const OriginAt& at) {
    const auto origin = catalogue_.origins().find(at.origin);
    return origin != catalogue_.origins().end() && !era.have().Holds(at) &&
           catalogue_.IsLost(origin->second.node) &&
           !Contains(context.members, origin->second.node);
  };
  const auto& origins = seen.origins();
  if (std::none_of(origins.begin(), origins.end(), is_lost) || !era.AreOthersComplete(context))
    return;
  VersionVector there;
  for (const OriginAt& at : origins)
    there.Raise(at.origin, is_lost(at) ? era.have().Of(at.origin) : at.seq);
  seen = std::move(there);
}

void Replica::OnEventualRequest(StepContext& context, const RaftEvents::Eventual& asked) {
  const ClientRequest& request = asked.request;
  const auto slot = CurrentEra(request.group);
  if (slot == eras_.end()) {
    const bool known = groups_.contains(request.group);
    return RefuseEventual(context, request, known ? Refusal::kLoading : Refusal::kNoSuchNamespace);
  }
  Token token;
  std::optional<Refusal> refusal = WhyNotEventual(slot->second, request);
  if (!refusal && !Decode(request.token.bytes(), token)) refusal = Refusal::kMalformed;
  if (!refusal && token.era > slot->second.era.era()) refusal = Refusal::kBehind;
  if (refusal) return RefuseEventual(context, request, *refusal);
  // All of an era that is over is in the state that the next one began with.
  if (token.era < slot->second.era.era()) token.seen = {};
  InEra(context, slot, [&](Era& era, EraContext& in) {
    ForgetLost(era, in, token.seen);
    if (request.kind == RequestKind::kWrite) {
      return era.OnWrite(in, {.request = request.id,
                              .command = request.payload,
                              .copies = request.copies,
                              .seen = std::move(token.seen),
                              .deadline = asked.deadline});
    }
    era.OnRead(in, {.request = request.id,
                    .query = request.payload,
                    .level = request.read_level,
                    .seen = std::move(token.seen),
                    .deadline = asked.deadline});
  });
}

// false: the question was not asked by an era, or its deadline has passed.
bool Replica::OnEraAnswered(StepContext& context, const Answered& answered) {
  const auto slot = CurrentEra(answered.group);
  if (slot == eras_.end()) return false;
  bool known = false;
  for (const QueryAnswer& answer : answered.answers) {
    if (!slot->second.era.OnAnswered(answer.request)) continue;
    known = true;
    Outcome outcome{.kind = OutcomeKind::kDone,
                    .refusal = Refusal::kNone,
                    .serial = {},
                    .result = answer.reply};
    const Raft& raft = groups_.at(answered.group);
    outcome.token = Payload(Encode(Token{slot->second.era.era(), answered.merged}));
    outcome.standing = raft.standing();
    const PersistSeq after = std::max({boot_write_, raft.acts_since(), time_floor_.promised_by()});
    context.out.Emit(Reply{answer.request, after, std::move(outcome)});
  }
  return known;
}

}  // namespace quorate
