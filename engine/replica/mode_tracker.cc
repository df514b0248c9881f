#include "engine/replica/mode_tracker.h"

#include <algorithm>

#include "engine/late/late_logs.h"
#include "engine/mode/switch.h"
#include "engine/replica/absence.h"

namespace quorate {
namespace {

constexpr std::uint64_t kAllEras = ~std::uint64_t{0};

SwitchFence::Status SwitchStatusOf(const ModeState& mode) {
  switch (mode.phase) {
    case Phase::kSteady:
      return {SwitchFence::Phase::kOpen, mode.fence, mode.cut, mode.absent};
    case Phase::kPredrain:
      return {SwitchFence::Phase::kPredrain, mode.fence, mode.cut, mode.absent};
    case Phase::kFenced:
      return {SwitchFence::Phase::kFenced, mode.fence, mode.cut, mode.absent};
    case Phase::kDraining:
      return {SwitchFence::Phase::kDraining, mode.fence, mode.cut, mode.absent};
  }
  UNREACHABLE("the phase of a switch");
}

}  // namespace

// The disk can hold the current era, later ones and ended ones.
void ModeTracker::Recover(const ReplicaView& view, const RecoveredGroup& group) {
  // Members that were added after the applied index take no part in the era yet.
  const Raft& raft = view.groups.at(group.group);
  const Configuration members = raft.ConfigurationAt(raft.applied()).configuration;
  // Without a usable state an era only keeps its logs, until a snapshot gives it a base.
  const bool is_lost = raft.state_fault() == StateFault::kLost;
  if (group.mode.mode == Mode::kEventual && !is_lost) {
    Era& era = eras_.Add(view, {group.group, group.mode.era}, members, group.origins, true).era;
    era.Recover(group.coverage, group.has_tombstones);
    era.NoteRows(group.rows, group.applied.index);
    era.OnSwitch(SwitchStatusOf(group.mode));
  }
  for (const RecoveredOrigin& origin : group.origins) {
    const EraKey key(group.group, origin.era);
    if (IsOfLiveEra(group, origin) && eras_.Find(key) == nullptr)
      eras_.Add(view, key, members, group.origins, false);
  }
}

void ModeTracker::OnGroupCreated(ReplicaContext& context, const RecoveredGroup& group) {
  Recover(context.view(), group);
  if (EraSlot* slot = eras_.Current(context.groups, group.group)) eras_.Start(context, *slot);
}

void ModeTracker::OnGroupDropped(ReplicaContext& context, GroupId group) {
  EndEras(context, group, kAllEras, EraRefusal::kEnded);
}

void ModeTracker::OnStop(ReplicaContext& context) {
  while (!eras_.slots().empty())
    EndEras(context, eras_.slots().begin()->second.group, kAllEras, EraRefusal::kStopped);
}

// Everything that the node sends from now on waits for a record of the applied index: a crash may roll back the state
// store, but not what was sent. During the replay up to that index, each entry is applied in the mode at its own
// position, and no client gets a reply.
bool ModeTracker::OnModeChanged(ReplicaContext& context, const RaftEvents::ModeChanged& changed) {
  StepContext& step = context.step;
  const GroupId group = changed.group;
  Raft* raft = context.groups.Find(group);
  if (raft == nullptr) return false;
  const ModeState& mode = raft->mode();
  const Index at = raft->applied();
  const bool acts = !raft->replays();
  raft->ActSince(acts ? step.out.Record(ActInMode{group, at}) : PersistSeq());
  if (mode.mode == Mode::kEventual && eras_.Current(context.groups, group) == nullptr) {
    SOMETIMES(eras_.Find({group, mode.era}) != nullptr, "mode.replayed_to_an_era_with_entries");
    BeginEra(context, group, {});
  }
  if (EraSlot* slot = eras_.Current(context.groups, group)) {
    eras_.Run(context, *slot, [&](Era& era, EraContext&) {
      era.NoteRows(changed.rows, at);
      era.OnSwitch(SwitchStatusOf(mode));
    });
  }
  EndEras(context, group, mode.era, EraRefusal::kSwitched);
  SOMETIMES(mode.phase == Phase::kFenced && step.space == Space::kLow, "mode.fenced_without_space");
  SOMETIMES(mode.mode == Mode::kStrong && mode.era > 0, "mode.became_strong");
  SOMETIMES(mode.given_up != GivenUp::kNot, "mode.given_up");
  SOMETIMES(mode.given_up == GivenUp::kDiffers, "mode.given_up_for_rows");
  SOMETIMES(mode.phase == Phase::kDraining, "mode.cut");
  SOMETIMES(!acts && mode.phase != Phase::kSteady, "mode.switch_replayed");
  return acts && changed.era;
}

void ModeTracker::OnInstalled(ReplicaContext& context, const RaftEvents::Installed& installed) {
  Raft& raft = context.groups.at(installed.group);
  const bool had_era = eras_.Current(context.groups, installed.group) != nullptr;
  raft.ActSince(Next(context.step.out.last_write()));
  if (raft.mode().mode == Mode::kEventual) BeginEra(context, installed.group, installed.merged);
  SOMETIMES(raft.mode().phase != Phase::kSteady, "mode.state_during_a_switch");
  SOMETIMES(had_era, "mode.state_replaced_within_an_era");
  SOMETIMES(!had_era, "mode.era_began_with_a_state");
  EndEras(context, installed.group, raft.mode().era, EraRefusal::kSwitched);
}

void ModeTracker::BeginEra(ReplicaContext& context, GroupId group, const VersionVector& merged) {
  const Raft& raft = context.groups.at(group);
  const ModeState& mode = raft.mode();
  REQUIRE(mode.mode == Mode::kEventual);
  const Index at = std::max(raft.applied(), raft.log().start().entry.index);
  const Configuration configuration = raft.ConfigurationAt(at).configuration;
  const EraKey key(group, mode.era);
  EraSlot* slot = eras_.Find(key);
  if (slot == nullptr) slot = &eras_.Add(context.view(), key, configuration, {}, false);
  const bool was_based = slot->era.state().has_state();
  eras_.ChangeMembers(context, *slot, configuration);
  eras_.Run(context, *slot, [&](Era& era, EraContext& in) {
    era.Begin(in, merged);
    era.NoteRows(std::nullopt, at);
    era.OnSwitch(SwitchStatusOf(mode));
  });
  if (!was_based) eras_.Start(context, *slot);
}

void ModeTracker::EndEras(ReplicaContext& context, GroupId group, std::uint64_t until,
                          EraRefusal why) {
  while (EraSlot* slot = eras_.Oldest(group)) {
    const EraKey key = slot->key();
    if (key.second >= until) return;
    eras_.Run(context, *slot, [&](Era& era, EraContext& in) { era.Abandon(in, why); });
    if (why == EraRefusal::kSwitched) {
      SOMETIMES(key.second + 2 <= until, "mode.two_switches_at_once");
      context.late.Retain(group, key.second, slot->era.logs().all());
    }
    eras_.Erase(key);
  }
}

// An entry that names another era changes nothing, so it never waits.
void ModeTracker::OnEntryWaits(ReplicaContext& context, const RaftEvents::Waiting& waiting) {
  Raft* raft = context.groups.Find(waiting.group);
  if (raft == nullptr) return;                           // dropped in this step
  if (raft->state_fault() != StateFault::kNone) return;  // a snapshot will replace this entry
  EraSlot* slot = eras_.Current(context.groups, waiting.group);
  // A replayed entry was applied here before, so the origin logs held what it needs. If they no longer do, they were
  // deleted after a seal or with their era, and the state store has since lost what it had merged from them.
  const auto wait_for = [&](const VersionVector& needs, const auto& act) {
    if (raft->replays() && !slot->era.logs().have().Covers(needs))
      return DiscardLostState(context, *raft);
    eras_.Run(context, *slot, act);
  };
  // A node that was forced into a new cluster will never receive what it lacks.
  const auto is_alone = [&] { return raft->configuration().Members().size() == 1; };
  // In a replay it has lost that instead, which must not pass unnoticed.
  const auto limit_to_held = [&](VersionVector& needs) {
    if (is_alone() && !raft->replays()) needs.Meet(slot->era.logs().have());
  };
  if (slot != nullptr && waiting.kind == EntryKind::kCollect) {
    std::optional<Collect> collect = DecodeCollect(waiting.payload.bytes());
    if (collect && collect->era == slot->era.era()) {
      limit_to_held(collect->needs);
      return wait_for(collect->needs, [&](Era& era, EraContext& in) {
        era.OnEntryWaits(in, waiting.index, *collect);
      });
    }
  }
  if (slot != nullptr && waiting.kind == EntryKind::kStrip) {
    eras_.Run(context, *slot, [&](Era& era, EraContext&) {
      era.collector().OnStrip(DecodeStrip(waiting.payload.bytes()).value_or(Strip()));
      era.core().removable.OnStrip();
    });
  }
  if (slot != nullptr && waiting.kind == EntryKind::kRelease) {
    std::optional<Release> release = DecodeRelease(waiting.payload.bytes());
    // The fork repair of older releases may have let it pass without some entries.
    const bool is_waived = release && !release->covers && raft->replays() &&
                           !slot->era.logs().have().Covers(release->upto);
    if (release && release->era == slot->era.era() && !is_waived) {
      limit_to_held(release->upto);
      return wait_for(release->upto, [&](Era& era, EraContext& in) {
        era.OnEntryWaits(in, waiting.index, *release);
      });
    }
  }
  if (slot != nullptr && waiting.kind == EntryKind::kSwitchStep) {
    const std::optional<SwitchStep> step = DecodeSwitchStep(waiting.payload.bytes());
    SOMETIMES(raft->commit() > waiting.index, "mode.step_followed_late");
    if (step && Follow(*step, waiting.index, raft->mode()).era != raft->mode().era) {
      return wait_for(step->upto, [&](Era& era, EraContext& in) {
        in.out.needs_state = absence::IsOutsideCut(*raft, era, *step);
        if (in.out.needs_state) return;
        const auto rows = is_alone() ? std::nullopt : std::optional(step->rows);
        era.OnEntryWaits(in, waiting.index, EndOfEra{step->upto, rows});
      });
    }
  }
  raft->AllowApply(waiting.index);
  context.groups.Touch(waiting.group);
}

void ModeTracker::DiscardLostState(ReplicaContext& context, Raft& raft) {
  if (!raft.configuration().HasVoterBesides(context.self())) {
    context.step.out.events.fatal = StopReason::kDataLoss;
    return;
  }
  SOMETIMES(true, "state.loss_found_in_replay");
  if (eras_.Current(context.groups, raft.group())->era.logs().have().origins().empty()) {
    // To peers that lag, the empty logs of an ended era would look like a disk that lost durable data.
    EndEras(context, raft.group(), raft.mode().era + std::uint64_t{1}, EraRefusal::kNotReady);
  } else {
    OnStateDamaged(context, raft.group());
  }
  raft.DiscardState(context.step, StateFault::kLost);
}

void ModeTracker::OnStateDamaged(ReplicaContext& context, GroupId group) {
  EraSlot* slot = eras_.Current(context.groups, group);
  if (slot == nullptr) return;
  SOMETIMES(true, "repair.eventual_state_discarded");
  slot->planned.reset();
  eras_.Run(context, *slot, [](Era& era, EraContext& in) { era.DiscardState(in); });
}

void ModeTracker::OnApplied(ReplicaContext& context, const Applied& applied) {
  EraSlot* slot = eras_.Current(context.groups, applied.group);
  if (slot == nullptr || applied.mode.era != slot->era.era()) return;
  Raft& raft = context.groups.at(applied.group);
  if (applied.generation != raft.log().start().generation) return;
  const Configuration now = raft.ConfigurationAt(applied.upto.index).configuration;
  // Later messages depend on the new members, so a restart must replay this far.
  if (slot->members_epoch != now.epoch && !raft.replays())
    raft.ActSince(context.step.out.Record(ActInMode{applied.group, applied.upto.index}));
  eras_.ChangeMembers(context, *slot, now);
  eras_.Run(context, *slot, [&](Era& era, EraContext& in) {
    era.NoteRows(applied.rows, applied.upto.index);
    era.OnCoverage(applied.coverage);
    era.collector().OnApplied(in, era.fence());
  });
}

void ModeTracker::OnMapReplaced(ReplicaContext& context, const GenerationSwitched& switched) {
  EraSlot* slot = eras_.Current(context.groups, switched.group);
  if (slot == nullptr) return;
  eras_.Run(context, *slot, [&](Era& era, EraContext&) {
    era.NoteRows(switched.rows, switched.applied.index);
    if (switched.ok) era.OnCoverage(switched.coverage);
  });
}

namespace {

// Whether the snapshot lists a log that this node lacks, and that its sender has sealed since. No peer need keep that log.
bool HasSealedSince(const Era& era, NodeId sender, const VersionVector& snapshot) {
  const PeerReport* const peer = era.reports().Find(sender);
  return peer != nullptr && peer->last.have.seal() > snapshot.seal() &&
         std::ranges::any_of(snapshot.origins(), [&](const OriginAt& at) {
           return !era.logs().have().Holds(at) && !peer->last.have.Holds(at);
         });
}

// In one history, only a snapshot from before a seal lacks it. The sealed logs are deleted, so this state may be their last copy.
bool SnapshotLacksSeal(const Incoming& incoming, const VersionVector& own) {
  if (incoming.phase != InstallPhase::kWaiting || own.sealed() == nullptr ||
      incoming.name.entry.index < own.seal())
    return false;
  return std::ranges::any_of(own.sealed()->ends.ends(), [&](const OriginEnd& end) {
    return !incoming.name.merged.Holds({end.origin, end.place.seq});
  });
}

}  // namespace

// A snapshot of an eventual era covers entries that peers may later fetch from this node. So the node joins the era, and
// the snapshot waits until the origin logs hold those entries.
void ModeTracker::HelpInstall(ReplicaContext& context, GroupId group) {
  Raft* raft = context.groups.Find(group);
  if (raft == nullptr) return;
  const EraSlot* const own = raft->needs_state() ? eras_.Current(context.groups, group) : nullptr;
  // Unlike a damaged state, a diverged one still finishes the writes that it is preparing.
  if (own != nullptr && raft->state_fault() == StateFault::kDiverged &&
      own->era.state().has_state() && own->era.writes().preparing() == 0)
    OnStateDamaged(context, group);
  if (!raft->incoming()) return;
  const Incoming& incoming = *raft->incoming();
  if (incoming.mode.mode != Mode::kEventual || incoming.phase > InstallPhase::kWaiting) return;
  const EraKey key(group, incoming.mode.era);
  EraSlot* slot = eras_.Find(key);
  if (slot == nullptr) {
    slot = &eras_.Add(context.view(), key, incoming.configuration, {}, false);
    eras_.Start(context, *slot);
  }
  if (SnapshotLacksSeal(incoming, slot->era.logs().have())) {
    context.step.out.events.touched.push_back(group);
    return raft->OnContradiction(context.step);
  }
  // Its rows would hide entries that may be only here.
  if (slot->era.forks().HasPeer(incoming.from)) return raft->RefuseWaitingState(context.step);
  const VersionVector& merged = incoming.name.merged;
  const SnapshotFit fit = slot->era.logs().FitOf(merged);
  if (fit == SnapshotFit::kNotYet) {
    if (!absence::MayFetchForSnapshot(*raft, slot->era) ||
        HasSealedSince(slot->era, incoming.from, merged))
      return raft->RefuseWaitingState(context.step);
    if (slot->era.state().wanted() == merged) return;
    return eras_.Run(context, *slot, [&](Era& era, EraContext&) { era.Want(merged); });
  }
  if (incoming.phase != InstallPhase::kWaiting) return;
  if (fit == SnapshotFit::kTooOld) return raft->RefuseWaitingState(context.step);
  // A write that finds the snapshot's rows must be later than all of them, but the sealed logs never arrive.
  if (merged.sealed()) slot->era.core().clock.Witness(merged.sealed()->ends.latest());
  if (raft->TakeWaitingState()) context.groups.RequestFlush();
}

const std::vector<GroupId>& ModeTracker::Finish(ReplicaContext& context) {
  eras_.FollowOrigins(context);
  for (const GroupId group : context.groups.touched()) {
    eras_.FollowLaterMembers(context, group);
    HelpInstall(context, group);
  }
  finished_.clear();
  // By index, because HelpInstall may touch more eras. One pass is enough: an era's final output does not change it.
  for (std::size_t i = 0; i < eras_.touched().size(); ++i) {
    const EraKey key = eras_.touched()[i];
    EraSlot* slot = eras_.Find(key);
    if (slot == nullptr) continue;
    eras_.Finish(context, *slot);
    HelpInstall(context, key.first);
    finished_.push_back(key.first);
  }
  eras_.ClearTouched();
  return finished_;
}

}  // namespace quorate
