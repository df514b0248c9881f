#include "engine/late/table.h"

#include <algorithm>
#include <utility>

#include "engine/rows/field_codec.h"
#include "engine/rows/scan.h"

namespace quorate {
namespace {

char MarkerPrefix(std::uint64_t set) { return set % 2 == 0 ? 'a' : 'b'; }

std::string LateKey(char prefix, std::string_view rest = {}) {
  return std::string(1, prefix).append(rest);
}

std::string EndOfLateKeys(char prefix) { return LateKey(static_cast<char>(prefix + 1)); }

void LateRecordFields(auto& io, auto& record) {
  io("reason", record.late);
  io("is_delete", record.loser.is_delete);
  io("expiry_ms", record.expiry_ms);
  io("winner", record.winner.version);
  io("winner_is_delete", record.winner.is_delete);
  io("winner_is_strong", record.winner.is_strong);
}

}  // namespace

std::string EncodeLateRank(const RowRank& rank) {
  std::string bytes;
  Encoder out(bytes);
  EncodeVersion(rank.version, out);
  EncodeVersion(rank.refreshed, out);
  return bytes;
}

RowRank LateRankOf(const RowView& row) {
  if (row.late_rank.empty()) return {row.version, row.refreshed};
  Decoder in(row.late_rank);
  return {DecodeVersion(in), DecodeVersion(in)};
}

std::optional<Conflict> DecodeLateRecord(std::string_view key, std::string_view value) {
  Conflict record;
  std::string_view written;
  if (!key.starts_with(kLateListPrefix) ||
      !DecodeTombstoneKey(key.substr(1), record.loser.version, written))
    return std::nullopt;
  record.key = written;
  FieldDecoder fields{Decoder(value)};
  LateRecordFields(fields, record);
  if (!record.loser.is_delete) record.value = fields.in.Rest();
  if (!fields.in.done() || record.late == LateReason::kNotLate) return std::nullopt;
  return record;
}

bool IsLateRow(std::string_view key, std::string_view value) {
  if (!key.starts_with(MarkerPrefix(0)) && !key.starts_with(MarkerPrefix(1)))
    return DecodeLateRecord(key, value).has_value();
  RowView marker;
  return DecodeRow(value, marker) && marker.tombstone();
}

absl::StatusOr<ConflictReport> ListLateRecords(const MapPort& map, const MapSpace& space,
                                               const LateState& state, const ConflictQuery& query,
                                               const KvLimits& limits) {
  ConflictReport page;
  page.late_listed = state.listed;
  page.late_cleared = state.listed - state.list.count;
  if (state.list.count == 0) return page;
  const absl::StatusOr<MapPage> stored =
      map.Scan(space, Table::kLate, LateKey(kLateListPrefix, query.from), std::nullopt,
               {.rows = limits.conflict_page_records, .bytes = limits.conflict_page_bytes});
  if (!stored.ok()) return stored.status();
  for (const MapRow& row : stored->rows) {
    std::optional<Conflict> record = DecodeLateRecord(row.key, row.value);
    if (!record) return absl::DataLossError("a record of the late list is malformed");
    if (query.is_latest) record->value.reset();
    page.records.push_back(*std::move(record));
  }
  if (stored->more && !query.is_latest) page.next = page.records.back().Position() + '\0';
  return page;
}

RowView LateTable::FindMarker(std::string_view key) {
  marker_ = Get(LateKey(MarkerPrefix(state_.marker_set), key), state_.markers.rows);
  is_marker_old_ = !marker_;
  if (is_marker_old_)
    marker_ = Get(LateKey(MarkerPrefix(state_.marker_set + 1), key), state_.old_markers.rows);
  RowView marker;
  if (!marker_ || DecodeRow(*marker_, marker)) return marker;
  status_.Update(absl::DataLossError("a delete marker is malformed"));
  return {};
}

void LateTable::AddMarker(std::string_view key, RowView marker) {
  REQUIRE(marker.tombstone());
  const RowRank rank = LateRankOf(marker);
  if (rank <= state_.floor || rank <= LateRankOf(FindMarker(key))) return;
  std::string stored_key = LateKey(MarkerPrefix(state_.marker_set), key);
  LateRows& rows = state_.markers.rows;
  if (marker_ && !is_marker_old_) {
    INVARIANT(rows.count > 0);
    --rows.count;
    rows.bytes -= stored_key.size() + marker_->size();
    rows.digest -= DigestOfMapRow(Table::kLate, stored_key, *marker_);
  }
  marker.flags &= ~(kRowReplaces | kRowSeen);
  Insert(std::move(stored_key), EncodeRow(marker), rows);
  state_.markers.highest = std::max(state_.markers.highest, rank);
  if (rows.count < limits_.max_markers && rows.bytes < limits_.max_marker_bytes) return;
  state_.floor = std::max(state_.floor, state_.old_markers.highest);
  StartMarkerSet();
}

void LateTable::StartMarkerSet() {
  Drop(MarkerPrefix(++state_.marker_set), state_.old_markers.rows);
  state_.old_markers = std::exchange(state_.markers, {});
}

void LateTable::DropMarkers() {
  StartMarkerSet();
  StartMarkerSet();
}

void LateTable::List(const Conflict& record) {
  REQUIRE(record.late != LateReason::kNotLate);
  std::string key = LateKey(kLateListPrefix, record.Position());
  if (Get(key, state_.list)) return;
  std::string value;
  FieldEncoder fields{Encoder(value)};
  LateRecordFields(fields, record);
  if (record.value) value.append(*record.value);
  Insert(std::move(key), std::move(value), state_.list);
  ++state_.listed;
}

std::optional<std::string> LateTable::Get(const std::string& key, const LateRows& rows) {
  if (rows.count == 0 || !status_.ok()) return std::nullopt;
  if (const auto found = staged_.find(key); found != staged_.end()) return found->second;
  if (dropped_.contains(key.front())) return std::nullopt;
  absl::StatusOr<std::optional<std::string>> stored = map_.Get(space_, Table::kLate, key);
  status_ = stored.status();
  return stored.ok() ? *std::move(stored) : std::nullopt;
}

void LateTable::Insert(std::string key, std::string value, LateRows& rows) {
  ++rows.count;
  rows.bytes += key.size() + value.size();
  rows.digest += DigestOfMapRow(Table::kLate, key, value);
  staged_.insert_or_assign(std::move(key), std::move(value));
}

void LateTable::Drop(char prefix, LateRows& rows) {
  if (std::exchange(rows, {}).count == 0) return;
  staged_.erase(staged_.lower_bound(LateKey(prefix)), staged_.lower_bound(EndOfLateKeys(prefix)));
  dropped_.insert(prefix);
}

void LateTable::Flush(std::vector<MapChange>& changes) {
  for (const char prefix : dropped_) {
    changes.insert(changes.begin(),
                   {Table::kLate, LateKey(prefix), std::nullopt, EndOfLateKeys(prefix)});
  }
  for (auto& [key, value] : staged_) changes.push_back({Table::kLate, key, std::move(value)});
  dropped_.clear();
  staged_.clear();
}

}  // namespace quorate
