#include "storage/recovery/salvage_origins.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "engine/eventual/merge.h"
#include "engine/kv/conflict_log.h"
#include "engine/rows/overlay.h"

namespace quorate {

VersionVector OriginMerge::Known() const {
  VersionVector known = state_.meta.mode.cut.Expanded();
  for (const SurvivingLog& log : log_.logs()) {
    for (const RecoveredOrigin& origin : log.group->origins) {
      if (origin.era == era_) known.Raise(origin.origin, origin.last.seq);
    }
  }
  for (const StateCopy& copy : copies_) {
    if (copy.meta.mode.era == era_) known.Join(copy.meta.merged.Expanded());
  }
  return known;
}

absl::Status OriginMerge::MergeTo(const VersionVector& target) {
  absl::Status status;
  const VersionVector all = target.Expanded();
  for (const OriginAt& last : all.origins()) {
    while (status.ok() && !state_.meta.merged.Holds(last)) status = MergeNext(last);
  }
  return status;
}

absl::Status OriginMerge::MergeNext(OriginAt target) {
  OriginAt at{target.origin, Next(state_.meta.merged.Of(target.origin))};
  if (const std::optional<OriginEntry> entry = log_.Read(era_, at)) {
    state_.meta.merged.Advance(at.origin, at.seq);
    return MergeEntry(at.origin, *entry);
  }
  while (at.seq <= target.seq && !log_.Read(era_, at))
    at.seq = log_.NextKept(era_, at, Next(target.seq));
  return BridgeGap({at.origin, OriginSeq(at.seq.value() - 1)});
}

absl::Status OriginMerge::BridgeGap(OriginAt last) {
  VersionVector& merged = state_.meta.merged;
  const WriterId origin = last.origin;
  for (const bool is_intact : {true, false}) {
    for (const StateCopy& copy : copies_) {
      const bool is_ahead =
          copy.meta.mode.era == era_ && copy.meta.merged.Of(origin) > merged.Of(origin);
      if (copy.is_intact != is_intact || (copy.has_meta && !is_ahead)) continue;
      const Stamp seen = log_.StampOf(era_, {origin, merged.Of(origin)}).value_or(collected());
      if (absl::Status taken = MergeRows(copy, origin, seen); !taken.ok()) return taken;
      if (is_intact) merged.Raise(origin, copy.meta.merged.Of(origin));
      if (merged.Holds(last)) return absl::OkStatus();
    }
  }
  state_.losses.push_back(
      absl::StrCat(NameOfEntries(merged.Of(origin).value() + 1, last.seq.value()), " of origin ",
                   Render(origin), " in era ", era_));
  merged.Raise(origin, last.seq);
  return absl::OkStatus();
}

absl::Status OriginMerge::MergeForks() {
  absl::Status status;
  const VersionVector known = Known();
  for (const OriginAt& last : known.origins()) {
    if (!log_.HasFork(era_, last.origin)) continue;
    status.Update(MergeBranches(last.origin));
    state_.losses.push_back(absl::StrCat("possibly some writes of origin ", Render(last.origin),
                                         ", whose log has forked; its branches were merged"));
  }
  return status;
}

absl::Status OriginMerge::MergeBranches(WriterId origin) {
  absl::Status status;
  for (const StateCopy& copy : copies_) status.Update(MergeRows(copy, origin, collected()));
  for (const SurvivingLog& log : log_.logs()) {
    const RecoveredOrigin* branch = log.Find(era_, origin);
    if (branch == nullptr) continue;
    for (OriginSeq at = Next(branch->dropped.seq); at <= branch->last.seq; at = Next(at)) {
      const std::optional<OriginEntry> entry = log.Read(era_, {origin, at});
      if (entry && entry->stamp > collected()) status.Update(MergeEntry(origin, *entry));
    }
  }
  return status;
}

absl::Status OriginMerge::MergeEntry(WriterId origin, const OriginEntry& entry) {
  EventualWrites writes;
  if (!DecodeWrites(entry.payload.bytes(), writes))
    return absl::DataLossError(absl::StrCat("origin ", Render(origin), " has a malformed entry"));
  RowOverlay rows(state_.store.map, state_.space);
  MergeCounts counts;
  std::vector<MapChange> changes;
  FoundConflicts conflicts{.keeps_values = limits_.lost_kept_ms > 0};
  absl::Status merged = Merge(VersionOf(era_, origin, entry.stamp), writes, rows, counts,
                              &conflicts, state_.meta.cleanup.stripped);
  if (!merged.ok()) return merged;
  if (!conflicts.records.empty()) {
    absl::StatusOr<ConflictLog> log = ConflictLog::Open(state_.store.map, state_.space, limits_);
    merged = log.ok() ? log->Add(conflicts, 0, changes).status() : log.status();
    if (!merged.ok()) return merged;
  }
  rows.Flush(changes, state_.meta);
  return state_.store.map.Write(state_.space, changes);
}

absl::Status OriginMerge::MergeRows(const StateCopy& copy, WriterId origin, Stamp after) {
  if (copy.store == nullptr) return absl::OkStatus();
  const auto merge = [&](const MapRow& stored) -> absl::StatusOr<ScanStep> {
    RowView row;
    if (!DecodeRow(stored.value, row)) return ScanStep::kGoOn;
    const Version change = row.changed_by();
    if (change.era != era_ || change.origin != origin.origin.value() || change.ord <= after.value())
      return ScanStep::kGoOn;
    RowOverlay rows(state_.store.map, state_.space);
    const absl::StatusOr<RowOverlay::Slot*> slot = rows.Find(stored.key);
    if (!slot.ok()) return slot.status();
    if ((*slot)->rank() >= RowRank{row.version, row.refreshed}) return ScanStep::kGoOn;
    rows.Store(stored.key, **slot, row);
    std::vector<MapChange> changes;
    rows.Flush(changes, state_.meta);
    if (absl::Status written = state_.store.map.Write(state_.space, changes); !written.ok())
      return written;
    return ScanStep::kGoOn;
  };
  return ScanRows(copy.store->map, copy.space, {Table::kRow, {}, std::nullopt, kScanPage}, merge);
}

Stamp OriginMerge::collected() const { return Stamp(state_.meta.expired_before << kCounterBits); }

}  // namespace quorate
