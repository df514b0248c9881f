// engine/history/past_rows.h — finds what the first change of a key after a revision replaced.
//
// Model: each span has an index by key, and the 'p' rows of single changes serve as the oldest such index. A search goes
//   through those that hold later revisions, from the oldest to the newest. A key that rarely changes would be missing
//   from most of them. Each of its rows names the change that wrote it, so those are followed instead.
//   A deleted key has no row. Keys of one age tend to be deleted together, so the indexes that had the last ones come first.
// Errors: reported to the table.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "engine/history/merged_cursor.h"
#include "engine/history/table.h"

namespace quorate::history {

// Requires: the table's spans do not change while it is in use.
class PastRows {
 public:
  PastRows(const StagedTable& table, const Spans& spans) : table_(table), spans_(spans) {}

  // nullopt: the key has not changed since `revision`. Empty: it was absent. `current`: its stored row; empty if it is absent.
  std::optional<std::string> Find(std::string_view key, std::int64_t revision,
                                  std::string_view current) const;

 private:
  friend class PastCursor;

  // The prefixes of the indexes that may hold a later revision, the oldest first.
  std::vector<std::string> IndexesAfter(std::int64_t revision) const;
  // What the change that a row of an index names has replaced.
  std::string Resolve(std::string_view index_key, std::string_view index_value) const;
  std::optional<std::string> Search(const std::string& index, std::string_view key,
                                    std::int64_t revision) const;
  // nullopt: none of `recent_` has the key's first change after `revision`.
  std::optional<std::string> SearchRecent(std::string_view key, std::int64_t revision) const;
  // Goes back from change to change. nullopt: it has given up.
  std::optional<std::string> FollowChanges(std::string_view key, std::int64_t revision,
                                           std::int64_t last_change) const;

  const StagedTable& table_;
  const Spans spans_;
  mutable std::vector<std::int64_t> starts_;  // of all spans, once they are needed
  mutable std::vector<std::string> recent_;   // indexes that had deleted keys, the latest first
};

// Walks over the keys that the indexes list. Some of them have not changed since the revision.
class PastCursor {
 public:
  PastCursor(const PastRows& rows, std::int64_t revision) : rows_(rows), revision_(revision) {}

  // Both return whether there is a key. Requires: `keys` has an end.
  bool Start(const KeyRange& keys);
  bool Next();

  const std::string& key() const { return indexes_[first_].key; }
  bool is_changed() const { return indexes_[first_].is_changed; }
  // Empty: the key was absent. Requires: is_changed().
  std::string ReplacedRow() const;

 private:
  struct Source {
    std::string prefix;
    TableCursor rows;
    std::string key = {};
    bool has_key = false;
    bool is_changed = false;  // then `rows` is at that change
    bool has_row = false;     // of a later key, if this one is unchanged
  };

  void Settle(Source& index, bool has_row) const;
  bool FindFirst();

  const PastRows& rows_;
  const std::int64_t revision_;
  std::vector<Source> indexes_;  // the oldest first
  std::size_t first_ = 0;        // the one that answers for the current key
};

}  // namespace quorate::history
