// storage/state/row_cache.h — the rows of the state store that are in memory, by key.
//
// Model: it indexes the rows of the write buffer, and owns rows that the disk has too. Its own chunks form a queue. Over
//   budget, the oldest chunk is evicted, and the rows in it that were used get a second chance at the end of the queue.
//   An evicted row that had been written leaves its *summary* (kv.h) behind, in up to two thirds of the budget.
//   A row is *live* if it is indexed and has a value. While most of the chunks' bytes are not live, the oldest chunk is
//   *compacted*: its live or used rows move to the end of the queue. So memory follows the data, however large the budget is.
//   A range delete hides its keys at once, and a *sweep* then removes them a few chunks at a time.
// Invariants: a row of the write buffer is never evicted. A summary is current unless its key has an indexed row.
// Limits: adopted chunks may exceed the budget. Eviction then runs at twice the rate at which rows are added.
// Threads: one.
#pragma once
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "storage/kv.h"
#include "storage/state/erased_ranges.h"
#include "storage/state/row_index.h"
#include "storage/state/summary_cache.h"

namespace quorate {

class RowCache {
 public:
  // In a cache of this size or more, what is evicted depends on the hash function of the process.
  static constexpr std::size_t kBytesPerIndexShard = std::size_t{4} << 20;

  explicit RowCache(std::size_t max_bytes);

  void SetSummarizer(Summarizer summarizer) { summarizer_ = std::move(summarizer); }
  const Summarizer& summarizer() const { return summarizer_; }
  std::size_t max_bytes() const { return max_bytes_; }
  // A cache that is now too large shrinks as rows are added.
  void SetMaxBytes(std::size_t max_bytes);
  // Of memory that others use for the cached rows, and that counts towards the budget.
  void SetOtherBytes(std::size_t bytes) { other_bytes_ = bytes; }
  // The memory that it uses, without the rows of the write buffer.
  std::size_t bytes() const {
    return chunk_bytes_ + index_.bytes() + summaries_.bytes() + other_bytes_;
  }
  // Whether it can take more rows, or summaries, without dropping others of their kind.
  bool HasSpaceFor(ReadNeed need) const;
  // The newest write layer from which a row has been evicted; 0 if there is none.
  std::uint32_t last_evicted_layer() const { return last_evicted_layer_; }

  // Whether it still has every value that it was given, unless that was replaced or deleted.
  bool has_all_values() const { return has_all_values_; }

  // As `Find`, but it does not count as a use.
  PackedRow* Peek(std::string_view key, std::uint32_t hash) const {
    PackedRow* const row = index_.Find(key, hash);
    return row == nullptr || IsErased(*row) ? nullptr : row;
  }
  // Marks the row as used. nullptr: there is none. Valid until the next `Evict`.
  PackedRow* Find(std::string_view key, std::uint32_t hash) {
    if (next_expected_ < expected_.size()) index_.PrefetchRow(expected_[next_expected_++]);
    PackedRow* const row = Peek(key, hash);
    if (row == nullptr) return nullptr;
    row->is_used = !row->is_prefetched;
    row->is_prefetched = false;
    return row;
  }
  // Requires: `Find` finds no row.
  OptionalBytes FindSummary(std::string_view key) const {
    return erased_.LastCovering(key) == 0 ? summaries_.Find(key) : std::nullopt;
  }
  // The next calls of `Find` are probably for these keys, in order. Each then loads a later row into the processor's caches.
  // Returns their hashes, which are valid until the next call.
  std::span<const std::uint32_t> Expect(std::span<const std::string_view> keys);
  // As `Expect`, for a few dozen rows of whose values only the first bytes are read.
  std::span<const std::uint32_t> ExpectHeaders(std::span<const std::string_view> keys);
  // As `Expect`. Returns the keys of which not enough is cached. A large cache may leave out one whose hash is that of a cached key.
  std::vector<std::string_view> Prefetch(std::span<const std::string_view> keys, ReadNeed need);

  // Indexes a row of the write buffer. Its chunk must stay alive until it is adopted. Call it again if the row gains or loses its value.
  void AddWritten(PackedRow& row);
  // Caches a copy of what the disk has.
  PackedRow& AddRead(std::string_view key, OptionalBytes value);
  // Caches summaries of what the disk has. Each `value` is a summary.
  void AddSummaries(std::span<const KvRow> summaries);
  // The disk now has the rows of this chunk of the write buffer.
  void Adopt(RowChunkPtr chunk);
  // Forgets the keys in the range. `unadopted`: the chunks of the write buffer.
  void EraseRange(const KvDeleteRange& range, std::span<const RowChunkPtr> unadopted);
  // Continues the sweep, if there is one, for about a millisecond.
  void Sweep();
  // Makes space for the rows that were added since the last call, and frees dead rows in proportion.
  void Evict();

 private:
  bool IsErased(const PackedRow& row) const {
    return !erased_.empty() && erased_.LastCovering(row.key()) > row.erasures;
  }
  void PrefetchSlots(std::span<const std::string_view> keys);
  void AddToIndex(PackedRow& row);
  bool IsOverBudget() const;
  bool IsMostlyDead() const;
  PackedRow& Append(std::string_view key, std::uint32_t hash, OptionalBytes value);
  // Removes the oldest chunk from the queue. Its indexed rows stay indexed, and are put into `indexed_rows`.
  RowChunkPtr TakeOldestChunk(std::vector<PackedRow*>& indexed_rows);
  // Returns the bytes that it freed.
  std::size_t EvictOldestChunk(std::size_t max_kept_bytes);
  // Returns the chunk's size.
  std::size_t CompactOldestChunk();
  void EvictRow(PackedRow& row);

  std::size_t max_bytes_;
  RowIndex index_;
  std::vector<std::uint32_t> expected_;  // hashes
  std::size_t next_expected_ = 0;        // the first whose row has not been prefetched
  SummaryCache summaries_;
  Summarizer summarizer_;
  std::string summary_;             // reused
  std::deque<RowChunkPtr> chunks_;  // the oldest first
  RowChunk* filling_ = nullptr;     // one of them
  std::size_t chunk_bytes_ = 0;
  std::size_t other_bytes_ = 0;
  std::size_t added_bytes_ = 0;
  std::size_t freed_bytes_ = 0;
  std::size_t compacted_bytes_ = 0;  // beyond the share of the rows that were added
  std::uint32_t last_evicted_layer_ = 0;
  bool has_all_values_ = true;
  ErasedRanges erased_;
  std::vector<std::weak_ptr<RowChunk>> next_sweep_;  // all chunks, as of the last range delete
  std::uint32_t sweeping_erasures_ = 0;              // that the running sweep covers
  std::vector<std::weak_ptr<RowChunk>> unswept_chunks_;
  std::size_t unswept_shards_ = 0;  // of `summaries_`
};

}  // namespace quorate
