// storage/state/known_ranges.h — the keys of recently scanned ranges in order, so that the next scan can use the row cache.
//
// Model: a *segment* is a key range with all its present keys. Scans add segments, and writes keep them current. A segment's
//   *weight* is about the size of its rows. When the weights reach their limit, a new segment replaces only those that no scan has
//   used for a long time. So a list that is larger than the cache displaces other rows once, and not on every pass.
// Invariants: segments are disjoint, and list exactly the present keys of their ranges.
// Limits: the keys take an eighth of the weight at most. A segment has few enough keys to be dropped at once.
#pragma once
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>

#include "absl/container/btree_set.h"
#include "absl/functional/function_ref.h"
#include "storage/kv.h"

namespace quorate {

class KnownRanges {
 public:
  static constexpr std::size_t kMaxSegmentKeys = 2048;
  static constexpr std::size_t kNewSegmentKeys = kMaxSegmentKeys / 4;

  bool empty() const { return segments_.empty(); }
  // Of memory.
  std::size_t bytes() const { return bytes_; }

  // Visits the keys with from <= key < to in order, until `visit` returns false. Returns false if it has reached an unknown range first.
  bool ForEach(std::string_view from, std::string_view to,
               absl::FunctionRef<bool(std::string_view key)> visit);
  // Whether the range is known as far as a page of so many keys needs. It reads no key, so it may say false too early.
  bool CoversPage(std::string_view from, std::string_view to, std::size_t keys);
  // `rows`: all that are present in the range. Returns false if there is no space, so that the range is not known.
  bool Add(const KvDeleteRange& range, std::span<const KvRow> rows, std::size_t max_weight);
  // Whether a full segment with rows of this total size would fit without replacing another.
  bool HasSpaceFor(std::size_t row_bytes, std::size_t max_weight) const;
  void OnWrite(const KvRowView& write);
  // Drops the segments that overlap the range.
  void Forget(std::string_view from, std::string_view to);

 private:
  struct Segment {
    std::string to;  // exclusive
    absl::btree_set<std::string, std::less<>> keys = {};
    std::size_t bytes = 0;
    std::size_t value_bytes = 0;  // roughly
    std::uint64_t used_at = 0;    // by `scanned_`
  };
  using Segments = std::map<std::string, Segment, std::less<>>;  // by the start of their range

  std::size_t weight() const;
  // The first one that ends after the key.
  Segments::iterator FirstAfter(std::string_view key);
  void MakeSpace(std::size_t added_weight);
  void AddUnknown(std::string_view from, std::string_view to, std::span<const KvRow> rows);
  void Insert(Segment& segment, std::string_view key, std::size_t value_bytes);
  Segments::iterator Erase(Segments::iterator segment);

  Segments segments_;
  std::size_t bytes_ = 0;
  std::size_t value_bytes_ = 0;
  std::size_t max_weight_ = 0;  // as of the last `Add`
  std::uint64_t scanned_ = 0;   // the weight of all pages that were offered
  std::string next_to_replace_;
};

}  // namespace quorate
