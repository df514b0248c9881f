// storage/state/row_index.h — finds a packed row by its key.
//
// Model: a hash table with linear probing. A lookup touches one cache line of the table, which can be prefetched. Erasing
//   leaves no marker behind, so a table with constant turnover is never rebuilt; Abseil's sets stall for that.
//   A large index consists of many such tables, which grow one at a time, so growing never pauses its owner for long.
// Invariants: exactly the rows in the index have `is_indexed` set. With one shard, its size depends on the number of rows alone.
#pragma once
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <utility>
#include <vector>

#include "storage/state/row_chunk.h"

namespace quorate {

// Without the `asm`, GCC takes a function that only prefetches for one without effects, and removes its calls.
inline void PrefetchLine(const void* address) {
  __builtin_prefetch(address);
  asm volatile("");
}

class RowIndexShard {
 public:
  explicit RowIndexShard(std::size_t grow_at_percent) : grow_at_percent_(grow_at_percent) {}

  // nullptr: there is none.
  PackedRow* Find(std::string_view key, std::uint32_t hash) const {
    return slots_[PositionOf(hash, [key](const PackedRow& row) { return row.key() == key; })].row;
  }
  // Whether a key with this hash has a row. It reads no row.
  bool Contains(std::uint32_t hash) const { return FirstSlotWith(hash).row != nullptr; }
  // These load into the processor's caches the key's slot, and the start of what is most likely its row.
  void Prefetch(std::uint32_t hash) const { PrefetchLine(&slots_[hash & mask()]); }
  void PrefetchRow(std::uint32_t hash, std::size_t max_bytes) const {
    const Slot& slot = FirstSlotWith(hash);
    if (slot.row == nullptr) return;
    const char* const row = reinterpret_cast<const char*>(slot.row);
    const std::size_t bytes = std::min<std::size_t>(slot.footprint, max_bytes);
    for (std::size_t at = 0; at < bytes; at += kCacheLineBytes) PrefetchLine(row + at);
    PrefetchLine(row + bytes - 1);
  }

  // Replaces the row with the same key, if there is one.
  void Insert(PackedRow& row) {
    if (100 * rows_ >= grow_at_percent_ * slots_.size()) Resize(2 * slots_.size());
    const auto has_key = [&row](const PackedRow& other) { return other.key() == row.key(); };
    Slot& slot = slots_[PositionOf(row.hash(), has_key)];
    if (slot.row == nullptr) {
      ++rows_;
    } else {
      slot.row->is_indexed = false;
      live_bytes_ -= slot.live_bytes();
    }
    slot = {&row, row.hash(), static_cast<std::uint32_t>(row.footprint() & kMaxFootprint),
            row.value().has_value()};
    live_bytes_ += slot.live_bytes();
    row.is_indexed = true;
  }

  // Requires: the row is indexed.
  void Erase(PackedRow& row) {
    std::size_t hole = PositionOf(row.hash(), [&row](const PackedRow& in) { return &in == &row; });
    REQUIRE(slots_[hole].row == &row);
    live_bytes_ -= slots_[hole].live_bytes();
    // A later row moves into the hole if its probe passes there.
    for (std::size_t at = Next(hole); slots_[at].row != nullptr; at = Next(at)) {
      if (((at - slots_[at].hash) & mask()) >= ((at - hole) & mask()))
        slots_[std::exchange(hole, at)] = slots_[at];
    }
    slots_[hole] = {};
    row.is_indexed = false;
    if (--rows_ < slots_.size() / 8 && slots_.size() > kMinSlots) Resize(slots_.size() / 2);
  }

  std::size_t bytes() const { return slots_.size() * sizeof(Slot); }
  std::size_t live_bytes() const { return live_bytes_; }

 private:
  static constexpr std::size_t kMinSlots = 8;
  static constexpr std::size_t kCacheLineBytes = 64;
  static constexpr std::size_t kMaxFootprint = (std::size_t{1} << 31) - 1;
  struct Slot {
    PackedRow* row = nullptr;
    std::uint32_t hash = 0;
    std::uint32_t footprint : 31 = 0;
    bool has_value : 1 = false;

    std::size_t live_bytes() const { return has_value ? footprint : 0; }
  };

  std::size_t mask() const { return slots_.size() - 1; }
  std::size_t Next(std::size_t at) const { return (at + 1) & mask(); }

  // Of the first row with this hash that matches, or else of a free slot.
  template <class Matches>
  std::size_t PositionOf(std::uint32_t hash, const Matches& matches) const {
    std::size_t at = hash & mask();
    while (slots_[at].row != nullptr && (slots_[at].hash != hash || !matches(*slots_[at].row)))
      at = Next(at);
    return at;
  }

  const Slot& FirstSlotWith(std::uint32_t hash) const {
    return slots_[PositionOf(hash, [](const PackedRow& /*row*/) { return true; })];
  }

  void Resize(std::size_t size) {
    for (const Slot& slot : std::exchange(slots_, std::vector<Slot>(size))) {
      if (slot.row != nullptr)
        slots_[PositionOf(slot.hash, [](const PackedRow& /*row*/) { return false; })] = slot;
    }
  }

  std::vector<Slot> slots_ = std::vector<Slot>(kMinSlots);  // a power of two
  std::size_t rows_ = 0;
  std::size_t live_bytes_ = 0;
  std::size_t grow_at_percent_;
};

class RowIndex {
 public:
  explicit RowIndex(std::size_t shards) {
    // Shards fill evenly, so with one threshold they would all grow at once.
    for (std::size_t i = 0; i < shards; ++i) bytes_ += shards_.emplace_back(75 + i % 8).bytes();
  }

  PackedRow* Find(std::string_view key, std::uint32_t hash) const {
    return shards_[ShardOf(hash)].Find(key, hash);
  }
  bool Contains(std::uint32_t hash) const { return shards_[ShardOf(hash)].Contains(hash); }
  // The processor detects that the rest of a longer row is read.
  void PrefetchRow(std::uint32_t hash, std::size_t max_bytes = 512) const {
    shards_[ShardOf(hash)].PrefetchRow(hash, max_bytes);
  }
  void Prefetch(std::uint32_t hash) const { shards_[ShardOf(hash)].Prefetch(hash); }
  void Insert(PackedRow& row) { Change<&RowIndexShard::Insert>(row); }
  void Erase(PackedRow& row) { Change<&RowIndexShard::Erase>(row); }
  std::size_t bytes() const { return bytes_; }
  // The footprints of the indexed rows that had a value when they were last inserted.
  std::size_t live_bytes() const { return live_bytes_; }

 private:
  std::size_t ShardOf(std::uint32_t hash) const { return hash * shards_.size() >> 32; }

  template <auto kChange>
  void Change(PackedRow& row) {
    RowIndexShard& shard = shards_[ShardOf(row.hash())];
    bytes_ -= shard.bytes();
    live_bytes_ -= shard.live_bytes();
    (shard.*kChange)(row);
    live_bytes_ += shard.live_bytes();
    bytes_ += shard.bytes();
  }

  std::vector<RowIndexShard> shards_;
  std::size_t bytes_ = 0;
  std::size_t live_bytes_ = 0;
};

}  // namespace quorate
