#include "engine/kv/conflict_log.h"

#include <algorithm>
#include <map>
#include <utility>

#include "engine/rows/collection.h"
#include "engine/rows/row.h"
#include "engine/rows/scan.h"

namespace quorate {
namespace {

// Stored: do not renumber.
constexpr std::uint64_t kLoserIsDelete = 1;
constexpr std::uint64_t kWinnerIsDelete = 2;
constexpr std::uint64_t kHasLostValue = 4;

constexpr MapLimit kFewRecords{.rows = 8, .bytes = std::size_t{256} << 10};

std::string EncodeConflict(const Conflict& record) {
  return EncodeRow({.version = record.winner.version,
                    .expiry_ms = (record.loser.is_delete ? kLoserIsDelete : 0) |
                                 (record.winner.is_delete ? kWinnerIsDelete : 0) |
                                 (record.value ? kHasLostValue : 0),
                    .value = record.value ? std::string_view(*record.value) : std::string_view()});
}

// Older releases stored the losing row itself.
absl::StatusOr<Conflict> DecodeConflict(const MapRow& stored) {
  Conflict record;
  std::string_view key;
  RowView row;
  if (!DecodeTombstoneKey(stored.key, record.loser.version, key) || !DecodeRow(stored.value, row))
    return absl::DataLossError("a stored conflict record is malformed");
  record.key = key;
  const bool is_old = row.version == record.loser.version;
  const std::uint64_t flags = is_old ? kHasLostValue : row.expiry_ms;
  record.loser.is_delete = (flags & kLoserIsDelete) != 0;
  if (!is_old) record.winner = {row.version, (flags & kWinnerIsDelete) != 0};
  if ((flags & kHasLostValue) != 0) record.value = row.value;
  return record;
}

// Older releases had no limit, so it stops early.
absl::Status AddConflictRows(const MapPort& map, const MapSpace& space, const KvLimits& limits,
                             std::map<std::string, std::string>& rows) {
  std::uint64_t bytes = 0;
  const auto add = [&](MapRow& row) -> absl::StatusOr<ScanStep> {
    if (!row.key.empty()) bytes += row.key.size() + row.value.size();  // the totals do not count
    rows.emplace_hint(rows.end(), std::move(row.key), std::move(row.value));
    return bytes < 2 * limits.max_conflict_bytes ? ScanStep::kGoOn : ScanStep::kStop;
  };
  return ScanRows(map, space, {Table::kLost, {}, std::nullopt, ScanPageOf(limits)}, add);
}

}  // namespace

absl::StatusOr<ConflictLog> ConflictLog::Open(const MapPort& map, const MapSpace& space,
                                              const KvLimits& limits) {
  ConflictLog log(map, space, limits);
  const absl::StatusOr<std::optional<std::string>> read = map.Get(space, Table::kLost, {});
  if (!read.ok()) return read.status();
  const std::optional<std::string>& totals = *read;
  if (totals) {
    if (!log.DecodeTotals(*totals))
      return absl::DataLossError("the stored conflict totals are malformed");
    return log;
  }
  const auto count = [&log](const MapRow& row) -> absl::StatusOr<ScanStep> {
    if (absl::Status counted = log.CountRecord(row); !counted.ok()) return counted;
    return ScanStep::kGoOn;
  };
  absl::Status scanned =
      ScanRows(map, space, {Table::kLost, {}, std::nullopt, ScanPageOf(limits)}, count);
  if (!scanned.ok()) return scanned;
  return log;
}

bool ConflictLog::DecodeTotals(std::string_view totals) {
  Decoder in(totals);
  stores_totals_ = true;
  for (std::uint64_t* const count : {&kept_, &bytes_, &dropped_}) *count = in.Varint();
  newest_ = DecodeVersion(in);
  first_ = in.Bytes();
  if (const std::string_view position = in.Bytes(); !position.empty()) first_value_ = position;
  return in.done();
}

std::string ConflictLog::EncodeTotals() const {
  std::string totals;
  Encoder out(totals);
  for (const std::uint64_t count : {kept_, bytes_, dropped_}) out.Varint(count);
  EncodeVersion(newest_, out);
  out.Bytes(first_);
  out.Bytes(first_value_.value_or(""));
  return totals;
}

absl::Status ConflictLog::CountRecord(const MapRow& row) {
  const absl::StatusOr<Conflict> record = DecodeConflict(row);
  if (!record.ok()) return record.status();
  if (record->value && !first_value_) first_value_ = row.key;
  ++kept_;
  bytes_ += row.key.size() + row.value.size();
  newest_ = record->loser.version;
  return absl::OkStatus();
}

// One batch, so that a crash leaves all records or none. Only a rebuilt state has records of its own.
absl::Status ConflictLog::Copy(MapPort& map, const MapSpace& from, const MapSpace& to,
                               const KvLimits& limits) {
  std::map<std::string, std::string> rows;
  if (absl::Status read = AddConflictRows(map, from, limits, rows); !read.ok() || rows.empty())
    return read;
  if (absl::Status read = AddConflictRows(map, to, limits, rows); !read.ok()) return read;
  SOMETIMES(true, "era.conflicts_outlived_snapshot");
  ConflictLog former(map, from, limits);
  const auto totals = rows.extract("");
  const bool has_totals = !totals.empty() && former.DecodeTotals(totals.mapped());
  ConflictLog log(map, to, limits);
  log.dropped_ = former.dropped_;
  std::vector<MapChange> changes;
  for (auto& [position, record] : rows) {
    MapRow row{position, std::move(record)};
    if (log.CountRecord(row).ok())
      changes.push_back({Table::kLost, std::move(row.key), std::move(row.value)});
  }
  if (has_totals) changes.push_back({Table::kLost, {}, log.EncodeTotals()});
  return map.Write(to, changes);
}

absl::StatusOr<std::uint64_t> ConflictLog::Add(const FoundConflicts& found,
                                               std::uint64_t values_since_ms,
                                               std::vector<MapChange>& changes) {
  stores_totals_ = stores_totals_ || found.has_seen;
  std::map<std::string, std::string> added;
  std::uint64_t known = 0;
  for (const Conflict& record : found.records) {
    if (!stores_totals_ && !record.value) continue;
    std::string position = record.Position();
    absl::StatusOr<std::optional<std::string>> stored = std::optional<std::string>();
    if (record.loser.version <= newest_) stored = map_->Get(space_, Table::kLost, position);
    if (!stored.ok()) return stored.status();
    if (stored->has_value() || added.contains(position)) {
      ++known;
      continue;
    }
    const auto row = added.emplace(std::move(position), EncodeConflict(record)).first;
    ++kept_;
    bytes_ += row->first.size() + row->second.size();
  }
  for (const Conflict& record : found.records) newest_ = std::max(newest_, record.loser.version);
  if (absl::Status dropped = DropOldest(changes); !dropped.ok()) return dropped;
  if (absl::Status removed = RemoveValues(values_since_ms, changes); !removed.ok()) return removed;
  for (auto& [position, row] : added) {
    if (IsOverLimit()) {
      CountDropped(position.size() + row.size());
      continue;
    }
    if (position < first_) first_ = position;
    if (found.keeps_values && (!first_value_ || position < *first_value_)) first_value_ = position;
    changes.push_back({Table::kLost, position, std::move(row)});
  }
  if (stores_totals_) changes.push_back({Table::kLost, {}, EncodeTotals()});
  return known;
}

void ConflictLog::CountDropped(std::uint64_t bytes) {
  kept_ -= std::min<std::uint64_t>(kept_, 1);
  bytes_ -= std::min(bytes_, bytes);
  ++dropped_;
}

absl::Status ConflictLog::DropOldest(std::vector<MapChange>& changes) {
  if (!IsOverLimit()) return absl::OkStatus();
  const auto drop = [&](MapRow& row) -> absl::StatusOr<ScanStep> {
    CountDropped(row.key.size() + row.value.size());
    first_ = row.key + '\0';
    changes.push_back({Table::kLost, std::move(row.key), std::nullopt});
    return IsOverLimit() ? ScanStep::kGoOn : ScanStep::kStop;
  };
  MapLimit page = kFewRecords;
  if (kept_ > max_records_) page.rows = kept_ - max_records_;
  const std::string from = first_;
  return ScanRows(*map_, space_, {Table::kLost, from, std::nullopt, page}, drop);
}

// It visits more records than the batch adds, so it keeps up.
absl::Status ConflictLog::RemoveValues(std::uint64_t before_ms, std::vector<MapChange>& changes) {
  if (!first_value_) return absl::OkStatus();
  const std::string from = std::max(first_, *first_value_);
  first_value_.reset();
  std::size_t left = 64 + 2 * changes.size();
  const auto remove = [&](MapRow& row) -> absl::StatusOr<ScanStep> {
    absl::StatusOr<Conflict> record = DecodeConflict(row);
    if (!record.ok()) return record.status();
    if (left-- == 0 || MillisOf(Stamp(record->loser.version.ord)) >= before_ms) {
      first_value_ = std::move(row.key);
      return ScanStep::kStop;
    }
    if (!record->value || IsCollection(*record->value)) return ScanStep::kGoOn;
    record->value.reset();
    std::optional<std::string> rest;
    if (stores_totals_ && record->winner.version != Version{}) {
      rest = EncodeConflict(*record);
      bytes_ -= std::min<std::uint64_t>(bytes_, row.value.size() - rest->size());
    } else {
      CountDropped(row.key.size() + row.value.size());
    }
    changes.push_back({Table::kLost, std::move(row.key), std::move(rest)});
    return ScanStep::kGoOn;
  };
  return ScanRows(*map_, space_, {Table::kLost, from, std::nullopt, kFewRecords}, remove);
}

absl::Status ConflictLog::Read(const ConflictQuery& query, const KvLimits& limits,
                               ConflictReport& page) const {
  page.records.clear();
  std::size_t bytes = 0;
  const auto take = [&](const MapRow& row) -> absl::StatusOr<ScanStep> {
    absl::StatusOr<Conflict> record = DecodeConflict(row);
    if (!record.ok()) return record.status();
    if (query.is_latest) {
      record->value.reset();
    } else if (page.records.size() == limits.conflict_page_records ||
               bytes >= limits.conflict_page_bytes) {
      page.next = row.key;
      return ScanStep::kStop;
    }
    bytes += row.key.size() + row.value.size();
    page.records.push_back(*std::move(record));
    return ScanStep::kGoOn;
  };
  const MapLimit limit{.rows = limits.conflict_page_records + 1,
                       .bytes = limits.conflict_page_bytes};
  return ScanRows(*map_, space_, {Table::kLost, std::max(first_, query.from), std::nullopt, limit},
                  take);
}

// The store scans only forwards, so the last page is sought in ever longer periods before the newest record.
absl::StatusOr<ConflictReport> ConflictLog::List(const ConflictQuery& query,
                                                 const KvLimits& limits) const {
  constexpr std::uint64_t kMaxPeriodMs = std::uint64_t{1} << 30;
  ConflictReport page;
  page.members.push_back({.node = {}, .kept = kept_, .dropped = dropped_});
  const bool seeks = query.is_latest && kept_ > limits.conflict_page_records;
  for (std::uint64_t ms = 1; seeks && ms <= kMaxPeriodMs; ms *= 8) {
    const Version start{newest_.era, newest_.ord - std::min(newest_.ord, ms << kCounterBits), 0};
    if (absl::Status read = Read({TombstoneKey(start, {}), true}, limits, page); !read.ok())
      return read;
    if (page.records.size() >= limits.conflict_page_records) break;
  }
  if (page.records.size() < limits.conflict_page_records) {
    if (absl::Status read = Read(query, limits, page); !read.ok()) return read;
  }
  page.Truncate(query, limits);
  return page;
}

}  // namespace quorate
