#include "engine/history/table.h"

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

std::string ChangeKey(std::int64_t revision, std::uint32_t position) {
  std::string out = NumberedKey('c', static_cast<std::uint64_t>(revision));
  Encoder(out).BigU32(position);
  return out;
}

std::string Encode(const ChangeRow& change) {
  std::string bytes;
  bytes.reserve(change.key.size() + 16);
  Encoder out(bytes);
  out.U8(change.is_delete ? 1 : 0);
  out.U64(change.previous_digest);
  out.Varint(change.previous_value_bytes);
  out.Raw(change.key);
  return bytes;
}

bool Decode(std::string_view key, std::string_view value, ChangeRow& change) {
  Decoder in(value);
  change.revision = static_cast<std::int64_t>(NumberIn(key));
  const std::uint8_t kind = in.U8();
  change.is_delete = kind == 1;
  change.previous_digest = in.U64();
  change.previous_value_bytes = in.Varint();
  change.key = in.Rest();
  return in.ok() && kind <= 1 && key.size() == kNumberedKeyBytes + 4;
}

// A zero byte of the key is followed by 1, and the key ends with two zero bytes.
std::string PastKey(std::string_view key, std::int64_t revision) {
  std::string out = "p";
  out.reserve(key.size() + 12);
  for (const char byte : key) {
    out.push_back(byte);
    if (byte == '\0') out.push_back('\1');
  }
  out.append(2, '\0');
  Encoder(out).BigU64(static_cast<std::uint64_t>(revision));
  return out;
}

bool DecodePastKey(std::string_view bytes, std::string& key, std::int64_t& revision) {
  key.clear();
  for (std::size_t i = 1; i + 1 < bytes.size(); ++i) {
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

bool IsHistoryRow(std::string_view key, std::string_view value) {
  ChangeRow change;
  Lease lease;
  RowView row;
  std::string past;
  if (key.starts_with('c')) return Decode(key, value, change);
  if (key.starts_with('p'))
    return DecodePastKey(key, past, change.revision) && (value.empty() || DecodeRow(value, row));
  if (key.starts_with('k')) return key.size() >= kNumberedKeyBytes && value.size() == 8;
  if (key.size() != kNumberedKeyBytes) return false;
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
  if (const auto staged = staged_.find(key); staged != staged_.end()) return staged->second;
  absl::StatusOr<std::optional<std::string>> stored = map_.Get(space_, Table::kHistory, key);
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
  state.digest += DigestOfMapRow(Table::kHistory, key, value);
  staged_.insert_or_assign(std::move(key), std::move(value));
}

void StagedTable::Remove(std::string key, std::uint64_t digest, State& state) {
  state.digest -= digest;
  staged_.insert_or_assign(std::move(key), std::nullopt);
}

void StagedTable::Set(std::string key, std::optional<std::string> value, State& state) {
  if (const std::optional<std::string> before = Get(key))
    Remove(key, DigestOfMapRow(Table::kHistory, key, *before), state);
  if (value) Insert(std::move(key), *std::move(value), state);
}

void StagedTable::Flush(std::vector<MapChange>& changes) {
  for (auto& [key, value] : staged_) changes.push_back({Table::kHistory, key, std::move(value)});
  staged_.clear();
}

bool StagedTable::Expect(bool holds) const {
  if (!holds) Fail(absl::DataLossError("the stored history is corrupt"));
  return holds;
}

std::optional<PendingRow> StagedTable::FirstPending(std::string_view from) const {
  const auto first = staged_.lower_bound(from);
  if (first == staged_.end()) return std::nullopt;
  return PendingRow{first->first, first->second};
}

}  // namespace quorate::history
