#include "engine/history/table.h"

#include <algorithm>
#include <utility>

namespace quorate::history {

std::string NumberedKey(char kind, std::uint64_t number) {
  std::string out(1, kind);
  Encoder(out).BigU64(number);
  return out;
}

std::uint64_t NumberIn(std::string_view key) {
  Decoder in(key);
  in.U8();
  return in.BigU64();
}

namespace {

// The flags of an 'e' row.
constexpr std::uint8_t kChangeDeletes = 1;
constexpr std::uint8_t kChangeHasLargeRow = 2;
constexpr std::size_t kPositionKeyBytes = kNumberedKeyBytes + 4;

std::string PositionKey(char kind, std::int64_t revision, std::uint32_t position) {
  std::string out = NumberedKey(kind, static_cast<std::uint64_t>(revision));
  Encoder(out).BigU32(position);
  return out;
}

}  // namespace

std::string ChangeKey(std::int64_t revision, std::uint32_t position) {
  return PositionKey('c', revision, position);
}

std::string SpanChangeKey(std::int64_t revision, std::uint32_t position) {
  return PositionKey(kSpanChange, revision, position);
}

std::string LargeRowKey(std::int64_t revision, std::uint32_t position) {
  return PositionKey('v', revision, position);
}

std::string Encode(const ChangeRow& change) {
  const bool has_large_row = change.previous_place == PreviousPlace::kLargeRow;
  std::string bytes;
  bytes.reserve(change.key.size() + change.previous.size() + 16);
  Encoder out(bytes);
  out.U8(static_cast<std::uint8_t>((change.is_delete ? kChangeDeletes : 0) |
                                   (has_large_row ? kChangeHasLargeRow : 0)));
  if (change.previous_place != PreviousPlace::kInline) out.U64(change.previous_digest);
  out.Varint(change.previous_value_bytes);
  if (change.previous_place == PreviousPlace::kInline) out.Bytes(change.previous);
  out.Raw(change.key);
  return bytes;
}

bool Decode(std::string_view key, std::string_view value, ChangeRow& change) {
  Decoder name(key);
  const bool is_in_span = name.U8() == static_cast<std::uint8_t>(kSpanChange);
  change.revision = static_cast<std::int64_t>(name.BigU64());
  change.position = name.BigU32();
  Decoder in(value);
  const std::uint8_t flags = in.U8();
  const bool is_inline = is_in_span && (flags & kChangeHasLargeRow) == 0;
  change.is_delete = (flags & kChangeDeletes) != 0;
  change.previous_place = is_in_span ? PreviousPlace::kLargeRow : PreviousPlace::kPastRow;
  if (is_inline) change.previous_place = PreviousPlace::kInline;
  change.previous_digest = is_inline ? 0 : in.U64();
  change.previous_value_bytes = in.Varint();
  change.previous = is_inline ? in.Bytes() : std::string_view();
  change.key = in.Rest();
  return name.done() && in.ok() &&
         flags <= (is_in_span ? kChangeDeletes | kChangeHasLargeRow : kChangeDeletes);
}

std::string IndexPrefix(std::int64_t span) {
  return NumberedKey('i', static_cast<std::uint64_t>(span));
}

// A zero byte of the key is followed by 1, and the key ends with two zero bytes.
std::string PastKey(std::string_view prefix, std::string_view key, std::int64_t revision) {
  std::string out;
  out.reserve(prefix.size() + key.size() + 11);
  out.append(prefix);
  for (std::size_t zero = key.find('\0'); zero != std::string_view::npos; zero = key.find('\0')) {
    out.append(key.substr(0, zero + 1)).push_back('\1');
    key.remove_prefix(zero + 1);
  }
  out.append(key).append(2, '\0');
  Encoder(out).BigU64(static_cast<std::uint64_t>(revision));
  return out;
}

std::string PastEnd(std::string_view prefix) {
  return prefix == kPastPrefix ? "q" : NumberedKey('i', NumberIn(prefix) + 1);
}

bool DecodePastKey(std::string_view bytes, std::string& key, std::int64_t& revision) {
  key.clear();
  for (std::size_t i = 0; i + 1 < bytes.size(); ++i) {
    if (bytes[i] == '\0' && bytes[i + 1] != '\1') {
      Decoder in(bytes.substr(i + 2));
      revision = static_cast<std::int64_t>(in.BigU64());
      return bytes[i + 1] == '\0' && in.done();
    }
    key.push_back(bytes[i]);
    if (bytes[i] == '\0') ++i;
  }
  return false;
}

std::string EncodePosition(std::uint32_t position) {
  std::string bytes;
  Encoder(bytes).Varint(position);
  return bytes;
}

bool DecodePosition(std::string_view bytes, std::uint32_t& position) {
  Decoder in(bytes);
  const std::uint64_t number = in.Varint();
  position = static_cast<std::uint32_t>(number);
  return in.done() && position == number;
}

std::string SpanKey(std::int64_t end) { return NumberedKey('r', static_cast<std::uint64_t>(end)); }

std::string Encode(const Span& span) {
  std::string bytes;
  Encoder out(bytes);
  Encode(span, out);
  return bytes;
}

bool Decode(std::string_view bytes, Span& span) {
  Decoder in(bytes);
  span = DecodeSpan(in);
  return in.done();
}

std::string Encode(const Lease& lease) {
  std::string bytes;
  Encoder out(bytes);
  for (const std::uint64_t number :
       {lease.ttl_ms, lease.serial, lease.renewed_ms, lease.elapsed_ms, lease.keys, lease.bytes})
    out.Varint(number);
  return bytes;
}

bool Decode(std::string_view bytes, Lease& lease) {
  Decoder in(bytes);
  lease = {in.Varint(), in.Varint(), in.Varint(), in.Varint(), in.Varint(), in.Varint()};
  return in.done();
}

Table TableOf(std::string_view key) {
  if (key.starts_with(kSpanChange) || key.starts_with('v')) return Table::kChanges;
  return key.starts_with('i') ? Table::kChangeIndex : Table::kHistory;
}

bool IsHistoryRow(Table table, std::string_view key, std::string_view value) {
  ChangeRow change;
  Lease lease;
  Span span;
  RowView row;
  std::string past;
  const auto is_row_or_none = [&row](std::string_view bytes) {
    return bytes.empty() || DecodeRow(bytes, row);
  };
  if (table != TableOf(key)) return false;
  if (key.starts_with('c') || key.starts_with(kSpanChange))
    return Decode(key, value, change) && is_row_or_none(change.previous);
  if (key.starts_with('v')) return key.size() == kPositionKeyBytes && DecodeRow(value, row);
  if (key.starts_with(kPastPrefix))
    return DecodePastKey(key.substr(1), past, change.revision) && is_row_or_none(value);
  if (key.starts_with('i')) {
    return key.size() > kNumberedKeyBytes && DecodePosition(value, change.position) &&
           DecodePastKey(key.substr(kNumberedKeyBytes), past, change.revision);
  }
  if (key.starts_with('k')) return key.size() >= kNumberedKeyBytes && value.size() == 8;
  if (key.size() != kNumberedKeyBytes) return false;
  if (key.starts_with('r')) return Decode(value, span);
  return key.starts_with('l') ? Decode(value, lease)
                              : key.starts_with('s') && value.size() == kNumberedKeyBytes;
}

RowRevisions RevisionsOf(const RowView& row, const State& state) {
  if ((row.flags & kRowRevisions) != 0) return row.revisions;
  return {.created = state.base, .modified = state.base, .writes = 1};
}

KeyValue KeyValueOf(std::string_view key, const RowView& row, const State& state) {
  const RowRevisions revisions = RevisionsOf(row, state);
  return {std::string(key), std::string(row.value), revisions.created, revisions.modified,
          revisions.writes, revisions.lease,        row.version,       row.expiry_ms};
}

std::optional<std::string> StagedTable::Get(std::string_view key) const {
  if (TableOf(key) != Table::kHistory) Sort();
  if (const auto staged = staged_.find(key); staged != staged_.end()) return staged->second;
  if (SkipRemoved(key) != key) return std::nullopt;
  absl::StatusOr<std::optional<std::string>> stored = map_.Get(space_, TableOf(key), key);
  Fail(stored.status());
  return stored.ok() ? *std::move(stored) : std::nullopt;
}

std::optional<Lease> StagedTable::FindLease(std::int64_t lease) const {
  const std::optional<std::string> stored = Get(LeaseKey(lease));
  Lease found;
  if (!stored || !Expect(Decode(*stored, found))) return std::nullopt;
  return found;
}

void StagedTable::Insert(std::string key, std::string value, State& state) {
  const Table table = TableOf(key);
  state.digest += DigestOfMapRow(table, key, value);
  if (table == Table::kHistory) {
    staged_.insert_or_assign(std::move(key), std::move(value));
  } else {
    unsorted_.push_back({table, std::move(key), std::move(value)});
  }
}

void StagedTable::Sort() const {
  for (MapChange& row : unsorted_) staged_.emplace(std::move(row.key), std::move(row.value));
  unsorted_.clear();
}

void StagedTable::Remove(std::string key, std::uint64_t digest, State& state) {
  state.digest -= digest;
  staged_.insert_or_assign(std::move(key), std::nullopt);
}

void StagedTable::Set(std::string key, std::optional<std::string> value, State& state) {
  if (const std::optional<std::string> before = Get(key))
    Remove(key, DigestOfRow(key, *before), state);
  if (value) Insert(std::move(key), *std::move(value), state);
}

void StagedTable::RemoveBefore(std::string end) {
  if (SkipRemoved(end) != end) return;
  Sort();
  staged_.erase(staged_.lower_bound(end.substr(0, 1)), staged_.lower_bound(end));
  std::erase_if(removed_before_, [&end](const std::string& key) { return key[0] == end[0]; });
  removed_before_.push_back(std::move(end));
}

std::string_view StagedTable::SkipRemoved(std::string_view key) const {
  for (const std::string_view end : removed_before_) {
    if (key.starts_with(end.front())) return std::max(key, end);
  }
  return key;
}

absl::StatusOr<MapPage> StagedTable::ScanStored(std::string_view from,
                                                std::optional<std::string_view> to,
                                                MapLimit limit) const {
  from = SkipRemoved(from);
  if (to && *to <= from) return MapPage();
  return map_.Scan(space_, TableOf(from), from, to, limit);
}

void StagedTable::Flush(std::vector<MapChange>& changes) {
  // It leaves room for the changed rows, which follow.
  changes.reserve(changes.size() + removed_before_.size() + staged_.size() + 2 * unsorted_.size());
  for (const std::string& end : removed_before_)
    changes.insert(changes.begin(), {TableOf(end), end.substr(0, 1), std::nullopt, end});
  for (auto& [key, value] : staged_) changes.push_back({TableOf(key), key, std::move(value)});
  // One table after the other is cheaper for the store.
  for (const Table table : {Table::kChanges, Table::kChangeIndex}) {
    for (MapChange& row : unsorted_) {
      if (row.table == table) changes.push_back(std::move(row));
    }
  }
  unsorted_.clear();
  removed_before_.clear();
  staged_.clear();
}

bool StagedTable::Expect(bool holds) const {
  if (!holds) Fail(absl::DataLossError("the stored history is corrupt"));
  return holds;
}

std::optional<PendingRow> StagedTable::FirstPending(std::string_view from) const {
  Sort();
  const auto first = staged_.lower_bound(from);
  if (first == staged_.end()) return std::nullopt;
  return PendingRow{first->first, first->second};
}

}  // namespace quorate::history
