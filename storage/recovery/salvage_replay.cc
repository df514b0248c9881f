#include "storage/recovery/salvage_replay.h"

#include <algorithm>
#include <map>

#include "absl/strings/str_cat.h"
#include "engine/kv/envelope.h"
#include "engine/kv/reply.h"
#include "engine/late/entry.h"
#include "engine/mode/switch.h"
#include "engine/rows/meta_rows.h"

namespace quorate {

SalvageReplay::SalvageReplay(SalvagedState state, const StateCopy& base, const MergedLog& log,
                             const KvLimits& limits)
    : state_(std::move(state)),
      base_(base),
      log_(log),
      limits_(limits),
      losses_of_base_(state_.losses.size()),
      is_mode_inferred_(!base.has_meta) {}

absl::Status SalvageReplay::AdvanceTo(const KvMeta& position, std::span<const StateCopy> copies) {
  copies_ = copies;
  ApplyUpTo(position.applied.index);
  MergeTo(position.mode.era, position.merged);
  return status_;
}

absl::Status SalvageReplay::Finish(std::span<const StateCopy> copies) {
  copies_ = copies;
  ApplyUpTo(log_.last());
  for (const SurvivingLog& log : log_.logs()) {
    for (const RecoveredOrigin& origin : log.group->origins) ForceEra(origin.era);
  }
  MergeAll();
  if (state_.meta.mode.phase == Phase::kDraining) state_.meta.mode.cut = state_.meta.merged;
  if (base_.is_lenient && has_skipped_entries())
    state_.losses.emplace_back("its latest state; the rows are from older files, and may be stale");
  std::multimap<std::uint32_t, std::pair<const SurvivingLog*, const RecoveredOrigin*>> by_era;
  for (const SurvivingLog& log : log_.logs()) {
    for (const RecoveredOrigin& origin : log.group->origins)
      by_era.emplace(origin.era, std::pair(&log, &origin));
  }
  for (const auto& [era, held] : by_era) DecideLateWrites(*held.first, *held.second);
  return status_;
}

void SalvageReplay::ApplyUpTo(Index last) {
  while (status_.ok() && state_.meta.applied.index < last) {
    if (const std::optional<Entry> entry = log_.Read(Next(state_.meta.applied.index))) {
      Apply(PrepareFor(*entry) ? *entry : Entry{entry->term, EntryKind::kBarrier, {}});
    } else {
      SkipGap(last);
    }
  }
}

void SalvageReplay::SkipGap(Index limit) {
  const Index first = Next(state_.meta.applied.index);
  Index next = first;
  while (next <= limit && !log_.Read(next)) next = log_.NextKept(next, Next(limit));
  state_.meta.applied.index = Before(next);
  state_.losses.push_back(NameOfEntries(first.value(), next.value() - 1) + " of the Raft log");
  const auto has_acted = [&](const SurvivingLog& log) { return log.group->acted >= first; };
  if (std::ranges::any_of(log_.logs(), has_acted))
    state_.losses.emplace_back("any mode switch in those entries, and the writes of its era");
}

bool SalvageReplay::PrepareFor(const Entry& entry) {
  const std::string_view payload = entry.payload.bytes();
  if (IsCommand(entry.kind)) {
    Envelope command;
    if (!state_.losses.empty() && DecodeEnvelope(entry, command))
      ForceEra(static_cast<std::uint32_t>(command.era));
  } else if (entry.kind == EntryKind::kCollect) {
    if (const std::optional<Collect> collect = DecodeCollect(payload))
      MergeTo(collect->era, collect->needs);
  } else if (entry.kind == EntryKind::kRelease) {
    if (const std::optional<Release> release = DecodeRelease(payload))
      MergeTo(release->era, release->upto);
  } else if (is_mode_inferred_) {
    return entry.kind != EntryKind::kSwitchMode && entry.kind != EntryKind::kSwitchStep;
  } else if (entry.kind == EntryKind::kSwitchStep) {
    const std::optional<SwitchStep> step = DecodeSwitchStep(payload);
    const ModeState& mode = state_.meta.mode;
    if (step && Follow(*step, Next(state_.meta.applied.index), mode).era != mode.era)
      MergeCut(step->upto);
  }
  return true;
}

void SalvageReplay::MergeTo(std::uint32_t era, const VersionVector& target) {
  if (is_eventual() && era == state_.meta.mode.era) status_.Update(origins().MergeTo(target));
}

// Only a node that was removed, or that ran on an old copy of its disk, loses its entries beyond the cut.
void SalvageReplay::MergeCut(const VersionVector& cut) {
  MergeTo(state_.meta.mode.era, cut);
  const bool has_absentees = !state_.meta.mode.absent.empty();
  if (has_absentees && !cut.Covers(state_.meta.merged))
    state_.losses.emplace_back(
        "the order of some late writes, which now precede the switch to strong");
  const VersionVector known = origins().Known();
  for (const OriginAt& last : known.origins()) {
    if (state_.meta.merged.Holds(last) || has_absentees) continue;
    state_.losses.push_back(absl::StrCat(
        NameOfEntries(state_.meta.merged.Of(last.origin).value() + 1, last.seq.value()),
        " of origin ", Render(last.origin), ", which the switch to strong has left out"));
  }
  VersionVector merged = cut;
  merged.Resolve(state_.meta.merged);
  state_.meta.merged = merged;
}

void SalvageReplay::MergeAll() {
  if (!is_eventual()) return;
  status_.Update(origins().MergeTo(origins().Known()));
  status_.Update(origins().MergeForks());
}

void SalvageReplay::DecideLateWrites(const SurvivingLog& log, const RecoveredOrigin& held) {
  const LateState& late = state_.meta.late;
  const bool is_open = late.IsOpen(held.era);
  if (!is_open && ModeOfEra(state_.meta.mode, held.era) == Mode::kEventual &&
      !late.Remembers(held.era))
    return;
  LateWrites writes;
  writes.era = held.era;
  writes.origin = held.origin;
  writes.branch = is_open ? NodeId() : log.survivor->node.identity.node;
  writes.follows = late.CursorOf(held.era, held.origin, writes.branch);
  const OriginPlace cursor =
      std::ranges::max(writes.follows, late.CursorOf(held.era, held.origin), {}, &OriginPlace::seq);
  if (held.last.seq < cursor.seq && held.last.stamp < cursor.stamp) return;
  // Of another branch, all entries are decided.
  const bool has_cursor = cursor.seq >= held.dropped.seq &&
                          log.StampOf(held.era, {held.origin, cursor.seq}) == cursor.stamp;
  writes.end = has_cursor ? cursor : held.dropped;
  std::uint64_t lost = 0;
  for (OriginSeq seq = Next(writes.end.seq); seq <= held.last.seq && status_.ok();
       seq = Next(seq)) {
    std::optional<OriginEntry> entry = log.Read(held.era, {held.origin, seq});
    if (!entry) entry = log_.Read(held.era, {held.origin, seq});
    if (!entry) {
      ++lost;
      continue;
    }
    writes.end = {seq, entry->stamp, ChainOf(writes.end.chain, seq, *entry)};
    writes.entries = {*std::move(entry)};
    Apply({log_.highest_term(), EntryKind::kLate, Payload(EncodeLateEntry(writes))});
    writes.follows = writes.end;
  }
  if (lost > 0) {
    state_.losses.push_back(absl::StrCat(lost, " of the late entries of origin ",
                                         Render(held.origin), " in era ", held.era));
  }
}

void SalvageReplay::ForceEra(std::uint32_t era) {
  KvMeta& meta = state_.meta;
  while (meta.mode.era < era) {
    MergeAll();
    if (is_eventual() && meta.history)
      meta.history->RestartAfter(history::Signed(meta.revision), meta.revision);
    meta.ClearEra();
    meta.late.fallback = {};
    AdvanceEra(meta.mode, meta.mode.era + 1);
    if (!std::exchange(is_mode_inferred_, true))
      state_.losses.emplace_back("a mode switch; it has the mode of its last write");
  }
}

void SalvageReplay::Apply(const Entry& entry) {
  if (!machine_ || machine_->meta() != state_.meta) {
    status_.Update(WriteMetaRows(state_.store.map, state_.space, state_.meta));
    absl::StatusOr<StateMachine> opened =
        StateMachine::Open(state_.store.map, state_.space, limits_);
    if (!opened.ok()) return status_.Update(opened.status());
    machine_ = *std::move(opened);
  }
  const Index index = Next(state_.meta.applied.index);
  std::vector<ApplyResult> results;
  StateMachine::StagedBatch batch;
  status_.Update(machine_->Apply(index, {&entry, 1}, results, nullptr, &batch));
  ReplyHead head;
  // A refusal changes no session, so its batch can be discarded.
  if (status_.ok() && !state_.losses.empty() && IsCommand(entry.kind) &&
      DecodeReplyHead(results.front().reply.bytes(), head) &&
      head.status == ReplyStatus::kSessionUnknown) {
    const Entry detached = WithoutSession(entry);
    status_ = machine_->Apply(index, {&detached, 1}, results, nullptr, &batch);
  }
  if (status_.ok()) status_ = machine_->Commit(batch);
  state_.meta = machine_->meta();
}

Entry SalvageReplay::WithoutSession(const Entry& entry) {
  Envelope command;
  if (!DecodeEnvelope(entry, command) || !detached_.emplace(command.session, command.seq).second)
    return {entry.term, EntryKind::kBarrier, {}};
  return {entry.term, entry.kind,
          Payload(EncodeEnvelope({}, {}, command.command, static_cast<std::uint32_t>(command.era),
                                 {}, command.sizes, command.submitter))};
}

}  // namespace quorate
