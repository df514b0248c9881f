// storage/state/sorted_runs.h — keeps the rows of one table of a write layer (write_layer.h) in key order.
//
// Model: rows gather unsorted, and are sorted into a *run* a few thousand at a time, or before they are read. A run is merged with the
//   one before it once that is less than twice as long. So writing touches memory in order, where a tree would miss the
//   processor's caches for each row. Of several rows with one key, the newest counts.
// Limits: no merge makes a run of more than `kMaxMergedRows`, which bounds the time of one write or read.
// Threads: while one thread changes it, no other may use it. Afterwards any number may read it.
#pragma once
#include <array>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "storage/state/row_chunk.h"

namespace quorate {

class SortedRuns {
  // The rows are scattered over many megabytes, so most comparisons use only the first bytes after the table's prefix.
  using KeyHead = std::array<std::uint64_t, 2>;
  struct Entry {
    KeyHead head;
    const PackedRow* row;
    std::string_view key() const { return row->key(); }
  };
  using Run = std::vector<Entry>;

 public:
  // Walks over the newest row of each key, in order. Valid until the table changes.
  class Cursor {
   public:
    // nullptr: past the last one.
    const PackedRow* row() const {
      return rests_.empty() ? nullptr : rests_.back().rows.front().row;
    }
    void Next();

   private:
    friend class SortedRuns;
    struct Rest {
      std::span<const Entry> rows;
      std::size_t run = 0;
    };
    // Keeps `rests_` ordered, and drops a row for which another run has a newer one.
    void Add(Rest rest);

    absl::InlinedVector<Rest, 4> rests_;  // by their first keys, which differ; the least is last
  };

  // All keys start with `prefix`.
  explicit SortedRuns(std::string_view prefix) : prefix_(prefix) {}

  void Add(const PackedRow& row, std::size_t max_unsorted_rows);
  // Keys may lie outside the table.
  void Erase(std::string_view from, std::string_view to);
  Cursor From(std::string_view key);
  std::size_t UnsortedRows();

 private:
  static constexpr std::size_t kMaxMergedRows = 131'072;

  KeyHead HeadOf(std::string_view key) const;
  Run::const_iterator LowerBound(const Run& run, std::string_view key) const;
  void Sort();
  Run TakeUnsorted();
  static Run Merge(const Run& older, const Run& newer);

  const std::string prefix_;
  std::mutex mutex_;       // held while sorting
  std::vector<Run> runs_;  // the oldest first; none is empty, or has a key twice
  std::vector<const PackedRow*> unsorted_;
  std::size_t shared_bytes_ = 0;  // at the start of all keys in `unsorted_`
};

}  // namespace quorate
