// engine/history/index_cache.h — parts of the spans' indexes in memory, for watches that catch up.
//
// Model: the value of a put is stored with the key's next change, and a search for that costs a seek in each later span.
//   A watch that catches up makes that search for nearly every key of its range. So the rows after each seek are kept as a
//   *segment*, with checksums in place of their keys, and each index row is read at most once.
// Invariants: none that ties it to the store. What it names is read and verified, so an outdated segment only finds nothing.
// Limits: from `max_bytes` on, it loads no further segment. Errors: reported to the table.
#pragma once
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "engine/history/changes.h"
#include "engine/history/table.h"

namespace quorate::history {

class IndexCache {
 public:
  class Reader;

  explicit IndexCache(std::size_t max_bytes) : max_bytes_(max_bytes) {}

  void Clear();
  std::size_t bytes() const { return bytes_; }

 private:
  struct Row {
    std::uint32_t key_checksum = 0;
    std::uint32_t position = 0;
    std::int64_t revision = 0;

    bool IsBefore(const Row& other) const {
      return key_checksum != other.key_checksum ? key_checksum < other.key_checksum
                                                : revision < other.revision;
    }
  };
  // Its bounds are keys of the index, without the prefix.
  struct Segment {
    std::string to;         // excluded; empty: the end of the index
    std::vector<Row> rows;  // sorted
  };
  using Segments = std::map<std::string, Segment, std::less<>>;  // by their lower bound

  const std::size_t max_bytes_;
  std::size_t bytes_ = 0;
  std::map<std::pair<MapSpace, std::int64_t>, Segments> indexes_;  // by namespace and span
};

// Searches and fills the cache for one page of changes. Requires: the state does not change meanwhile, and has spans.
class IndexCache::Reader {
 public:
  Reader(IndexCache& cache, const MapSpace& space, const Spans& spans, const ChangeQuery& query);

  // The stored row that `put` has written. nullopt: the cache knows no change that has replaced it.
  std::optional<std::string> FindWrittenRow(const ChangeRow& put, const StagedTable& table);
  // Whether the page has loaded as much as it may.
  bool is_spent() const { return loaded_rows_ >= max_loaded_rows_; }

 private:
  struct SpanIndex {
    std::int64_t span = 0;
    Segments* segments = nullptr;
  };

  const Row* FindNextChange(const ChangeRow& put, const StagedTable& table);
  void ListSpans(const StagedTable& table);
  // The segment that covers `from`. nullptr: there is none, and it cannot be loaded.
  const Segment* SegmentAt(SpanIndex& index, std::string_view from, const StagedTable& table);
  // Adds a segment that ends at `to` or earlier. nullptr: the read has failed.
  const Segment* Load(SpanIndex& index, std::string_view from, std::string_view to,
                      const StagedTable& table);

  IndexCache& cache_;
  const MapSpace space_;
  const Spans spans_;
  const MapLimit segment_limit_;
  const std::size_t max_loaded_rows_;
  const bool is_far_behind_;  // otherwise seeks cost less than new segments
  std::size_t loaded_rows_ = 0;
  bool may_load_ = false;           // in the current search
  std::vector<SpanIndex> indexes_;  // the oldest first, once they are needed
};

// As the `ReadChanges` of changes.h, beside which it is defined. A page also ends once it has loaded some segments.
absl::StatusOr<ChangePage> ReadChanges(const StoredState& stored, const ChangeQuery& query,
                                       IndexCache& cache);

}  // namespace quorate::history
