#include "sim/check/era_rows.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "engine/eventual/collect.h"
#include "engine/rows/row.h"
#include "sim/check/eras_show.h"

namespace quorate::sim {
namespace {

// nullptr: nothing is wrong. `stored` is empty if the key has no row.
const char* FaultOfRow(const std::string& key, std::string_view stored, const CreatedWrite& write,
                       const EraRowsCheck::Cleanup& cleanup) {
  const bool is_inherited = write.dot == OriginAt{};
  const bool is_stripped =
      write.expiry_ms != 0 && ExpiryKey(write.expiry_ms, key) < cleanup.stripped;
  RowView row;
  if (!DecodeRow(stored, row)) {
    const Stamp changed(is_inherited ? 1 : std::max(write.version, write.refreshed).ord);
    const bool is_garbage =
        !write.value || is_stripped || IsOver(write.expiry_ms, MillisOf(cleanup.horizon));
    return is_garbage && changed <= cleanup.horizon ? nullptr : "has no row";
  }
  if (row.version != write.version || (!is_inherited && row.refreshed != write.refreshed))
    return "has another rank than its latest write";
  if (row.is_stub() != is_stripped) return is_stripped ? "is not stripped" : "is stripped early";
  if (is_stripped) return nullptr;
  const bool is_same = row.tombstone() ? !write.value : row.value == write.value;
  return is_same && row.expiry_ms == write.expiry_ms ? nullptr : "differs from its latest write";
}

}  // namespace

EraRowsCheck::Cleanup EraRowsCheck::CleanupAt(EraId era, Index index) {
  const std::map<Index, Cleanup>& cleanups = cleanups_[era];
  const auto later = cleanups.upper_bound(index);
  return later == cleanups.begin() ? Cleanup() : std::prev(later)->second;
}

void EraRowsCheck::OnCommitted(GroupId group, const ModeState& mode, Index index,
                               const Entry& entry) {
  if (mode.mode != Mode::kEventual || mode.phase > Phase::kPredrain) return;
  const EraId era{group, mode.era};
  Cleanup cleanup = CleanupAt(era, index);
  if (entry.kind == EntryKind::kCollect) {
    const std::optional<Collect> collect = DecodeCollect(entry.payload.bytes());
    if (collect && collect->era == era.era)
      cleanup.horizon = std::max(cleanup.horizon, collect->upto);
  } else if (entry.kind == EntryKind::kStrip) {
    const std::optional<Strip> strip = DecodeStrip(entry.payload.bytes());
    if (strip && strip->era == era.era) cleanup.stripped = std::max(cleanup.stripped, strip->end);
  }
  cleanups_[era][index] = std::move(cleanup);
}

void EraRowsCheck::OnState(NodeId node, EraId era, const State& state) {
  const auto where = [&] { return absl::StrCat("n", node.value(), " g", era.group.value(), ": "); };
  Counts counts;
  for (const auto& [key, stored] : state.rows) {
    RowView row;
    const bool has_value = DecodeRow(stored, row) && !row.tombstone();
    ++(has_value ? counts.keys : counts.tombstones);
    if (has_value) counts.bytes += key.size() + row.value.size();
  }
  verdicts_.Expect(Check::kRowCounts, counts == state.reported, [&] {
    const auto text = [](const Counts& of) {
      return absl::StrCat(of.keys, " keys, ", of.bytes, " bytes and ", of.tombstones,
                          " tombstones");
    };
    return absl::StrCat(where(), "reports ", text(state.reported), ", but has ", text(counts));
  });
  const auto* const all = eras_.history.WritesOf(era);
  if (all == nullptr || eras_.planted.MayBeAt(node, era.group) || eras_.disks.IsLost(node)) return;
  const Cleanup cleanup = CleanupAt(era, state.applied);
  const RecordedEra& recorded = eras_.history.At(era);
  for (const auto& writes : *all) {
    const CreatedWrite* const latest = recorded.LatestWrite(writes, state.merged, state.applied);
    // Without a version, it had expired before the era began.
    if (latest == nullptr || latest->version == Version{}) continue;
    const auto row = state.rows.find(writes.first);
    const char* const fault =
        FaultOfRow(writes.first, row == state.rows.end() ? "" : row->second, *latest, cleanup);
    verdicts_.Expect(Check::kStoredRows, fault == nullptr, [&] {
      RowView view;
      ReplyRow stored;
      if (row != state.rows.end() && DecodeRow(row->second, view))
        stored = {"", view.version,
                  view.tombstone() ? std::nullopt : std::optional<std::string>(view.value),
                  view.expiry_ms};
      return absl::StrCat(where(), "at ", Render(state.merged), " and index ",
                          state.applied.value(), ", ", writes.first, " ", fault, ": it stores ",
                          ShowRow(writes.first, stored), "; expected ",
                          ShowRow(writes.first, *latest));
    });
  }
}

}  // namespace quorate::sim
