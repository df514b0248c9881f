// engine/kv/transfer.cc — a state machine's content as chunks, and chunks as a state machine.
//
// Model: a chunk is {crc of what follows, rows, in the last one: 0 and the digest of the whole}. The digest of
//   the whole is the sum over *all* rows, the meta row among them, and travels in the position from chunk
//   to chunk, so reading a chunk needs no state but its position. Tables go in the order of `kOrder`.
//   The position also carries the sender's tally, which must match the meta row before the last chunk is returned.
// Wire format: do not change the layouts.
#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include "engine/kv/state_machine.h"
#include "engine/late/table.h"
#include "engine/rows/meta_rows.h"
#include "engine/rows/row.h"
#include "engine/rows/scan.h"

namespace quorate {
namespace {

// Meta last: until then the space cannot be opened.
constexpr std::array kOrder = {
    Table::kRow,         Table::kTombstone, Table::kExpiry,       Table::kHistory, Table::kChanges,
    Table::kChangeIndex, Table::kSession,   Table::kSessionReply, Table::kLate,    Table::kMeta};
constexpr std::uint8_t kFooter = 0;  // stands where a row's table would
constexpr std::size_t kCrcBytes = 4;
constexpr std::size_t kMostChunkBytes = std::size_t{1} << 30;

// What the sender has read so far. Digests are sums, modulo 2^64.
struct SentTally {
  std::uint64_t row_count = 0;
  std::uint64_t row_digest = 0;
  std::uint64_t session_digest = 0;
  std::uint64_t history_digest = 0;
  std::uint64_t late_digest = 0;
  std::uint64_t unindexed = 0;  // tombstones and expiry times, minus the index rows that list them

  void Add(Table table, const MapRow& row, std::uint64_t digest) {
    if (table == Table::kSession || table == Table::kSessionReply) session_digest += digest;
    if (IsHistoryTable(table)) history_digest += digest;
    if (table == Table::kLate) late_digest += digest;
    if (table == Table::kTombstone || table == Table::kExpiry) --unindexed;
    RowView view;
    if (table != Table::kRow || !DecodeRow(row.value, view)) return;
    ++row_count;
    row_digest += digest;
    if (view.tombstone()) ++unindexed;
    if (view.expiry_ms != 0) ++unindexed;
  }

  absl::Status Verify(const MapReader& pinned) const {
    const absl::StatusOr<std::optional<std::string>> stored = pinned.Get(Table::kMeta, kMetaKey);
    if (!stored.ok()) return stored.status();
    KvMeta meta;
    if (stored->has_value() && !DecodeMeta(**stored, meta))
      return absl::DataLossError("the meta row is corrupt");
    if (row_count != meta.row_count) {
      return absl::DataLossError("read " + std::to_string(row_count) + " rows, expected " +
                                 std::to_string(meta.row_count));
    }
    if (row_digest != meta.row_digest)
      return absl::DataLossError("the rows do not match their digest");
    if (session_digest != meta.session_digest)
      return absl::DataLossError("the sessions do not match their digest");
    if (history_digest != meta.history.value_or(history::State{}).digest)
      return absl::DataLossError("the history does not match its digest");
    if (late_digest != meta.late.digest())
      return absl::DataLossError("the delete markers and the late list do not match their digest");
    if (unindexed != 0)
      return absl::DataLossError("the tombstone and expiry indexes do not match the rows");
    return absl::OkStatus();
  }
};

struct Position {
  SentTally tally;
  std::uint64_t sum = 0;  // of the digests of the rows before
  std::size_t at = 0;     // in kOrder
  std::string from;       // key of the next row
};

std::string EncodePosition(const Position& position) {
  std::string out;
  Encoder encoder(out);
  encoder.U64(position.tally.row_count);
  encoder.U64(position.tally.row_digest);
  encoder.U64(position.tally.session_digest);
  encoder.U64(position.tally.history_digest);
  encoder.U64(position.tally.late_digest);
  encoder.U64(position.tally.unindexed);
  encoder.U64(position.sum);
  encoder.U8(static_cast<std::uint8_t>(position.at));
  encoder.Raw(position.from);
  return out;
}

bool DecodePosition(std::string_view bytes, Position& position) {
  if (bytes.empty()) return true;
  Decoder decoder(bytes);
  position.tally.row_count = decoder.U64();
  position.tally.row_digest = decoder.U64();
  position.tally.session_digest = decoder.U64();
  position.tally.history_digest = decoder.U64();
  position.tally.late_digest = decoder.U64();
  position.tally.unindexed = decoder.U64();
  position.sum = decoder.U64();
  position.at = decoder.U8();
  position.from = decoder.Rest();
  return decoder.ok() && position.at < kOrder.size();
}

void PutCrc(std::string& chunk) {
  std::string crc;
  Encoder(crc).U32(Crc32c(std::string_view(chunk).substr(kCrcBytes)));
  chunk.replace(0, kCrcBytes, crc);
}

std::optional<std::size_t> PlaceOf(std::uint8_t table) {
  for (std::size_t at = 0; at < kOrder.size(); ++at) {
    if (static_cast<std::uint8_t>(kOrder[at]) == table) return at;
  }
  return std::nullopt;
}

bool IsRowOf(Table table, std::string_view key, std::string_view value) {
  KvMeta meta;
  RowView row;
  switch (table) {
    case Table::kMeta:
      return key == kEndsKey || (key == kMetaKey && DecodeMeta(value, meta));
    case Table::kRow:
      return DecodeRow(value, row);
    case Table::kTombstone: {
      std::string_view deleted;
      return value.empty() && DecodeTombstoneKey(key, row.version, deleted);
    }
    case Table::kExpiry: {
      std::string_view expiring;
      return value.empty() && DecodeExpiryKey(key, row.expiry_ms, expiring);
    }
    case Table::kHistory:
    case Table::kChanges:
    case Table::kChangeIndex:
      return history::IsHistoryRow(table, key, value);
    case Table::kLate:
      return IsLateRow(key, value);
    case Table::kLost:
      return false;  // each node keeps its own
    case Table::kSession:
    case Table::kSessionReply:
      return SessionTable::IsRow(table, key, value);
  }
  UNREACHABLE("a table's number was checked before");
}

struct Parsed {
  std::vector<MapChange> changes;
  std::optional<std::uint64_t> sum;  // of the whole; in the last chunk
};

// Everything is looked at before anything is written: bytes of a peer are nobody's word.
bool ParseChunk(std::string_view bytes, Parsed& parsed) {
  Decoder decoder(bytes);
  const std::uint32_t crc = decoder.U32();
  if (!decoder.ok() || crc != Crc32c(bytes.substr(kCrcBytes))) return false;
  std::size_t last_place = 0;
  std::string_view last_key;
  bool first = true;
  while (decoder.ok() && decoder.left() > 0) {
    const std::uint8_t tag = decoder.U8();
    if (tag == kFooter) {
      parsed.sum = decoder.U64();
      return decoder.done();
    }
    const std::optional<std::size_t> place = PlaceOf(tag);
    const std::string_view key = decoder.Bytes();
    const std::string_view value = decoder.Bytes();
    if (!decoder.ok() || !place.has_value()) return false;
    const Table table = kOrder[*place];
    const bool in_order = first || std::pair(last_place, last_key) < std::pair(*place, key);
    if (!in_order || !IsRowOf(table, key, value)) return false;
    SOMETIMES(table == Table::kChanges, "history.spans_in_snapshot");
    parsed.changes.push_back({table, std::string(key), std::string(value)});
    last_place = *place;
    last_key = key;
    first = false;
  }
  return decoder.done();
}

}  // namespace

absl::StatusOr<bool> StateCheck::GoOn(const MapPort& map, std::size_t bytes) {
  std::size_t read = 0;
  while (at_ < kOrder.size()) {
    const Table table = kOrder[at_];
    bool stopped = false;
    const auto add = [&](const MapRow& row) -> absl::StatusOr<ScanStep> {
      if (read >= bytes) {
        from_ = row.key;
        stopped = true;
        return ScanStep::kStop;
      }
      read += row.key.size() + row.value.size();
      const std::uint64_t digest = DigestOfMapRow(table, row.key, row.value);
      sums_.all += digest;
      if (table == Table::kRow) {
        RowView stored;
        if (!DecodeRow(row.value, stored)) return absl::DataLossError("a stored row is none");
        sums_.rows += digest;
        ++sums_.row_count;
        if (!stored.tombstone()) sums_.size += SizeOfRow(row.key, stored.value);
      }
      if (table == Table::kSession || table == Table::kSessionReply) sums_.sessions += digest;
      if (IsHistoryTable(table)) sums_.history += digest;
      if (table == Table::kLate) sums_.late += digest;
      return ScanStep::kGoOn;
    };
    const std::string from = std::exchange(from_, {});
    absl::Status scanned = ScanRows(map, space_, {table, from, std::nullopt, kScanPage}, add);
    if (!scanned.ok()) return scanned;
    if (stopped) return false;
    ++at_;
  }
  if (absl::Status compared = Compare(map); !compared.ok()) return compared;
  return true;
}

absl::Status StateCheck::Compare(const MapPort& map) const {
  const absl::StatusOr<std::optional<std::string>> stored = map.Get(space_, Table::kMeta, kMetaKey);
  if (!stored.ok()) return stored.status();
  KvMeta meta;
  if (stored->has_value() && !DecodeMeta(**stored, meta)) {
    return absl::DataLossError("the transferred meta row is none");
  }
  if (meta.applied != entry_)
    return absl::DataLossError("the transferred state is as of another entry");
  if (sum_ && sums_.all != *sum_)
    return absl::DataLossError("the transferred state is not what was sent");
  if (sums_.rows != meta.row_digest || sums_.sessions != meta.session_digest ||
      sums_.history != meta.history.value_or(history::State{}).digest ||
      sums_.row_count != meta.row_count || sums_.size != meta.size ||
      sums_.late != meta.late.digest()) {
    return absl::DataLossError("the transferred state is not what its digest says");
  }
  return absl::OkStatus();
}

absl::StatusOr<StateMachine::Chunk> StateMachine::ReadChunk(const MapReader& pinned,
                                                            std::string_view from,
                                                            std::size_t max_bytes) {
  Position position;
  if (!DecodePosition(from, position))
    return absl::InvalidArgumentError("no position in a transfer");
  std::string bytes(kCrcBytes, '\0');
  Encoder encoder(bytes);
  const std::size_t full = kCrcBytes + std::clamp<std::size_t>(max_bytes, 1, kMostChunkBytes);
  // Delete markers are so small that a full chunk of them would hold the event loop.
  std::size_t late_rows_left = 2048;
  bool stopped = false;
  while (position.at < kOrder.size() && !stopped) {
    const Table table = kOrder[position.at];
    const auto scan_page = [&](const std::string& begin) {
      const std::size_t room = bytes.size() < full ? full - bytes.size() : 1;
      return pinned.Scan(table, begin, std::nullopt, {.rows = 256, .bytes = room});
    };
    const auto take = [&](const MapRow& row) -> absl::StatusOr<ScanStep> {
      if (bytes.size() >= full || late_rows_left == 0) {
        position.from = row.key;
        stopped = true;
        return ScanStep::kStop;
      }
      if (table == Table::kLate) --late_rows_left;
      encoder.U8(static_cast<std::uint8_t>(table));
      encoder.Bytes(row.key);
      encoder.Bytes(row.value);
      const std::uint64_t digest = DigestOfMapRow(table, row.key, row.value);
      position.sum += digest;
      position.tally.Add(table, row, digest);
      return ScanStep::kGoOn;
    };
    const std::string begin = std::exchange(position.from, {});
    if (absl::Status scanned = ScanPages(begin, scan_page, take); !scanned.ok()) return scanned;
    if (!stopped) ++position.at;
  }
  Chunk chunk;
  chunk.last = !stopped;
  if (stopped) {
    chunk.next = EncodePosition(position);
  } else {
    if (absl::Status whole = position.tally.Verify(pinned); !whole.ok()) return whole;
    encoder.U8(kFooter);
    encoder.U64(position.sum);
  }
  PutCrc(bytes);
  chunk.rows = Payload(std::move(bytes));
  return chunk;
}

absl::StatusOr<std::optional<StateCheck>> StateMachine::WriteChunk(MapPort& map, MapSpace space,
                                                                   EntryId entry,
                                                                   std::string_view rows,
                                                                   bool last) {
  Parsed parsed;
  if (!ParseChunk(rows, parsed) || parsed.sum.has_value() != last) {
    return absl::InvalidArgumentError("these bytes are no chunk of a state");
  }
  if (!parsed.changes.empty()) {
    if (absl::Status written = map.Write(space, parsed.changes); !written.ok()) return written;
  }
  if (!last) return std::nullopt;
  return StateCheck(space, entry, *parsed.sum);
}

absl::StatusOr<EntryId> StateMachine::AppliedOf(const MapReader& pinned) {
  const absl::StatusOr<std::optional<std::string>> stored = pinned.Get(Table::kMeta, kMetaKey);
  if (!stored.ok()) return stored.status();
  if (!stored->has_value()) return EntryId{};
  KvMeta meta;
  if (!DecodeMeta(**stored, meta)) return absl::DataLossError("the stored meta row is none");
  return meta.applied;
}

}  // namespace quorate
