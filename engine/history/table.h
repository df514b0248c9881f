// engine/history/table.h — the rows of Table::kHistory, and the changes to them within one batch of entries.
//
// Model: a key's first byte says what it is. Numbers in keys are big-endian.
//     'c' revision, position → `ChangeRow`      the changes in order, for watches and for trimming
//     'p' key, revision      → a stored row     what that revision replaced; empty: the key was absent
//     'l' lease              → `Lease`
//     'k' lease, key         → size             the keys attached to a lease
//     's' serial             → lease            grants and renewals in order, for the nodes' timers
//   A key's value at revision R is its first 'p' row above R, or else its current row. So each value is stored once.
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
};

struct ChangeRow {
  std::int64_t revision = 0;  // from its key
  std::string_view key;
  bool is_delete = false;
  // Of its 'p' row, so that trimming need not read that.
  std::uint64_t previous_digest = 0;
  std::uint64_t previous_value_bytes = 0;

  std::uint64_t counted_bytes() const {
    return key.size() + previous_value_bytes + kBytesPerChange;
  }
};
std::string ChangeKey(std::int64_t revision, std::uint32_t position);
inline constexpr std::string_view kChangesEnd = "d";
std::string Encode(const ChangeRow& change);
bool Decode(std::string_view key, std::string_view value, ChangeRow& change);

// These sort by key, then by revision.
std::string PastKey(std::string_view key, std::int64_t revision);
inline constexpr std::string_view kPastEnd = "q";
bool DecodePastKey(std::string_view bytes, std::string& key, std::int64_t& revision);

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

// `kind` is 'l', 'k' or 's'.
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

bool IsHistoryRow(std::string_view key, std::string_view value);

// The revisions of a present row.
RowRevisions RevisionsOf(const RowView& row, const State& state);
KeyValue KeyValueOf(std::string_view key, const RowView& row, const State& state);

class StagedTable {
 public:
  StagedTable(const MapPort& map, const MapSpace& space) : map_(map), space_(space) {}

  std::optional<std::string> Get(std::string_view key) const;
  std::optional<Lease> FindLease(std::int64_t lease) const;

  // These keep `state.digest`. Requires: the key is absent.
  void Insert(std::string key, std::string value, State& state);
  // Requires: the row is present, and has this digest.
  void Remove(std::string key, std::uint64_t digest, State& state);
  // Whether the key is present or not. nullopt removes it.
  void Set(std::string key, std::optional<std::string> value, State& state);
  void Flush(std::vector<MapChange>& changes);

  const absl::Status& status() const { return status_; }
  void Fail(const absl::Status& status) const { status_.Update(status); }
  // Returns `holds`. If that is false, the stored state is corrupt.
  bool Expect(bool holds) const;

  // For MergedCursor.
  absl::StatusOr<MapPage> ScanStored(std::string_view from, std::optional<std::string_view> to,
                                     MapLimit limit) const {
    return map_.Scan(space_, Table::kHistory, from, to, limit);
  }
  std::optional<PendingRow> FirstPending(std::string_view from) const;

 private:
  const MapPort& map_;
  const MapSpace& space_;
  absl::btree_map<std::string, std::optional<std::string>, std::less<>> staged_;
  mutable absl::Status status_;
};

}  // namespace quorate::history
