#include "sim/machine/step_observer.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "engine/kv/state_machine.h"
#include "sim/check/conflicts.h"
#include "sim/check/dates.h"
#include "sim/check/era_rows.h"
#include "sim/check/eras/checkers.h"
#include "sim/check/invariants/ghost_cluster.h"
#include "sim/check/late_writes.h"
#include "sim/check/steps/step_checks.h"
#include "sim/check/upgrade.h"
#include "sim/history/late_model.h"
#include "sim/history/reference_model.h"
#include "sim/machine/divergence.h"
#include "sim/machine/late_observer.h"
#include "sim/machine/tell_step.h"
#include "sim/programs/monitor/program_monitor.h"
#include "storage/rows.h"

namespace quorate::sim {
namespace {

void NoteCommitted(Shared& shared, const Apply& apply) {
  if (!shared.trace.textual()) return shared.committed.OnApply(apply, shared.now());
  const auto history = [&] {
    const ReferenceModel* const model = shared.serial.model(apply.group);
    return model == nullptr ? HistoryState() : model->history().now();
  };
  const HistoryState before = history();
  shared.committed.OnApply(apply, shared.now());
  TraceLeases(shared.trace, apply.group, before, history());
}

// A rebuilt state contains at least entry 1, even if every state was lost before it applied that entry. Any later entry
// that a rebuild replays has been applied before.
void NoteFirstReplay(Shared& shared, const Replica& replica, const RebuildStep& step) {
  const auto* const replay = std::get_if<rebuild::Replay>(&step.operation);
  const Raft* const raft = replica.group(step.group);
  if (replay == nullptr || replay->entries.empty() || raft == nullptr ||
      raft->commit() == Index() || shared.committed.last(step.group) != Index())
    return;
  Apply first;
  first.group = step.group;
  first.first = Index(1);
  first.entries.push_back(replay->entries.front());
  NoteCommitted(shared, first);
}

// Collect, Release and Strip entries are applied alone.
void NoteCleanup(Shared& shared, const Apply& apply) {
  const ReferenceModel* const model = shared.serial.model(apply.group);
  if (model == nullptr || model->applied() != apply.first) return;
  shared.Watch([&](Invariants& watch) {
    watch.eras().OnCommitted(apply.group, model->mode(), apply.first, apply.entries.front());
    watch.era_rows().OnCommitted(apply.group, model->mode(), apply.first, apply.entries.front());
  });
}

void NoteRebuilds(ConflictCheck& conflicts, NodeId node, const Effects& effects) {
  for (const Effect& effect : effects) {
    const auto* const step = std::get_if<RebuildStep>(&effect);
    if (step != nullptr && std::holds_alternative<rebuild::Merge>(step->operation))
      conflicts.OnRebuild(node, {step->group, step->generation});
  }
}

// It bypasses the node's reads, which would draw faults.
std::map<std::string_view, std::string_view> RowsOnDisk(const MemKv& map, const MapSpace& space,
                                                        Table table) {
  std::map<std::string_view, std::string_view> rows;
  const std::string prefix = TablePrefix(space, table);
  for (auto row = map.rows().lower_bound(prefix);
       row != map.rows().end() && row->first.starts_with(prefix); ++row) {
    rows.emplace_hint(rows.end(), std::string_view(row->first).substr(prefix.size()),
                      std::string_view(row->second).substr(0, row->second.size() - kSealBytes));
  }
  return rows;
}

void NoteLateState(const Hardware& hardware, const StateMachine& state, Index before) {
  const GroupId group = state.space().group;
  const ReferenceModel* const model = hardware.shared.serial.model(group);
  if (model == nullptr || !model->late().HasEntryBetween(before, state.applied().index)) return;
  const auto rows = RowsOnDisk(hardware.disk.map, state.space(), Table::kLate);
  ReportLateState(hardware.shared, {hardware.identity.node, group}, state.meta(),
                  hardware.disk.map.HoldsCorruption() ? nullptr : &rows);
}

// Short pauses of the process cannot be told from slow syncs, so they may make a disk seem slow, but never stalled. After a
// pause, a false report lasts only until the step that brings the sync's result, so this runs after each step.
void CheckFastDisk(Verdicts& verdicts, NodeId node, const Replica& replica, const SimDisk& disk) {
  // The first sync begins before the disk is watched.
  if (disk.sync_streak().syncs == 0 || disk.troubled_until() >= 0 ||
      disk.StalledUntil(StorePart::kLog) > 0)
    return;
  verdicts.Expect(Check::kAlarmBlamesRightPart, !replica.disk_stalled(), [&] {
    return absl::StrCat(NodeName(node), " reports a stalled log, although its disk is fast");
  });
}

}  // namespace

StepObserver::StepObserver(const Hardware& hardware, Host& host, const Recovered& recovered,
                           const Options& options)
    : hardware_(hardware), host_(host) {
  shared_.edges.OnProcess(id_);
  const BootNumber boot = Next(recovered.last_boot);
  TraceNode(shared_, id_, "boots, boot " + std::to_string(boot.value()));
  shared_.trace.FoldAll(id_.value(), boot.value());
  shared_.Watch([&](Invariants& watch) {
    // Recovery has read every row of the log.
    watch.OnLogRead(id_, PortRequest(), !hardware.disk.log.corrupt_keys().empty(),
                    !recovered.has_unreadable_entries);
    watch.OnBoot(id_, recovered, boot);
    watch.OnOptions(id_, options);
    watch.steps().OnBoot(recovered);
    shared_.membership.OnBoot(id_, recovered);
    shared_.lag.OnBoot(recovered, hardware.now().mono);
    watch.dates().OnDrift(hardware.clock.drift_ppm());
    watch.expiry().OnBoot(id_, hardware.clock.drift_ppm());
    watch.upgrade().OnBoot(id_, boot, options.max_cluster_version);
  });
  hardware.landmarks.OnBoot(id_, recovered);
  shared_.leases.OnBoot(hardware.clock.drift_ppm());
}

void StepObserver::AfterStart() {
  for (const auto& one : replica().groups()) ReportEra(one.first, one.second.mode());
  ReportEffects();
  shared_.Watch([&](Invariants& watch) {
    watch.OnTime(shared_.now());
    watch.OnClock(id_, hardware_.now().mono);
    watch.OnStart(id_, replica(), host_.last_effects());
    if (!replica().stopped())
      watch.steps().OnStep(replica(), Wakeup{}, host_.last_effects(), hardware_.now());
    watch.expiry().OnClock(id_, ReadClock(), Wakeup{});
  });
  if (!shared_.trace.textual()) return;
  for (const auto& one : replica().groups())
    TraceNode(shared_, id_, TellGroup(replica(), one.second));
  TraceEffects(shared_.trace, id_, replica(), host_.last_effects());
}

void StepObserver::AfterStep(const Input& input) {
  const Replica& replica = host_.replica();
  const Effects& effects = host_.last_effects();
  const Now now = hardware_.now();
  ReportEffects();
  ReportCatalogue();  // while the applied entries are still in the checkers' image of the log
  shared_.Watch([&](Invariants& watch) {
    watch.OnTime(shared_.now());
    watch.OnClock(id_, now.mono);
    watch.OnClocks(
        shared_.now(), now.wall,
        replica.clock().verified() ? std::optional(replica.clock().DateAt(now)) : std::nullopt);
    watch.eras().logs.OnClusterTime(id_, replica.clock().DateAt(now), now.mono);
    watch.OnStep(id_, replica, &input, effects);
    NoteRebuilds(watch.conflicts(), id_, effects);
    // A replay after a loss may restore a healthy state that a majority no longer has.
    if (!watch.eras().record.disks.HasLostState(id_))
      CheckDiscarded(shared_.verdicts, replica, hardware_.disk.map);
    if (std::holds_alternative<ClientRequests>(input)) CheckNotServed(shared_.verdicts, replica);
    if (replica.stopped()) return;
    CheckFastDisk(shared_.verdicts, id_, replica, hardware_.disk);
    watch.expiry().OnClock(id_, ReadClock(), input);
    watch.expiry().OnEffects(id_, replica, effects);
    shared_.membership.OnStep(replica, input, shared_.now());
    shared_.rebalancing.OnStep(replica, input, now.mono);
    shared_.costs.OnStep(shared_.now(), input, effects);
    watch.steps().OnStep(replica, input, effects, now);
    shared_.lag.OnStep(replica, input, now, watch.eras().record);
    watch.upgrade().OnStep(replica, input, effects, shared_.catalogue.model().version());
  });
  if (!shared_.has_ghost_state()) kept_data_.OnStep(replica, input);
  hardware_.landmarks.OnStep(id_, replica);
  shared_.trace.FoldAll(id_.value(), input.index(), effects.size());
  for (const GroupId group : replica.touched()) {
    if (const Raft* const raft = replica.group(group)) ReportGroup(*raft);
  }
  if (shared_.trace.textual()) TraceEffects(shared_.trace, id_, replica, effects);
}

void StepObserver::AfterWorkStep(const Input& result) {
  if (shared_.trace.textual()) TraceNode(shared_, id_, TellInput(result));
  const Applied* const applied = std::get_if<Applied>(&result);
  if (applied != nullptr) {
    ReportEra(applied->group, applied->mode);
    for (const auto& one : applied->results) shared_.serial.OnApplied(id_, applied->group, one);
  }
  AfterStep(result);
  if (const Merged* merged = std::get_if<Merged>(&result)) ReportMerged(merged->group);
  if (applied != nullptr && applied->mode.mode == Mode::kEventual) ReportMerged(applied->group);
  if (const auto* to = std::get_if<GenerationSwitched>(&result); to != nullptr && to->ok) {
    const Raft* const raft = replica().group(to->group);
    if (replica().era(to->group) != nullptr && raft->log().start().generation == to->generation &&
        shared_.invariants.eras().record.history.IsKnown({to->group, to->mode.era}))
      ReportMerged(to->group);
    shared_.Watch([&](Invariants& watch) {
      watch.conflicts().OnStateReplaced(
          id_, {to->group, to->generation},
          RowsOnDisk(hardware_.disk.map, {to->group, to->generation}, Table::kLost));
    });
  }
}

void StepObserver::AfterWork() {
  for (const GroupId group : replica().touched()) {
    const StateMachine* const state = host_.machine(group);
    if (state == nullptr) continue;
    const EntryId applied = state->applied();
    const EntryId before = std::exchange(applied_[group], applied);
    if (before == applied) continue;
    NoteLateState(hardware_, *state, before.index);
    shared_.Watch([&](Invariants& watch) {
      watch.OnApplied(id_, group, applied, DigestWithoutStrayRows(shared_, hardware_.disk, *state));
    });
  }
}

void StepObserver::ReportGroup(const Raft& raft) {
  shared_.trace.FoldAll(raft.group().value(), raft.term().value(), static_cast<int>(raft.role()),
                        raft.commit().value(), raft.log().last().index.value(),
                        raft.applied().value());
  if (shared_.trace.textual()) TraceNode(shared_, id_, TellGroup(replica(), raft));
  ReportDiscard(raft);
  if (raft.group() != kSystemGroup) return;
  const EntryId applied = raft.applied_entry();
  EntryId& reported = applied_.try_emplace(kSystemGroup, applied).first->second;
  if (std::exchange(reported, applied) == applied) return;
  shared_.Watch([&](Invariants& watch) {
    watch.OnApplied(id_, kSystemGroup, applied, replica().catalogue().digest());
  });
}

void StepObserver::ReportDiscard(const Raft& raft) {
  const GroupId group = raft.group();
  if (raft.state_fault() != StateFault::kLost) {
    discarded_.erase(group);
    return;
  }
  shared_.invariants.conflicts().OnStateFault(id_);
  if (!discarded_.insert(group).second) return;
  // While a snapshot is being switched in, two states are in use.
  const StateMachine* const former = host_.machine(group);
  const std::set<MapSpace>& hit = hardware_.disk.hit_states();
  const bool was_hit = hit.contains({group, raft.log().start().generation}) ||
                       (former != nullptr && hit.contains(former->space()));
  shared_.edges.OnStateDiscarded(id_, group, was_hit);
}

void StepObserver::ReportEffects() {
  system_appended_.clear();
  for (const Effect& effect : host_.last_effects()) {
    if (const Apply* apply = std::get_if<Apply>(&effect)) {
      const Index before = shared_.committed.last(apply->group);
      NoteCommitted(shared_, *apply);
      ReportLateEntries(shared_, apply->group, before);
      NoteCleanup(shared_, *apply);
    }
    if (const auto* const step = std::get_if<RebuildStep>(&effect))
      NoteFirstReplay(shared_, replica(), *step);
    if (shared_.program_monitor != nullptr) shared_.program_monitor->OnEffect(replica(), effect);
    if (const Persist* persist = std::get_if<Persist>(&effect)) {
      for (const LogRecord& record : persist->records) ReportRecord(record);
    }
    // A flush covers what was written when it began, however much is written until it ends.
    if (std::holds_alternative<FlushMap>(effect)) flushing_ = ReadStoredStates();
  }
}

void StepObserver::ReportRecord(const LogRecord& record) {
  const ResetLog* reset = std::get_if<ResetLog>(&record);
  if (reset != nullptr && reset->start.entry == EntryId{})
    shared_.serial.OnGroupBorn(reset->group, Index(), reset->start.mode);
  const AppendEntries* append = std::get_if<AppendEntries>(&record);
  if (append == nullptr || append->group != kSystemGroup || !shared_.has_ghost_state()) return;
  shared_.catalogue.OnWritten(append->first, append->entries);
  Index at = append->first;
  for (const Entry& entry : append->entries) {
    system_appended_[at] = entry.term;
    at = Next(at);
  }
}

// The first node that applies the start of an eventual era reports it, with the rows of the committed log.
void StepObserver::ReportEra(GroupId group, const ModeState& mode) {
  const EraId era{group, mode.era};
  if (mode.mode != Mode::kEventual || shared_.invariants.eras().record.history.IsKnown(era)) return;
  const std::optional<SerialChecker::Base> base = shared_.serial.BaseOf(group);
  const Raft* raft = replica().group(group);
  if (!base || raft == nullptr) return;
  shared_.Watch([&](Invariants& watch) {
    watch.eras().record.history.OnBegun(era, raft->ConfigurationAt(base->at).configuration,
                                        base->at, base->rows, base->date_ms);
  });
}

// The catalogue is applied inside the step.
void StepObserver::ReportCatalogue() {
  const Index applied = AppliedOfCatalogue();
  if (!shared_.has_ghost_state()) return;
  if (applied == catalogue_applied_) return;
  catalogue_applied_ = applied;
  const RunGuard guard(shared_.unheard);
  // What came and was committed in one frame is applied before the checkers have it in their image of the log.
  const auto term = [&](Index index) {
    const auto appended = system_appended_.find(index);
    return appended == system_appended_.end()
               ? shared_.invariants.cluster().WrittenTerm(id_, kSystemGroup, index)
               : appended->second;
  };
  shared_.catalogue.OnApplied(id_, applied, replica().catalogue(), term);
  for (const NodeId lost : shared_.catalogue.model().lost())
    shared_.Watch([&](Invariants& watch) { watch.eras().record.disks.OnLost(lost); });
}

void StepObserver::ReportMerged(GroupId group) {
  // The last entries of a namespace may be applied after its drop; the node acts on none of them.
  if (replica().group(group) == nullptr) return;
  const StateMachine* machine = host_.machine(group);
  if (machine == nullptr) return;
  shared_.Watch([&](Invariants& watch) {
    const KvMeta& meta = machine->meta();
    if (!meta.coverage.redo.empty())
      return;  // no client reads these rows, and no peer compares them
    const EraId era{group, meta.mode.era};
    const VersionVector merged = watch.eras().record.history.Expand(era, meta.merged);
    watch.eras().OnState(id_, era, merged, machine->applied().index, machine->digest());
    const MemKv& map = hardware_.disk.map;
    const bool may_be_outside_cut = watch.eras().record.history.IsAbsent(id_, era) ||
                                    watch.eras().record.history.WasRestored(id_, era);
    if (!may_be_outside_cut) watch.conflicts().OnMerged(era, merged);
    // A sample, because it reads the whole state. The next collection hides what one has removed too early.
    const bool has_applied = applied_[group] != meta.applied;
    const std::uint64_t every = has_applied ? 1 + meta.row_count / 64 : 16 + meta.row_count;
    if (shared_.events % every != 0 || map.HoldsCorruption()) return;
    watch.era_rows().OnState(id_, era,
                             {merged,
                              meta.applied.index,
                              RowsOnDisk(map, machine->space(), Table::kRow),
                              {meta.size.rows, meta.size.bytes, meta.row_count - meta.size.rows}});
  });
}

StepObserver::StoredStates StepObserver::ReadStoredStates() const {
  StoredStates states;
  for (const auto& [group, raft] : replica().groups()) {
    if (const StateMachine* const state = host_.machine(group))
      states.live.push_back({group, state->space().generation, state->applied().index});
    // Whether all of a snapshot is there shows at the next boot.
    const std::optional<Incoming>& incoming = raft.incoming();
    if (incoming && incoming->phase == InstallPhase::kFlushing)
      states.received.push_back({group, incoming->generation, incoming->name.entry.index});
  }
  return states;
}

void StepObserver::ReportDurable(const StoredStates& states) {
  shared_.Watch([&](Invariants& watch) {
    for (const FlushedGroup& one : states.received)
      watch.OnStateDurable(id_, one.group, one.generation, one.applied);
    for (const FlushedGroup& one : states.live)
      watch.OnMapDurable(id_, one.group, one.generation, one.applied);
  });
}

ExpiryCheck::Reading StepObserver::ReadClock() const {
  const ClusterClock& clock = replica().clock();
  const Duration offset = shared_.catalogue.model().CalendarOffsetAt(AppliedOfCatalogue());
  const WallTime wall{hardware_.now().wall.ns + offset.ns};
  return {shared_.now(), wall, clock.DateAt(hardware_.now()), clock.verified()};
}

Index StepObserver::AppliedOfCatalogue() const {
  const Raft* system = replica().group(kSystemGroup);
  return system == nullptr ? Index() : system->applied();
}

Digest DigestWithoutStrayRows(const Shared& shared, const SimDisk& disk,
                              const StateMachine& state) {
  if (!shared.invariants.diverged().contains(state.space().group)) return state.digest();
  return Digest{state.digest().value - DigestOfStrayRows(disk.map, state.space())};
}

}  // namespace quorate::sim
