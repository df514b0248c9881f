// storage/state/write_layer.h — the writes to the state store between two points in time, and scans through such layers.
//
// Model: a layer has key ranges that were dropped, and rows that were written after that. Rows are only appended. Each
//   table (keys.h) keeps its own in order (sorted_runs.h).
// Threads: while one thread changes the layer, no other may use it. Afterwards any number may read it.
#pragma once
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "storage/kv.h"
#include "storage/state/row_chunk.h"
#include "storage/state/sorted_runs.h"

namespace quorate {

class WriteLayer {
  using Tables = std::map<std::string, SortedRuns, std::less<>>;  // by the prefix of their keys

 public:
  // Requires: `number` is not 0.
  explicit WriteLayer(std::uint32_t number) : number_(number) {}

  // `last`: the key's latest row in any layer, or nullptr. Returns the new row; nullptr if `last` took the value.
  PackedRow* Set(const KvRowView& write, std::uint32_t hash, PackedRow* last);
  // For a key that is never cached. Its row is in none of the `chunks`.
  void SetUncached(const KvRowView& write);
  void Drop(KvDeleteRange range);

  // Whether it hides what older layers have under the key.
  bool Drops(std::string_view key) const;
  // nullptr: it has no row of the key.
  const PackedRow* Find(std::string_view key) const;
  // In key order. Valid until the layer changes.
  std::vector<KvRowView> Rows() const;
  // How many rows are left for reads to sort.
  std::size_t UnsortedRows() const;

  std::uint32_t number() const { return number_; }
  bool empty() const { return rows_ == 0 && dropped_.empty(); }
  // Of memory.
  std::size_t bytes() const { return cached_.bytes + uncached_.bytes; }
  const std::vector<KvDeleteRange>& dropped() const { return dropped_; }
  const std::vector<RowChunkPtr>& chunks() const { return cached_.chunks; }

  // Walks over the rows with from <= key < to. Valid until the layer changes.
  class Cursor {
   public:
    Cursor(const WriteLayer& layer, std::string_view from, OptionalBytes to);
    // nullptr: past the last one.
    const PackedRow* row() const { return row_; }
    void Next();

   private:
    void EnterTable(std::string_view from);
    void Settle();

    Tables::iterator table_;
    Tables::iterator tables_end_;
    SortedRuns::Cursor at_;
    OptionalBytes to_;
    const PackedRow* row_ = nullptr;
  };

 private:
  struct Chunks {
    std::vector<RowChunkPtr> chunks;
    RowChunk* filling = nullptr;  // one of them
    std::size_t bytes = 0;

    RowChunk& ChunkFor(std::size_t footprint);
  };

  PackedRow& Append(Chunks& chunks, const KvRowView& write, std::uint32_t hash,
                    std::size_t spare_bytes);
  void AddToTable(const PackedRow& row);

  const std::uint32_t number_;
  std::vector<KvDeleteRange> dropped_;
  Chunks cached_;
  Chunks uncached_;
  std::size_t rows_ = 0;  // ever added
  mutable Tables tables_;
  Tables::value_type* last_table_ = nullptr;
};

using WriteLayers = std::vector<std::shared_ptr<const WriteLayer>>;  // the newest first

// As `KvReader::Scan`, of the layers over `disk`. If there are more rows, the first of them goes to `next`, unless that is nullptr.
absl::StatusOr<KvPage> ScanThrough(const WriteLayers& layers, const KvReader& disk,
                                   std::string_view from, OptionalBytes to, KvLimit limit,
                                   KvRow* next = nullptr);

}  // namespace quorate
