// engine/history/key_counts.h — counts the keys in a range of one namespace without reading their values each time.
//
// Model: a cache in memory. The key space is cut into buckets, each with its number of keys at one revision, or unknown.
//   A count scans the unknown buckets in its range once, and cuts them into small ones. The history's change rows move the
//   buckets to later revisions, and move a sum back to an earlier one. That is slow for an old revision, so the next page of
//   such a list takes the count of the page before, less the keys between them.
// Limits: each call does a bounded amount of work. Above `max_bytes`, neighbouring buckets are merged. If that is not
//   enough, the next count starts without any.
// Errors: a status from the state store.
#pragma once
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <map>
#include "absl/container/btree_map.h"
#include "engine/history/table.h"

namespace quorate::history {

class KeyCounts {
 public:
  // Of one count, between its calls.
  struct Progress {
    std::optional<std::int64_t> sum = {};
    // The change rows that are still to be taken out of the sum.
    std::string undo_from = {};
    std::string undo_to = {};
    std::int64_t rows_skipped = 0;  // from an earlier count of the past
    bool has_begun = false;
  };

  explicit KeyCounts(std::size_t max_bytes) : max_bytes_(max_bytes) {}

  // nullopt: call it again. `work`: how many rows and bytes a call may scan.
  // Requires: a strong era with a history that is intact after `revision`; `keys` has an end and is not empty.
  absl::StatusOr<std::optional<std::int64_t>> Count(const StoredState& stored, const KeyRange& keys,
                                                    std::int64_t revision, MapLimit work,
                                                    Progress& progress);
  std::size_t bytes() const { return bytes_; }

 private:
  struct Call;
  struct PastCount {
    std::int64_t revision = 0;
    std::string from;
    std::string end;
    std::int64_t keys = 0;
  };
  using Buckets = absl::btree_map<std::string, std::optional<std::int64_t>, std::less<>>;

  void Reset(const StoredState& stored);
  // The nearest one whose range begins no later, and ends alike. nullptr: there is none.
  PastCount* FindPastCount(const KeyRange& keys, std::int64_t revision, const KvLimits& limits);
  void Remember(PastCount count, const KvLimits& limits);
  // These return false if the call's work is spent first.
  bool FollowTo(Call& call, std::int64_t revision);
  static bool SkipTo(Call& call, PastCount& count, std::string_view key);
  bool SplitAt(Call& call, std::string_view key);
  bool Scan(Call& call, std::string from, const std::string& to);
  std::optional<std::int64_t> Sum(Call& call, const KeyRange& keys);
  void Set(std::string_view key, std::optional<std::int64_t> count);
  void MergeNeighbours();
  Buckets::iterator BucketOf(std::string_view key) { return std::prev(buckets_.upper_bound(key)); }

  const std::size_t max_bytes_;
  Buckets buckets_;                     // by their first key, starting with ""
  std::vector<PastCount> past_counts_;  // the oldest first
  std::size_t bytes_ = 0;
  std::int64_t known_keys_ = 0;  // roughly
  std::int64_t base_ = 0;        // of the history
  std::int64_t revision_ = 0;    // of the buckets
  std::string follow_from_;  // empty, or the next change row of a revision that is partly counted
};

}  // namespace quorate::history
