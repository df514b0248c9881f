// engine/history/changes.h — the changes that watches deliver: from the stored history, or from a feed in memory.
//
// Model: changes are ordered by *position*. In a history that is the revision. A namespace without one, or in an eventual
//   era, has a `Feed` on each node where it is watched, whose positions mean nothing on other nodes. The changes of one
//   write share a position, and a page never splits them.
//   An eventual era removes expired rows much later than it hides them, so there the feed reports expiries by the date.
#pragma once
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "engine/history/change.h"
#include "engine/history/table.h"

namespace quorate::history {

enum class Interest : std::uint8_t { kNone, kRow, kRowAndPrevious };

struct ChangeQuery {
  std::int64_t from = 0;
  std::int64_t to = 0;  // included
  // The page ends after the position with which it has looked at this many changes, or holds this many bytes.
  MapLimit limit;
  absl::FunctionRef<Interest(std::string_view key)> interest;
};

struct ChangePage {
  std::vector<SharedChange> changes = {};
  std::int64_t next = 0;  // it covers all positions before this one
};

// Within `RowLoader::TryWithoutDisk`, the page ends where it would need the disk, even at `from`.
// Requires: a strong era with a history, and intact_from() <= from <= to <= the revision.
absl::StatusOr<ChangePage> ReadChanges(const StoredState& stored, const ChangeQuery& query);

struct RowPage {
  std::vector<SharedChange> rows = {};
  std::optional<std::string> next = {};
};
// The current rows, in any mode, without those that have expired by `date_ms`.
absl::StatusOr<RowPage> ReadRows(const StoredState& stored, const KeyRange& keys,
                                 std::uint64_t date_ms, MapLimit limit);

class Feed {
 public:
  void Append(std::vector<Change> changes);
  // Keys that have expired by then count as reported. 0: keys are reported when they are removed.
  void SkipExpiries(std::uint64_t date_ms);
  // Appends deletes for the next keys that have expired by `date_ms`. Returns whether there were any.
  absl::StatusOr<bool> AppendExpiries(const StoredState& stored, std::uint64_t date_ms,
                                      MapLimit limit);
  // Whether watches take a row with this expiry time for absent.
  bool HasExpired(std::string_view key, std::uint64_t expiry_ms) const;
  // Takes back the positions after `head`. Requires: none of them has been read.
  void TruncateTo(std::int64_t head);
  // Drops the oldest positions.
  void ShrinkTo(std::size_t max_bytes);
  // Requires: oldest() <= from <= to <= head().
  ChangePage Read(const ChangeQuery& query) const;

  std::int64_t oldest() const { return changes_.empty() ? head_ + 1 : changes_.front()->position; }
  std::int64_t head() const { return head_; }
  std::size_t bytes() const { return bytes_; }

 private:
  std::deque<SharedChange> changes_;
  std::string next_expiry_;  // a key of Table::kExpiry; those before it have been reported
  std::int64_t head_ = 0;
  std::size_t bytes_ = 0;
};

}  // namespace quorate::history
