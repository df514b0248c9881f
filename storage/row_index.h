// storage/row_index.h — finds a packed row by its key.
//
// Model: a hash table with linear probing. A lookup touches one cache line of the table, which can be prefetched. Erasing
//   leaves no marker behind, so a table with constant turnover is never rebuilt; Abseil's sets stall for that.
// Invariants: exactly the rows in the table have `is_indexed` set. Its size depends on the number of rows alone.
#pragma once
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <utility>
#include <vector>

#include "storage/row_chunk.h"

namespace quorate {

class RowIndex {
 public:
  // nullptr: there is none.
  PackedRow* Find(std::string_view key, std::uint32_t hash) const {
    return slots_[PositionOf(hash, [key](const PackedRow& row) { return row.key() == key; })].row;
  }
  // Most likely the row of the key with this hash. It reads no row.
  const PackedRow* Guess(std::uint32_t hash) const {
    return slots_[PositionOf(hash, [](const PackedRow& /*row*/) { return true; })].row;
  }
  void Prefetch(std::uint32_t hash) const { __builtin_prefetch(&slots_[hash & mask()]); }

  // Replaces the row with the same key, if there is one.
  void Insert(PackedRow& row) {
    if (4 * rows_ >= 3 * slots_.size()) Resize(2 * slots_.size());
    const auto has_key = [&row](const PackedRow& other) { return other.key() == row.key(); };
    Slot& slot = slots_[PositionOf(row.hash(), has_key)];
    if (slot.row == nullptr) {
      ++rows_;
    } else {
      slot.row->is_indexed = false;
    }
    slot = {&row, row.hash()};
    row.is_indexed = true;
  }

  // Requires: the row is indexed.
  void Erase(PackedRow& row) {
    std::size_t hole = PositionOf(row.hash(), [&row](const PackedRow& in) { return &in == &row; });
    REQUIRE(slots_[hole].row == &row);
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

 private:
  static constexpr std::size_t kMinSlots = 8;
  struct Slot {
    PackedRow* row = nullptr;
    std::uint32_t hash = 0;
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

  void Resize(std::size_t size) {
    for (const Slot& slot : std::exchange(slots_, std::vector<Slot>(size))) {
      if (slot.row != nullptr)
        slots_[PositionOf(slot.hash, [](const PackedRow& /*row*/) { return false; })] = slot;
    }
  }

  std::vector<Slot> slots_ = std::vector<Slot>(kMinSlots);  // a power of two
  std::size_t rows_ = 0;
};

}  // namespace quorate
