// engine/history/table.h — the rows of a history, and the changes to them within one batch of entries.
//
// Model: a key's first byte says what it is, and so which table holds it. Numbers in keys are big-endian.
//   Table::kChanges, which the store keeps in files that it drops whole
//     'e' revision, position  → `ChangeRow`     the changes in order, each with the row that it replaced
//     'v' revision, position  → a stored row    that row, if it is large
//   Table::kChangeIndex
//     'i' span, key, revision → position        a span is named by its first revision
//   Table::kHistory
//     'r' end                 → `Span`          a closed span; `end` is the first revision of the next
//     'l' lease               → `Lease`
//     'k' lease, key          → size            the keys attached to a lease
//     's' serial              → lease           grants and renewals in order, for the nodes' timers
//   and, for the changes that are stored *singly* because they are older than the spans,
//     'c' revision, position  → `ChangeRow`
//     'p' key, revision       → a stored row    what that revision replaced; empty: the key was absent
//   A key's value at revision R is what its first change above R replaced, or else its current row. So each value is stored once.
// Stored: do not change the layouts. Errors: the first one is kept in `status`, and reads then find nothing.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/status/statusor.h"
#include "engine/history/request.h"
#include "engine/options.h"
#include "engine/rows/history_state.h"
#include "engine/rows/meta.h"
#include "engine/rows/row.h"
#include "engine/rows/scan.h"

namespace quorate::history {

// A state machine's content as of its last write.
struct StoredState {
  const MapPort& map;
  const MapSpace& space;
  const KvMeta& meta;
  const KvLimits& limits;
};

// Where a change keeps the row that it replaced: in a 'p' row, in its own, or in a 'v' row.
enum class PreviousPlace : std::uint8_t { kPastRow, kInline, kLargeRow };

struct ChangeRow {
  std::int64_t revision = 0;  // these two are from its key
  std::uint32_t position = 0;
  std::string_view key;
  bool is_delete = false;
  std::uint64_t previous_value_bytes = 0;
  PreviousPlace previous_place = PreviousPlace::kPastRow;
  std::string_view previous = {};  // of kInline; empty: the key was absent
  std::uint64_t previous_digest =
      0;  // of the other places' row, so that trimming need not read that

  std::uint64_t counted_bytes() const {
    return key.size() + previous_value_bytes + kBytesPerChange;
  }
};
inline constexpr char kSpanChange = 'e';
std::string ChangeKey(std::int64_t revision, std::uint32_t position);
std::string SpanChangeKey(std::int64_t revision, std::uint32_t position);
std::string LargeRowKey(std::int64_t revision, std::uint32_t position);
// In the layout that `previous_place` belongs to.
std::string Encode(const ChangeRow& change);
bool Decode(std::string_view key, std::string_view value, ChangeRow& change);

// The keys of 'p' rows and of a span's index differ only in their prefix. They sort by key, then by revision.
inline constexpr std::string_view kPastPrefix = "p";
std::string IndexPrefix(std::int64_t span);
std::string PastKey(std::string_view prefix, std::string_view key, std::int64_t revision);
// Greater than all of them.
std::string PastEnd(std::string_view prefix);
// `bytes`: what follows the prefix.
bool DecodePastKey(std::string_view bytes, std::string& key, std::int64_t& revision);
std::string EncodePosition(std::uint32_t position);
bool DecodePosition(std::string_view bytes, std::uint32_t& position);

std::string SpanKey(std::int64_t end);
inline constexpr std::string_view kSpansEnd = "s";
std::string Encode(const Span& span);
bool Decode(std::string_view bytes, Span& span);

struct Lease {
  std::uint64_t ttl_ms = 0;
  std::uint64_t serial = 0;      // of its last grant or renewal
  std::uint64_t renewed_ms = 0;  // the cluster time of that; it is only reported
  std::uint64_t elapsed_ms = 0;  // at least this much time has passed since
  std::uint64_t keys = 0;
  std::uint64_t bytes = 0;  // of these keys and their values
};
std::string Encode(const Lease& lease);
bool Decode(std::string_view bytes, Lease& lease);

std::string NumberedKey(char kind, std::uint64_t number);
inline std::string LeaseKey(std::int64_t lease) {
  return NumberedKey('l', static_cast<std::uint64_t>(lease));
}
inline std::string AttachmentKey(std::int64_t lease, std::string_view key) {
  return NumberedKey('k', static_cast<std::uint64_t>(lease)).append(key);
}
inline constexpr std::size_t kNumberedKeyBytes = 9;
// The number in such a key, or in the value of an 's' row.
std::uint64_t NumberIn(std::string_view key);

Table TableOf(std::string_view key);
inline std::uint64_t DigestOfRow(std::string_view key, std::string_view value) {
  return DigestOfMapRow(TableOf(key), key, value);
}
bool IsHistoryRow(Table table, std::string_view key, std::string_view value);

// The revisions of a present row.
RowRevisions RevisionsOf(const RowView& row, const State& state);
KeyValue KeyValueOf(std::string_view key, const RowView& row, const State& state);

class StagedTable {
 public:
  StagedTable(const MapPort& map, const MapSpace& space, const KvLimits& limits)
      : map_(map), space_(space), limits_(limits) {}
  explicit StagedTable(const StoredState& stored)
      : StagedTable(stored.map, stored.space, stored.limits) {}

  const KvLimits& limits() const { return limits_; }

  std::optional<std::string> Get(std::string_view key) const;
  std::optional<Lease> FindLease(std::int64_t lease) const;

  // These keep `state.digest`. Requires: the key is absent.
  void Insert(std::string key, std::string value, State& state);
  // Requires: the row is present, and has this digest.
  void Remove(std::string key, std::uint64_t digest, State& state);
  // Whether the key is present or not. nullopt removes it.
  void Set(std::string key, std::optional<std::string> value, State& state);
  // Removes all rows of the key's kind that sort before it. The caller keeps the digest.
  void RemoveBefore(std::string end);
  void Flush(std::vector<MapChange>& changes);

  const absl::Status& status() const { return status_; }
  void Fail(const absl::Status& status) const { status_.Update(status); }
  // Returns `holds`. If that is false, the stored state is corrupt.
  bool Expect(bool holds) const;

  // For MergedCursor. Requires: the range holds rows of one kind.
  absl::StatusOr<MapPage> ScanStored(std::string_view from, std::optional<std::string_view> to,
                                     MapLimit limit) const;
  std::optional<PendingRow> FirstPending(std::string_view from) const;

 private:
  // The key itself, or the first after it that `RemoveBefore` has left.
  std::string_view SkipRemoved(std::string_view key) const;
  void Sort() const;

  const MapPort& map_;
  const MapSpace& space_;
  const KvLimits& limits_;
  mutable absl::btree_map<std::string, std::optional<std::string>, std::less<>> staged_;
  // New rows of spans. Most batches do not read them, so they join `staged_` only before a read.
  mutable std::vector<MapChange> unsorted_;
  std::vector<std::string> removed_before_;  // at most one key of each kind
  mutable absl::Status status_;
};

}  // namespace quorate::history
