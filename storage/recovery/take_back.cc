#include "storage/recovery/take_back.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "absl/functional/function_ref.h"
#include "engine/rows/meta.h"
#include "engine/rows/meta_rows.h"
#include "engine/rows/row.h"
#include "engine/rows/scan.h"

namespace quorate {
namespace {

using TakeChange = absl::FunctionRef<absl::Status(MapChange)>;

absl::Status TakeIndexRows(const MapRow& row, TakeChange take) {
  RowView view;
  if (!DecodeRow(row.value, view)) return absl::DataLossError("a row is malformed");
  absl::Status status;
  if (view.tombstone())
    status = take({Table::kTombstone, TombstoneKey(view.changed_by(), row.key), ""});
  if (view.expiry_ms != 0)
    status.Update(take({Table::kExpiry, ExpiryKey(view.expiry_ms, row.key), ""}));
  return status;
}

// Passes on the meta row last, and only if the state is whole.
absl::Status ForEachRowOfState(const MapPort& map, const MapSpace& space, TakeChange take) {
  const absl::StatusOr<std::optional<std::string>> read = map.Get(space, Table::kMeta, kMetaKey);
  if (!read.ok()) return read.status();
  const std::optional<std::string>& stored = *read;
  KvMeta meta;
  if (stored && !DecodeMeta(*stored, meta)) return absl::DataLossError("the meta row is malformed");
  // Each digest is a sum, from which the rows are subtracted.
  std::uint64_t history = meta.history ? meta.history->digest : 0;
  std::uint64_t late = meta.late.digest();
  for (const Table table : {Table::kRow, Table::kSession, Table::kSessionReply, Table::kLost,
                            Table::kHistory, Table::kChangeIndex, Table::kChanges, Table::kLate}) {
    std::uint64_t& unseen = table == Table::kRow    ? meta.row_digest
                            : IsHistoryTable(table) ? history
                            : table == Table::kLate ? late
                                                    : meta.session_digest;
    const auto on_row = [&](MapRow& row) -> absl::StatusOr<ScanStep> {
      if (table != Table::kLost) unseen -= DigestOfMapRow(table, row.key, row.value);
      absl::Status status = table == Table::kRow ? TakeIndexRows(row, take) : absl::OkStatus();
      status.Update(take({table, std::move(row.key), std::move(row.value)}));
      if (!status.ok()) return status;
      return ScanStep::kGoOn;
    };
    absl::Status scanned = ScanRows(map, space, {table, {}, std::nullopt, kScanPage}, on_row);
    if (!scanned.ok()) return scanned;
  }
  if (meta.row_digest != 0 || meta.session_digest != 0 || history != 0 || late != 0)
    return absl::DataLossError("the rows do not match the digests of their state");
  if (meta.ends_digest != 0) {
    const absl::StatusOr<std::optional<std::string>> ends = map.Get(space, Table::kMeta, kEndsKey);
    if (!ends.ok()) return ends.status();
    if (!*ends) return absl::DataLossError("the ends of the origin logs are missing");
    if (absl::Status taken = take({Table::kMeta, std::string(kEndsKey), *ends}); !taken.ok())
      return taken;
  }
  return stored ? take({Table::kMeta, std::string(kMetaKey), stored}) : absl::OkStatus();
}

// false: the source has failed.
absl::StatusOr<bool> CopyWholeState(const MapStore& from, MapStore& to, const MapSpace& space) {
  constexpr std::size_t kFlushBytes = std::size_t{32} << 20;
  absl::Status written = to.Drop(space);
  const absl::Status copied = ForEachRowOfState(from, space, [&](const MapChange& change) {
    if (written.ok()) written = to.Write(space, {&change, 1});
    if (written.ok() && (change.table == Table::kMeta || to.unflushed_bytes() >= kFlushBytes))
      written = to.Flush();
    return written;
  });
  if (!written.ok()) return written;
  return copied.ok();
}

// DataLoss also if the log cannot continue from the state.
absl::StatusOr<RecoveredGroup> FindUsableState(MapStore& map, RecoveredGroup group,
                                               const KvLimits& limits) {
  absl::Status status = ReadGroupState(map, group, limits, LostState::kRefuse);
  if (!status.ok()) return status;
  return group;
}

// A replay from this state may meet an eventual era whose origin logs are deleted. Eras alternate, and are deleted in order.
bool MayNeedDeletedEra(const RecoveredGroup& state) {
  return state.applied.index < state.acted &&
         std::ranges::none_of(state.origins, [&state](const RecoveredOrigin& origin) {
           return origin.era <= state.mode.era + 1 &&
                  ModeOfEra(state.mode, origin.era) == Mode::kEventual;
         });
}

}  // namespace

absl::StatusOr<std::uint64_t> MeasureWholeState(const MapPort& source, const MapSpace& space) {
  std::uint64_t bytes = 0;
  absl::Status status = ForEachRowOfState(source, space, [&bytes](const MapChange& change) {
    bytes += change.key.size() + (change.value ? change.value->size() : 0);
    return absl::OkStatus();
  });
  if (!status.ok()) return status;
  return bytes;
}

bool HasAllStates(const LogStore& log, MapStore& source, const KvLimits& limits) {
  return std::ranges::all_of(log.recovered().groups, [&](const RecoveredGroup& group) {
    if (group.group == kSystemGroup) return true;
    const absl::StatusOr<RecoveredGroup> state = FindUsableState(source, group, limits);
    return state.ok() && !MayNeedDeletedEra(*state) &&
           MeasureWholeState(source, {group.group, group.start.generation}).ok();
  });
}

absl::StatusOr<TakenBack> TakeBackStates(const LogStore& log, TakeBackSource source,
                                         TakeBackTarget target, const KvLimits& limits) {
  const absl::StatusOr<std::vector<MapSpace>> with_rows = target.map.Spaces();
  if (!with_rows.ok()) return with_rows.status();
  TakenBack taken;
  for (const RecoveredGroup& group : log.recovered().groups) {
    if (group.group == kSystemGroup) continue;
    const MapSpace space{group.group, group.start.generation};
    const absl::StatusOr<RecoveredGroup> current = FindUsableState(target.map, group, limits);
    if (!current.ok() && !absl::IsDataLoss(current.status())) return current.status();
    const bool is_lost = !current.ok() || target.map.Overlaps(target.lost, space);
    const absl::StatusOr<RecoveredGroup> former = FindUsableState(source.map, group, limits);
    if (former.ok() && !is_lost && former->applied.index <= current->applied.index) continue;
    const absl::StatusOr<std::uint64_t> bytes = MeasureWholeState(source.map, space);
    if (bytes.ok() && absl::IsDataLoss(former.status())) continue;  // it does not fit the log
    // Damage may have uncovered a much older state. The rows that it would replace may still help the members to rebuild one.
    if (bytes.ok() && former.ok() && is_lost && MayNeedDeletedEra(*former) &&
        !source.files.damage().ok() && std::ranges::count(*with_rows, space) > 0)
      continue;
    absl::StatusOr<bool> is_copied = false;
    if (former.ok() && bytes.ok() && *bytes <= target.free_bytes) {
      target.free_bytes -= *bytes;
      is_copied = CopyWholeState(source.map, target.map, space);
    }
    if (!is_copied.ok()) return is_copied.status();
    if (!*is_copied) taken.awaited.push_back(space);
    if (*is_copied && *bytes > 0) taken.groups.push_back(group.group);
  }
  return taken;
}

}  // namespace quorate
