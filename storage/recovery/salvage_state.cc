#include "storage/recovery/salvage_state.h"

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "engine/history/table.h"
#include "engine/late/table.h"
#include "engine/rows/row.h"
#include "engine/rows/scan.h"
#include "storage/keys.h"
#include "storage/recovery/salvage_merge.h"

namespace quorate {
namespace {

constexpr std::array kRowTables = {Table::kRow};
constexpr std::array kHistoryTables = {Table::kHistory, Table::kChanges, Table::kChangeIndex};
constexpr std::array kSessionTables = {Table::kSession, Table::kSessionReply};
constexpr std::array kLateTables = {Table::kLate};

std::string QuotedKey(const std::string& key) { return "\"" + absl::CHexEscape(key) + "\""; }

// The bounds are the nearest keys that were saved.
std::string LostKeysBetween(const std::optional<std::string>& after, const std::string* before) {
  if (!after && before == nullptr) return "all keys";
  return absl::StrCat("the keys", after ? " after " + QuotedKey(*after) : "",
                      after && before != nullptr ? " and" : "",
                      before != nullptr ? " before " + QuotedKey(*before) : "");
}

absl::Status ClearTable(SalvagedState& state, Table table) {
  const std::string prefix = TablePrefix(state.space, table);
  return state.store.kv->Write({KvDeleteRange{prefix, AfterPrefix(prefix)}});
}

enum class LeaseChoice : std::uint8_t { kKeep, kGiveUp };

absl::Status Recount(SalvagedState& salvaged, LeaseChoice leases) {
  const MapSpace& space = salvaged.space;
  KvMeta& meta = salvaged.meta;
  std::vector<std::string>& losses = salvaged.losses;
  absl::Status status;
  for (const Table table : {Table::kTombstone, Table::kExpiry})
    status.Update(ClearTable(salvaged, table));
  meta.row_count = meta.row_digest = 0;
  meta.size = {};
  const std::string prefix = TablePrefix(space, Table::kRow);
  std::optional<std::string> previous;
  const auto report_gap_before = [&](const std::string* key) {
    if (salvaged.store.lost.FirstIn(previous ? prefix + *previous + '\0' : prefix,
                                    key != nullptr ? prefix + *key : AfterPrefix(prefix)) !=
        nullptr)
      losses.push_back(LostKeysBetween(previous, key));
  };
  const auto visit = [&](const MapRow& stored) -> absl::StatusOr<ScanStep> {
    report_gap_before(&stored.key);
    previous = stored.key;
    std::vector<MapChange> changes;
    RowView row;
    if (!DecodeRow(stored.value, row) ||
        (leases == LeaseChoice::kGiveUp && row.revisions.lease != 0)) {
      losses.push_back("the key " + QuotedKey(stored.key));
      changes.push_back({Table::kRow, stored.key, std::nullopt});
    } else {
      ++meta.row_count;
      meta.row_digest += DigestOfMapRow(Table::kRow, stored.key, stored.value);
      if (row.tombstone()) {
        changes.push_back({Table::kTombstone, TombstoneKey(row.changed_by(), stored.key), ""});
      } else {
        meta.size += SizeOfRow(stored.key, row.value);
      }
      if (row.expiry_ms != 0)
        changes.push_back({Table::kExpiry, ExpiryKey(row.expiry_ms, stored.key), ""});
    }
    if (changes.empty()) return ScanStep::kGoOn;
    if (absl::Status written = salvaged.store.map.Write(space, changes); !written.ok())
      return written;
    return ScanStep::kGoOn;
  };
  status.Update(
      ScanRows(salvaged.store.map, space, {Table::kRow, {}, std::nullopt, kScanPage}, visit));
  report_gap_before(nullptr);
  return status;
}

absl::Status DropHistory(SalvagedState& salvaged, LeaseChoice leases) {
  absl::Status status = ClearTable(salvaged, Table::kChanges);
  status.Update(ClearTable(salvaged, Table::kChangeIndex));
  if (leases == LeaseChoice::kGiveUp) status.Update(ClearTable(salvaged, Table::kHistory));
  if (!salvaged.meta.history) return status;
  for (const std::string& example :
       {history::ChangeKey(0, 0), history::SpanKey(0), std::string(history::kPastPrefix)}) {
    const std::string kind = TablePrefix(salvaged.space, Table::kHistory) + example.front();
    status.Update(salvaged.store.kv->Write({KvDeleteRange{kind, AfterPrefix(kind)}}));
  }
  history::State& state = *salvaged.meta.history;
  state.floor = state.swept = history::Signed(salvaged.meta.revision);
  state.bytes = 0;
  state.spans = {};
  if (leases == LeaseChoice::kGiveUp) state.leases = 0;
  salvaged.losses.emplace_back(leases == LeaseChoice::kKeep ? "its history, but no key or lease"
                                                            : "its history and leases");
  return status;
}

// Keeps the readable part of the late list. The floor takes the place of the markers.
absl::Status RecountLateList(SalvagedState& salvaged) {
  LateState& late = salvaged.meta.late;
  const std::uint64_t records = std::exchange(late.list, {}).count;
  late.floor = std::max({late.floor, late.markers.highest, late.old_markers.highest});
  late.markers = late.old_markers = {};
  late.expiries = {};
  const std::string prefix = TablePrefix(salvaged.space, Table::kLate);
  absl::Status status = salvaged.store.kv->Write({KvDeleteRange{prefix, prefix + kLateListPrefix}});
  const auto count = [&late](const MapRow& row) -> absl::StatusOr<ScanStep> {
    ++late.list.count;
    late.list.bytes += row.key.size() + row.value.size();
    late.list.digest += DigestOfMapRow(Table::kLate, row.key, row.value);
    return ScanStep::kGoOn;
  };
  status.Update(ScanRows(salvaged.store.map, salvaged.space,
                         {Table::kLate, {}, std::nullopt, kScanPage}, count));
  late.listed = std::max(late.listed, late.list.count);
  if (late.list.count < records)
    salvaged.losses.push_back(absl::StrCat(records - late.list.count, " listed late writes"));
  return status;
}

bool HasLostRange(const StateCopy& copy, Table table) {
  const std::string prefix = TablePrefix(copy.space, table);
  return copy.store->lost.FirstIn(prefix, AfterPrefix(prefix)) != nullptr;
}

absl::Status RepairDamaged(const StateCopy& copy, std::span<const StateCopy> others,
                           SalvagedState& state) {
  const KvMeta& found = copy.meta;
  std::vector<std::string>& losses = state.losses;
  state.store.lost = copy.store->lost;
  StateMerge merge(state.store, state.space, others);
  const auto fill_exactly = [&](std::span<const Table> tables, std::uint64_t digest) {
    return copy.has_meta && merge.FillExactly(tables, digest);
  };
  const bool has_sessions = fill_exactly(kSessionTables, found.session_digest);
  const bool has_history = fill_exactly(kHistoryTables, found.history ? found.history->digest : 0);
  const bool has_late = fill_exactly(kLateTables, found.late.digest());
  bool has_rows = fill_exactly(kRowTables, found.row_digest);
  if (!has_rows) {
    losses = merge.FillRows(found.mode.mode);
    has_rows = copy.has_meta && merge.DigestOfTables(kRowTables) == found.row_digest;
  }
  if (has_rows) {
    losses.clear();
    state.store.lost = {};
  } else if (copy.may_be_stale || (copy.has_meta && !HasLostRange(copy, Table::kRow))) {
    losses.emplace_back("some writes that cannot be located, so any key may be stale or missing");
  }
  const bool lacks_only_changes =
      !HasLostRange(copy, Table::kHistory) &&
      (HasLostRange(copy, Table::kChanges) || HasLostRange(copy, Table::kChangeIndex));
  const LeaseChoice leases =
      has_rows && (has_history || lacks_only_changes) ? LeaseChoice::kKeep : LeaseChoice::kGiveUp;
  absl::Status status = Recount(state, leases);
  if (!has_rows || !has_history) {
    status.Update(DropHistory(state, leases));
    if (state.meta.history) state.meta.history->digest = merge.DigestOfTables(kHistoryTables);
  }
  status.Update(merge.status());
  if (!has_rows) state.store.lost = copy.store->lost;
  if (!has_late) status.Update(RecountLateList(state));
  if (!has_sessions) {
    state.meta.session_digest = 0;
    for (const Table table : kSessionTables) status.Update(ClearTable(state, table));
    losses.emplace_back("request IDs, so a retried write may take effect twice");
  }
  if (!copy.has_meta) {
    losses.emplace_back("its meta row; check its mode, quota and history settings");
  } else if (found.row_count > state.meta.row_count) {
    losses.push_back(absl::StrCat(found.row_count - state.meta.row_count, " of ", found.row_count,
                                  " keys in all"));
  }
  return status;
}

}  // namespace

absl::StatusOr<SalvagedState> RepairCopy(const StateCopy& copy, std::span<const StateCopy> others) {
  absl::StatusOr<OverlaidStore> store =
      copy.store == nullptr ? OverlaidStore::Open(nullptr, {})
                            : OverlaidStore::Open(copy.store->kv.get(), copy.store->identity);
  if (!store.ok()) return store.status();
  SalvagedState state{*std::move(store), copy.space, copy.meta};
  if (copy.store == nullptr) return state;
  absl::Status status;
  if (!copy.is_intact) {
    status = RepairDamaged(copy, others, state);
  } else if (copy.is_lenient) {
    status = Recount(state, LeaseChoice::kKeep);  // no digest covers the indexes
  }
  if (!status.ok()) return status;
  return state;
}

}  // namespace quorate
