// engine/rows/row.h — what stands in the map for one row, and how state is digested.
//
// Model: a stored row is {version, expiry, flags, value} under its key. `RowView` points into stored bytes.
//   A *tombstone* is a row without a value: a delete of an eventual era, kept until no older write of its key can
//   arrive. To whoever reads it is no row. A write of an eventual era names the version that it replaced.
//   A row with an expiry is over from that millisecond on: to whoever reads it is no row either, until it goes.
//   The digest of a state is the sum, mod 2^64, of the digests of its map rows: it can be kept up row by
//   row, and does not depend on the order in which rows came about.
// Stored: do not change the layout.
// Errors: `false` for bytes that `EncodeRow` would not have written.
#pragma once
#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

#include "engine/base/bytes.h"
#include "engine/map_port.h"
#include "engine/rows/row_version.h"

namespace quorate {

// Flags of a stored row. Stored: do not renumber.
inline constexpr std::uint32_t kRowTombstone = 1;  // no value follows
inline constexpr std::uint32_t kRowReplaces =
    2;  // the version that it replaced stands before the value
inline constexpr std::uint32_t kRowRevisions = 4;  // `RowRevisions` stand before the value
inline constexpr std::uint32_t kRowRefreshed =
    8;  // so does the version of the refresh that set its expiry time
inline constexpr std::uint32_t kRowSeen = 16;  // it lists the writes that it has seen
inline constexpr std::uint32_t kRowStub = 32;  // with kRowTombstone: an expired value, not a delete
inline constexpr std::uint32_t kRowLate = 64;  // it keeps the rank of a late write
inline constexpr std::uint32_t kRowFlags =
    kRowTombstone | kRowReplaces | kRowRevisions | kRowRefreshed | kRowSeen | kRowStub | kRowLate;

// Of a row that was written while its namespace kept a history (history/state.h).
struct RowRevisions {
  std::int64_t created = 0;
  std::int64_t modified = 0;
  std::int64_t writes = 0;  // since it was created
  std::int64_t lease = 0;
};

struct RowView {
  Version version;
  std::uint64_t expiry_ms = 0;
  std::uint32_t flags = 0;
  std::string_view value;
  Version replaced = {};            // kRowReplaces; else {}
  RowRevisions revisions = {};      // kRowRevisions; else {}
  Version refreshed = {};           // kRowRefreshed; else {}
  std::string_view seen = {};       // kRowSeen (eventual/seen.h); else empty
  std::string_view late_rank = {};  // kRowLate (late/table.h); else empty

  Version changed_by() const { return std::max(version, refreshed); }
  bool tombstone() const { return (flags & kRowTombstone) != 0; }
  bool is_stub() const { return (flags & kRowStub) != 0; }
};
// The tombstone that keeps an expired row's rank and what it has seen.
RowView StubOf(RowView row);
std::string EncodeRow(const RowView& row);
bool DecodeRow(std::string_view bytes, RowView& row);

// What one row of the map adds to the digest of its state.
inline std::uint64_t DigestOfMapRow(Table table, std::string_view key, std::string_view value) {
  const Digest of_key = DigestOf(key, static_cast<std::uint64_t>(table));
  return DigestOf(value, of_key.value).value;
}

// What it takes to replace a stored row: all but the bytes of its value. Never stored or sent.
struct RowSummary {
  RowView row;  // with an empty value
  std::size_t value_bytes = 0;
  std::uint64_t digest = 0;  // `DigestOfMapRow`
};
// false: `stored` is no row.
bool AppendRowSummary(std::string_view key, std::string_view stored, std::string& summary);
bool DecodeRowSummary(std::string_view bytes, RowSummary& summary);

// The key in Table::kTombstone of a row that is a tombstone, by its `changed_by()`. Its value is empty; it sorts as the versions do.
std::string TombstoneKey(const Version& version, std::string_view key);
bool DecodeTombstoneKey(std::string_view bytes, Version& version, std::string_view& key);

// The key in Table::kExpiry of a row that has an expiry. Its value is empty; it sorts by expiry, then by key.
std::string ExpiryKey(std::uint64_t expiry_ms, std::string_view key);
bool DecodeExpiryKey(std::string_view bytes, std::uint64_t& expiry_ms, std::string_view& key);

// A number as a key that sorts as the number does, in as few bytes as it needs: length, then big-endian.
void AppendOrdered(std::uint64_t number, std::string& out);
std::uint64_t TakeOrdered(Decoder& decoder);  // fails the decoder if it is not the shortest form

}  // namespace quorate
