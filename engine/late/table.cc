#include "engine/late/table.h"

#include <algorithm>
#include <utility>

#include "engine/late/entry.h"
#include "engine/rows/field_codec.h"
#include "engine/rows/scan.h"

namespace quorate {
namespace {

constexpr char kFirstDeletePrefix = 'a';
constexpr char kFirstExpiryPrefix = 'c';

std::string LateKey(char prefix, std::string_view rest = {}) {
  return std::string(1, prefix).append(rest);
}

std::string EndOfLateKeys(char prefix) { return LateKey(static_cast<char>(prefix + 1)); }

void LateRecordFields(auto& io, auto& record) {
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

std::string EncodeSubmittedRank(const Submitter& submitter, const Version& version,
                                const RowView* refreshed) {
  const Version own = VersionOf(version.era, submitter.origin, submitter.last_fallback);
  std::string bytes = EncodeLateRank({version, own});
  if (refreshed == nullptr) return bytes;
  const RowRank last = LateRankOf(*refreshed);
  const bool is_own = last.refreshed.era == own.era && last.refreshed.origin == own.origin &&
                      last.version.era == own.era && last.version.origin != kRefreshOrigin;
  Encoder out(bytes);
  EncodeVersion(is_own ? ForeignValueOf(*refreshed) : refreshed->version, out);
  return bytes;
}

Version ForeignValueOf(const RowView& row) {
  Decoder in(row.late_rank);
  DecodeVersion(in);
  DecodeVersion(in);
  return in.ok() && in.left() > 0 ? DecodeVersion(in) : Version();
}

std::optional<Conflict> DecodeLateRecord(std::string_view key, std::string_view value) {
  Conflict record;
  std::string_view written;
  if (!key.starts_with(kLateListPrefix) ||
      !DecodeTombstoneKey(key.substr(1), record.loser.version, written))
    return std::nullopt;
  record.key = written;
  FieldDecoder fields{Decoder(value)};
  if (!DecodeLateReason(fields.in.U8(), record)) return std::nullopt;
  LateRecordFields(fields, record);
  if (!record.loser.is_delete) record.value = fields.in.Rest();
  if (!fields.in.done() || record.late == LateReason::kNotLate) return std::nullopt;
  return record;
}

bool IsLateRow(std::string_view key, std::string_view value) {
  if (key.empty() || key.front() < kFirstDeletePrefix || key.front() > kFirstExpiryPrefix + 1)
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

LateTable::Sets LateTable::Deletes() {
  return {kFirstDeletePrefix, state_.marker_set, state_.markers.rows, state_.old_markers.rows,
          found_delete_};
}

LateTable::Sets LateTable::Expiries() {
  ExpiryMarkers& markers = state_.expiries;
  return {kFirstExpiryPrefix, markers.set, markers.rows, markers.old_rows, found_expiry_};
}

RowView LateTable::FindMarker(std::string_view key) {
  Sets deletes = Deletes();
  Sets expiries = Expiries();
  const RowView deleted = Find(deletes, key);
  const RowView expired = Find(expiries, key);
  return LateRankOf(deleted) >= LateRankOf(expired) ? deleted : expired;
}

RowView LateTable::Find(Sets& sets, std::string_view key) {
  sets.found = Get(LateKey(sets.prefix(sets.number), key), sets.rows);
  sets.is_found_old = !sets.found;
  if (!sets.found) sets.found = Get(LateKey(sets.prefix(sets.number + 1), key), sets.old_rows);
  RowView marker;
  if (!sets.found || DecodeRow(*sets.found, marker)) return marker;
  status_.Update(absl::DataLossError("a delete marker is malformed"));
  return {};
}

bool LateTable::Add(Sets sets, std::string_view key, RowView marker) {
  REQUIRE(marker.tombstone());
  const RowRank rank = LateRankOf(marker);
  if (rank <= LateRankOf(Find(sets, key))) return false;
  std::string stored_key = LateKey(sets.prefix(sets.number), key);
  if (sets.found && !sets.is_found_old) {
    INVARIANT(sets.rows.count > 0);
    --sets.rows.count;
    sets.rows.bytes -= stored_key.size() + sets.found->size();
    sets.rows.digest -= DigestOfMapRow(Table::kLate, stored_key, *sets.found);
  }
  marker.flags &= ~(kRowReplaces | kRowSeen);
  Insert(std::move(stored_key), EncodeRow(marker), sets.rows);
  return true;
}

bool LateTable::IsFull(const LateRows& rows) const {
  return rows.count >= limits_.max_markers || rows.bytes >= limits_.max_marker_bytes;
}

void LateTable::AddMarker(std::string_view key, const RowView& marker) {
  if (LateRankOf(marker) > state_.floor) AddMarkerAtAnyRank(key, marker);
}

void LateTable::AddMarkerAtAnyRank(std::string_view key, const RowView& marker) {
  if (!Add(Deletes(), key, marker)) return;
  state_.markers.highest = std::max(state_.markers.highest, LateRankOf(marker));
  if (!IsFull(state_.markers.rows)) return;
  state_.floor = std::max(state_.floor, state_.old_markers.highest);
  StartDeleteSet();
}

void LateTable::AddExpiryMarker(std::string_view key, const RowView& marker) {
  REQUIRE(marker.is_stub());
  if (LateRankOf(marker) <= state_.floor) return;
  if (Add(Expiries(), key, marker) && IsFull(state_.expiries.rows)) StartSet(Expiries());
}

void LateTable::StartSet(const Sets& sets) {
  Drop(sets.prefix(++sets.number), sets.old_rows);
  sets.old_rows = std::exchange(sets.rows, {});
}

void LateTable::StartDeleteSet() {
  StartSet(Deletes());
  state_.old_markers.highest = std::exchange(state_.markers.highest, {});
}

void LateTable::DropMarkers() {
  for (int set = 0; set < 2; ++set) {
    StartDeleteSet();
    StartSet(Expiries());
  }
  state_.expiries = {};
}

void LateTable::List(const Conflict& record) {
  REQUIRE(record.late != LateReason::kNotLate);
  std::string key = LateKey(kLateListPrefix, record.Position());
  if (Get(key, state_.list)) return;
  std::string value;
  FieldEncoder fields{Encoder(value)};
  fields.out.U8(EncodeLateReason(record));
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
