// storage/buffered_kv.h — an ordered map over another one, with what is written and read often in memory.
//
// Model: writes gather in a *layer* in memory. `Sync` ends it, hands it to the leaf as one sorted batch and syncs the leaf:
//   a row that is written a thousand times between two syncs costs the leaf one write. Whatever is in memory is found
//   by one look into a hash table, be it in a layer or only remembered of the leaf; what is only remembered goes when it
//   takes too much room, first what nobody has asked for again.
// Invariants: the newest layer that speaks of a key is right, else the leaf; a layer that was ended never changes, its rows
//   are copied when they are written again; the leaf gets layers whole and in order, so that after a crash it is as it was
//   after some write at or after the last finished `Sync`.
// Errors: the leaf's. After one, every later `Write` and `Sync` is refused with it.
// Threads: one owner; beside it one `Sync` at a time, and the readers of pinned views.
#pragma once
#include <cstdint>
#include <deque>
#include <mutex>
#include <utility>

#include "absl/container/btree_map.h"
#include "absl/container/flat_hash_set.h"
#include "storage/kv.h"

namespace quorate {

class BufferedKv final : public Kv {
 public:
  // `leaf` must outlive it. `cache_bytes`: for rows that the leaf has, too.
  BufferedKv(Kv& leaf, std::size_t cache_bytes);
  // An orderly end: syncs.
  ~BufferedKv() override;

  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override;
  absl::StatusOr<KvPage> Scan(std::string_view from, std::optional<std::string_view> to,
                              KvLimit limit) const override;
  void Prefetch(std::string_view prefix, std::span<const std::string_view> keys) const override;
  absl::Status Write(KvBatch batch) override;
  absl::Status Sync() override;
  absl::StatusOr<std::unique_ptr<KvReader>> Pin(std::string_view from,
                                                std::optional<std::string_view> to) const override;
  std::size_t unsynced_bytes() const override;
  // The first error of a read from the leaf, pinned views included, for the report of why a node stopped.
  absl::Status read_failure() const;

  struct Row {
    std::string key;
    std::optional<std::string> value;  // nullopt: it is not there
    std::uint64_t layer = 0;           // that it was written in; 0: read from the leaf
    bool used = false;                 // since it was last considered for leaving
  };
  using RowPtr = std::shared_ptr<Row>;
  struct Layer {
    std::uint64_t number = 1;
    std::vector<KvDeleteRange> dropped;  // before the rows were written
    absl::btree_map<std::string_view, RowPtr> rows;
    std::size_t bytes = 0;

    bool Drops(std::string_view key) const;
  };
  using Layers = std::vector<std::shared_ptr<const Layer>>;  // the newest first

  // `Sync` in steps, so that the simulator can interleave them with the owner's calls without a
  // thread. Only one sync may be pending.
  struct PendingSync {
    std::deque<std::shared_ptr<const Layer>> layers;  // the oldest first
    std::size_t written = 0;
    absl::Status status;
  };
  // Ends the open layer. The sync covers everything written so far.
  PendingSync BeginSync();
  // Writes one layer to the leaf. Returns false if none is left, or after an error.
  bool WriteNextLayer(PendingSync& sync);
  // Writes the remaining layers, syncs the leaf and releases the layers.
  absl::Status FinishSync(PendingSync sync);

 private:
  class PinnedLayers;
  struct Cached {
    std::size_t hash = 0;  // of the key: a table that grows looks at no row
    mutable RowPtr row;    // always of this key
  };
  struct HashOnly {  // finds what is very likely a key's, without a look at any row
    std::size_t hash = 0;
  };
  struct KeyOf {
    using is_transparent = void;
    std::size_t operator()(std::string_view key) const {
      return absl::Hash<std::string_view>()(key);
    }
    std::size_t operator()(const Cached& cached) const { return cached.hash; }
    std::size_t operator()(HashOnly wanted) const { return wanted.hash; }
  };
  struct SameKey {
    using is_transparent = void;
    static std::string_view Of(std::string_view key) { return key; }
    static std::string_view Of(const Cached& cached) { return cached.row->key; }
    bool operator()(const Cached& cached, HashOnly wanted) const {
      return cached.hash == wanted.hash;
    }
    template <class A, class B>
    bool operator()(const A& a, const B& b) const {
      return Of(a) == Of(b);
    }
  };

  template <class T>
  absl::StatusOr<T> Noted(absl::StatusOr<T> read) const;
  bool IsDropped(std::string_view key) const;
  Layers LayersNow() const;
  // All need the lock.
  void Set(std::string key, std::optional<std::string> value);
  void Drop(KvDeleteRange range);
  void EndLayer() const;
  void Remember(RowPtr row) const;
  void MakeRoom() const;

  Kv& leaf_;
  const std::size_t cache_bytes_;

  // The owner's alone: every row of a layer that the leaf does not have yet, and others.
  mutable absl::flat_hash_set<Cached, KeyOf, SameKey> cached_;
  mutable std::deque<RowPtr> clock_;  // in the order in which they are considered for leaving
  mutable std::size_t clock_bytes_ = 0;

  mutable std::mutex mutex_;  // over what follows
  mutable std::shared_ptr<Layer> open_;
  mutable std::deque<std::shared_ptr<const Layer>>
      ended_;                 // and not in the leaf yet, the oldest first
  std::uint64_t synced_ = 0;  // number of the last layer that the leaf has
  absl::Status failed_;
  mutable absl::Status read_failure_;
};

}  // namespace quorate
