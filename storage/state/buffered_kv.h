// storage/state/buffered_kv.h — a write buffer and a row cache over the state store's files.
//
// Model: writes gather in a *layer* in memory. `Sync` ends it, writes it to the disk as one sorted batch and syncs the disk,
//   so a row that is written a thousand times between two syncs costs the disk one write. The cache finds the rows of all
//   layers, and others that were used recently, with one hash lookup. The rows of a history's spans (keys.h) bypass it.
//   A scan of users' rows takes them from the cache too, if an earlier one has covered its range (known_ranges.h).
// Invariants: the newest layer that has a key is right, else the disk. A layer that has ended never changes. The disk gets
//   layers whole and in order, so after a crash it is as it was after some write at or after the last finished `Sync`.
// Errors: the disk's. After a failed sync, every later `Write` and `Sync` fails with it; a failed read changes nothing.
// Threads: one owner; beside it one `Sync` at a time, and the readers of pinned views.
#pragma once
#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

#include "storage/kv.h"
#include "storage/state/known_ranges.h"
#include "storage/state/read_ahead.h"
#include "storage/state/row_cache.h"
#include "storage/state/write_layer.h"

namespace quorate {

class BufferedKv final : public Kv {
 public:
  // `disk` must outlive it. `cache_bytes`: for rows that the disk has too, and their summaries.
  BufferedKv(Kv& disk, std::size_t cache_bytes);
  // Syncs.
  ~BufferedKv() override;

  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override;
  absl::StatusOr<LentRow> Lend(std::string_view key, ReadNeed need,
                               std::string& copy) const override;
  absl::StatusOr<KvPage> Scan(std::string_view from, std::optional<std::string_view> to,
                              KvLimit limit) const override;
  bool LendRows(std::string_view from, std::string_view to, WantedKeys is_wanted,
                LentRowVisitor visit) const override;
  void Prefetch(std::span<const std::string_view> keys, ReadNeed need) const override;
  void SetSummarizer(const Summarizer& summarizer) override { cache_.SetSummarizer(summarizer); }
  absl::Status Write(KvBatch batch) override;
  absl::Status WriteRows(std::span<const KvDeleteRange> ranges,
                         std::span<const KvRowView> rows) override;
  absl::Status Sync() override;
  absl::StatusOr<std::unique_ptr<KvReader>> Pin(std::string_view from,
                                                std::optional<std::string_view> to) const override;
  std::size_t unsynced_bytes() const override;
  // The latest error of a read from the disk, pinned views included, for the report of why a node stopped.
  absl::Status read_failure() const;

  // For those that read the disk on other threads, and then add to the cache on the owner's (cache_loader.h, cache_warmer.h).
  const Kv& disk() const { return disk_; }
  RowCache& cache() { return cache_; }
  // Whether that scan would need no disk.
  bool CachesPage(std::string_view from, std::string_view to, KvLimit limit) const {
    if (cache_.has_all_values() && known_.CoversPage(from, to, limit.rows)) return true;
    const auto ignore = [](const PackedRow& /*row*/) {};
    return VisitCachedPage(from, to, limit, &RowCache::ExpectHeaders, ignore).has_value();
  }
  // How much the load of a short range should read, so that its neighbours need none; nullopt: the cache has no space for them.
  std::optional<KvLimit> SegmentToLoad() const;
  // The disk as the owner reads it. Takes the lock.
  ReadAhead& read_ahead() const { return read_ahead_.Under(FirstUnsyncedLayer()); }
  // How many bytes may be read ahead of their use, so that they are still cached then.
  std::size_t max_prefetch_bytes() const;
  // To be taken before such a read begins.
  std::uint32_t FirstUnsyncedLayer() const;
  // Whether the cache still has a row of every key that was changed in this layer or later. Then what the read has found is
  // current for all other keys.
  bool CachesChangesSince(std::uint32_t layer) const {
    return layer > last_dropping_layer_ && layer > cache_.last_evicted_layer();
  }
  // The listener is called for each row that had to be read from the disk.
  using MissListener = std::function<void(std::string_view key, ReadNeed need)>;
  void SetMissListener(MissListener listener) { on_miss_ = std::move(listener); }
  // Caches what the disk has for a key that is about to be read. Requires: the cache has no row of it.
  void AddPrefetched(std::string_view key, OptionalBytes value, ReadNeed need) const;

  // `Sync` in steps, so that the simulator can interleave them with the owner's calls without a
  // thread. Only one sync may be pending.
  struct PendingSync {
    std::deque<std::shared_ptr<const WriteLayer>> layers;  // the oldest first
    std::size_t written = 0;
    absl::Status status;
  };
  // Ends the open layer. The sync covers everything written so far.
  PendingSync BeginSync();
  // Writes one layer to the disk. Returns false if none is left, or after an error.
  bool WriteNextLayer(PendingSync& sync);
  // Writes the remaining layers, syncs the disk and releases the layers.
  absl::Status FinishSync(PendingSync sync);

 private:
  class PinnedLayers;

  template <class T>
  absl::StatusOr<T> Noted(absl::StatusOr<T> read) const;
  absl::StatusOr<std::optional<std::string>> GetUncached(std::string_view key, ReadNeed need) const;
  using ExpectRows = decltype(&RowCache::Expect);
  // As `KnownRanges::ForEach`, with the hash of each key that is wanted.
  bool ForEachKnownKey(std::string_view from, std::string_view to, WantedKeys is_wanted,
                       ExpectRows expect,
                       absl::FunctionRef<bool(std::string_view, std::uint32_t)> visit) const;
  // Returns `KvPage::more`; nullopt if the page needs the disk, whatever it has visited.
  std::optional<bool> VisitCachedPage(std::string_view from, std::string_view to, KvLimit limit,
                                      ExpectRows expect,
                                      absl::FunctionRef<void(const PackedRow&)> visit) const;
  void CachePage(const KvDeleteRange& range, std::span<const KvRow> rows) const;
  WriteLayers LayersNow() const;
  absl::Status WriteBatch(absl::FunctionRef<void()> write);
  // All need the lock.
  bool IsDropped(std::string_view key) const;
  void Set(const KvRowView& write, std::uint32_t hash);
  void Drop(KvDeleteRange range);
  void EndLayer() const;
  void AdoptSynced() const;

  Kv& disk_;
  // These are the owner's alone.
  mutable ReadAhead read_ahead_;
  mutable RowCache cache_;
  mutable KnownRanges known_;
  MissListener on_miss_;
  std::uint32_t last_dropping_layer_ = 0;  // the newest that has a range delete of cached keys

  mutable std::mutex mutex_;  // guards what follows
  mutable std::shared_ptr<WriteLayer> open_;
  mutable std::deque<std::shared_ptr<const WriteLayer>> ended_;  // and not synced; the oldest first
  mutable std::vector<RowChunkPtr> synced_;                      // and not adopted by the cache
  absl::Status failed_;
  mutable absl::Status read_failure_;
};

}  // namespace quorate
