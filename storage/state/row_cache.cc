#include "storage/state/row_cache.h"

#include <algorithm>

namespace quorate {
namespace {

// How far ahead a loop prefetches. The processor overlaps only a few cache misses, so prefetching a whole batch stalls.
constexpr std::size_t kRowsAhead = 4;
constexpr std::size_t kKeptHashes = 16'384;
// One call of `Evict` gives second chances in so many chunks, which bounds its time.
constexpr int kMaxSparingChunks = 16;
// A pass over the queue frees at least half of it, so this rate frees twice as much as is added.
constexpr std::size_t kCompactedBytesPerAddedByte = 4;
constexpr std::size_t kToleratedDeadBytes = std::size_t{16} << 20;
constexpr int kChunksPerSweepStep = 4;
constexpr std::size_t kMaxErasedBoundaries = 16'384;  // with more, the sweep finishes at once

}  // namespace

RowCache::RowCache(std::size_t max_bytes)
    : max_bytes_(max_bytes),
      index_(1 + max_bytes / kBytesPerIndexShard),
      summaries_(max_bytes / 3 * 2) {}

void RowCache::SetMaxBytes(std::size_t max_bytes) {
  max_bytes_ = max_bytes;
  summaries_.SetMaxBytes(max_bytes / 3 * 2);
}

void RowCache::PrefetchSlots(std::span<const std::string_view> keys) {
  if (expected_.capacity() > kKeptHashes) expected_ = std::vector<std::uint32_t>();
  expected_.clear();
  for (const std::string_view key : keys) index_.Prefetch(expected_.emplace_back(HashOfKey(key)));
}

// A lookup misses the processor's caches twice in a row: in the index, and in the row. The processor can wait for only a few
// misses at once, so the rows are requested one at a time, between the work on earlier ones.
std::span<const std::uint32_t> RowCache::Expect(std::span<const std::string_view> keys) {
  PrefetchSlots(keys);
  for (next_expected_ = 0; next_expected_ < std::min(kRowsAhead, keys.size()); ++next_expected_)
    index_.PrefetchRow(expected_[next_expected_]);
  return expected_;
}

std::span<const std::uint32_t> RowCache::ExpectHeaders(std::span<const std::string_view> keys) {
  constexpr std::size_t kValueHeaderBytes = 16;
  PrefetchSlots(keys);
  for (next_expected_ = 0; next_expected_ < keys.size(); ++next_expected_) {
    index_.PrefetchRow(expected_[next_expected_],
                       sizeof(PackedRow) + keys[next_expected_].size() + kValueHeaderBytes);
  }
  return expected_;
}

std::vector<std::string_view> RowCache::Prefetch(std::span<const std::string_view> keys,
                                                 ReadNeed need) {
  const std::span<const std::uint32_t> hashes = Expect(keys);
  const bool is_hash_enough = max_bytes_ >= kBytesPerIndexShard && erased_.empty();
  std::vector<std::string_view> missing;
  for (std::size_t i = 0; i < keys.size(); ++i) {
    if (is_hash_enough ? index_.Contains(hashes[i]) : Peek(keys[i], hashes[i]) != nullptr) continue;
    missing.push_back(keys[i]);
    if (need == ReadNeed::kSummary) summaries_.Prefetch(keys[i]);
  }
  if (need == ReadNeed::kSummary)
    std::erase_if(missing, [this](std::string_view key) { return FindSummary(key).has_value(); });
  return missing;
}

void RowCache::AddToIndex(PackedRow& row) {
  row.erasures = erased_.count();
  index_.Insert(row);
}

void RowCache::AddWritten(PackedRow& row) {
  AddToIndex(row);
  added_bytes_ += row.footprint();
}

PackedRow& RowCache::AddRead(std::string_view key, OptionalBytes value) {
  PackedRow& row = Append(key, HashOfKey(key), value);
  added_bytes_ += row.footprint();
  return row;
}

void RowCache::AddSummaries(std::span<const KvRow> summaries) {
  const std::size_t before = summaries_.bytes();
  for (std::size_t i = 0; i < summaries.size(); ++i) {
    if (i + kRowsAhead < summaries.size()) summaries_.Prefetch(summaries[i + kRowsAhead].key);
    summaries_.Put(summaries[i].key, summaries[i].value);
  }
  added_bytes_ += summaries_.bytes() - before;
}

PackedRow& RowCache::Append(std::string_view key, std::uint32_t hash, OptionalBytes value) {
  const std::size_t footprint = PackedRow::FootprintOf(key.size() + (value ? value->size() : 0));
  const std::size_t usual_bytes = std::min(max_bytes_ / 16, kMaxChunkBytes);
  RowChunk* chunk = filling_;
  if (chunk == nullptr || !chunk->HasSpaceFor(footprint)) {
    const bool is_large = footprint > usual_bytes / 8;
    chunk =
        chunks_.emplace_back(std::make_shared<RowChunk>(is_large ? footprint : usual_bytes)).get();
    chunk_bytes_ += chunk->capacity();
    if (!is_large) filling_ = chunk;
  }
  PackedRow& row = chunk->Append(key, hash, value, footprint);
  AddToIndex(row);
  return row;
}

void RowCache::Adopt(RowChunkPtr chunk) {
  added_bytes_ += chunk->free_bytes();  // its rows were counted when they were written
  chunk_bytes_ += chunk->capacity();
  chunks_.push_back(std::move(chunk));
}

void RowCache::EraseRange(const KvDeleteRange& range, std::span<const RowChunkPtr> unadopted) {
  erased_.Add(range);
  next_sweep_.assign(chunks_.begin(), chunks_.end());
  next_sweep_.insert(next_sweep_.end(), unadopted.begin(), unadopted.end());
  while (erased_.boundaries() > kMaxErasedBoundaries) Sweep();
}

void RowCache::Sweep() {
  if (erased_.empty()) return;
  if (unswept_chunks_.empty() && unswept_shards_ == 0) {
    unswept_chunks_.swap(next_sweep_);
    unswept_shards_ = summaries_.shard_count();
    sweeping_erasures_ = erased_.count();
  }
  for (int i = 0; i < kChunksPerSweepStep && !unswept_chunks_.empty(); ++i) {
    const RowChunkPtr chunk = unswept_chunks_.back().lock();
    unswept_chunks_.pop_back();
    if (chunk == nullptr) continue;
    chunk->ForEachRow([this](PackedRow& row) {
      if (row.is_indexed && IsErased(row)) index_.Erase(row);
    });
  }
  if (unswept_shards_ > 0) {
    summaries_.EraseIf(--unswept_shards_,
                       [this](std::string_view key) { return erased_.LastCovering(key) != 0; });
  }
  if (unswept_chunks_.empty() && unswept_shards_ == 0) erased_.ForgetFirst(sweeping_erasures_);
}

// Rows that were prefetched must stay until they are read, however large the index of the write buffer is.
bool RowCache::IsOverBudget() const {
  return chunk_bytes_ > max_bytes_ / 8 && bytes() > max_bytes_;
}

bool RowCache::IsMostlyDead() const {
  return chunk_bytes_ > 2 * index_.live_bytes() + std::min(max_bytes_ / 8, kToleratedDeadBytes);
}

// Eviction stops a little below the budget, which must not count as space.
bool RowCache::HasSpaceFor(ReadNeed need) const {
  if (need == ReadNeed::kSummary) return summarizer_ && !summaries_.IsFull();
  return bytes() < max_bytes_ / 32 * 31;
}

void RowCache::Evict() {
  const std::size_t share = kCompactedBytesPerAddedByte * added_bytes_;
  while (compacted_bytes_ < share && IsMostlyDead()) compacted_bytes_ += CompactOldestChunk();
  compacted_bytes_ -= std::min(compacted_bytes_, share);
  for (int chunks = 0; freed_bytes_ < 2 * added_bytes_ && IsOverBudget(); ++chunks)
    freed_bytes_ += EvictOldestChunk(chunks < kMaxSparingChunks ? chunks_.front()->capacity() : 0);
  freed_bytes_ = IsOverBudget() ? freed_bytes_ - 2 * added_bytes_ : 0;
  added_bytes_ = 0;
}

RowChunkPtr RowCache::TakeOldestChunk(std::vector<PackedRow*>& indexed_rows) {
  RowChunkPtr chunk = std::move(chunks_.front());
  chunks_.pop_front();
  chunk_bytes_ -= chunk->capacity();
  if (chunk.get() == filling_) filling_ = nullptr;
  chunk->ForEachRow([&](PackedRow& row) {
    if (row.is_indexed && IsErased(row)) index_.Erase(row);
    if (row.is_indexed) indexed_rows.push_back(&row);
  });
  return chunk;
}

std::size_t RowCache::CompactOldestChunk() {
  std::vector<PackedRow*> rows;
  const RowChunkPtr chunk = TakeOldestChunk(rows);
  for (std::size_t i = 0; i < rows.size(); ++i) {
    if (i + kRowsAhead < rows.size()) index_.Prefetch(rows[i + kRowsAhead]->hash());
    PackedRow& row = *rows[i];
    const bool has_value = row.value().has_value();
    if (!has_value && !row.is_used && !row.is_prefetched) {
      EvictRow(row);
      continue;
    }
    PackedRow& moved = Append(row.key(), row.hash(), row.value());
    moved.layer = row.layer;
    moved.is_used = has_value && row.is_used;
    moved.is_prefetched = has_value && row.is_prefetched;
  }
  return chunk->capacity();
}

std::size_t RowCache::EvictOldestChunk(std::size_t max_kept_bytes) {
  std::vector<PackedRow*> rows;
  const RowChunkPtr chunk = TakeOldestChunk(rows);
  std::size_t kept_bytes = 0;
  for (std::size_t i = 0; i < rows.size(); ++i) {
    if (i + kRowsAhead < rows.size()) {
      index_.Prefetch(rows[i + kRowsAhead]->hash());
      if (rows[i + kRowsAhead]->layer != 0) summaries_.Prefetch(rows[i + kRowsAhead]->key());
    }
    PackedRow& row = *rows[i];
    if (row.is_used && kept_bytes < max_kept_bytes) {
      Append(row.key(), row.hash(), row.value()).layer = row.layer;
      kept_bytes += row.footprint();
      continue;
    }
    EvictRow(row);
  }
  return chunk->capacity() - kept_bytes;
}

void RowCache::EvictRow(PackedRow& row) {
  index_.Erase(row);
  if (row.value()) has_all_values_ = false;
  if (row.layer == 0) return;
  last_evicted_layer_ = std::max(last_evicted_layer_, row.layer);
  summary_.clear();
  const OptionalBytes value = row.value();
  const bool has_summary = value && summarizer_ && summarizer_(row.key(), *value, summary_);
  summaries_.Put(row.key(), has_summary ? OptionalBytes(summary_) : std::nullopt);
}

}  // namespace quorate
