// engine/rows/key_index.h — finds a value by key, several times faster than an ordered map of strings.
//
// Model: a hash table that cannot be iterated, so no result depends on its order or its seed. The seed only keeps clients
//   from choosing keys that collide. Keys are views, and must outlive the index.
#pragma once
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <utility>
#include <vector>

#include "engine/base/bytes.h"
#include "engine/base/check.h"

namespace quorate {

// `Value{}` stands for no value.
template <class Value>
class KeyIndex {
 public:
  explicit KeyIndex(std::uint64_t seed) : seed_(seed) {}

  // Requires: it is empty.
  void Reseed(std::uint64_t seed) {
    REQUIRE(size_ == 0);
    seed_ = seed;
  }

  Value Find(std::string_view key) const {
    return size_ == 0 ? Value{} : cells_[PositionOf(DigestOf(key, seed_), key)].value;
  }
  // The key's value. If there is none yet, `make()` returns it.
  template <class Make>
  Value FindOrAdd(std::string_view key, const Make& make) {
    return CellOf(key, make).value;
  }
  // Likewise. From now on the index refers to these bytes of the key, and no longer to earlier ones.
  template <class Make>
  Value Rebind(std::string_view key, const Make& make) {
    Cell& cell = CellOf(key, make);
    cell.key = key;
    return cell.value;
  }
  void Assign(std::string_view key, Value value) {
    CellOf(key, [value] { return value; }).value = value;
  }
  // Requires: the key has a value.
  void Erase(std::string_view key) {
    const std::size_t mask = cells_.size() - 1;
    std::size_t hole = PositionOf(DigestOf(key, seed_), key);
    REQUIRE(cells_[hole].value != Value{});
    // A later key moves into the hole if its probe passes there.
    for (std::size_t at = (hole + 1) & mask; cells_[at].value != Value{}; at = (at + 1) & mask) {
      if (((at - cells_[at].digest.value) & mask) >= ((at - hole) & mask))
        cells_[std::exchange(hole, at)] = cells_[at];
    }
    cells_[hole] = {};
    --size_;
  }
  // Makes room for so many more keys.
  void Reserve(std::size_t more) {
    std::size_t capacity = std::max<std::size_t>(cells_.size(), 4);
    while (capacity < 2 * (size_ + more)) capacity *= 2;
    if (capacity == cells_.size()) return;
    for (const Cell& cell : std::exchange(cells_, std::vector<Cell>(capacity))) {
      if (cell.value != Value{}) cells_[PositionOf(cell.digest, cell.key)] = cell;
    }
  }
  void Clear() {
    cells_.clear();
    size_ = 0;
  }

 private:
  struct Cell {
    Digest digest;
    std::string_view key;
    Value value = {};
  };

  template <class Make>
  Cell& CellOf(std::string_view key, const Make& make) {
    if (2 * size_ >= cells_.size()) Reserve(size_ + 1);
    const Digest digest = DigestOf(key, seed_);
    Cell& cell = cells_[PositionOf(digest, key)];
    if (cell.value != Value{}) return cell;
    ++size_;
    return cell = {digest, key, make()};
  }

  // Of the key, or of the free cell where it belongs.
  std::size_t PositionOf(Digest digest, std::string_view key) const {
    const std::size_t mask = cells_.size() - 1;
    std::size_t at = digest.value & mask;
    while (cells_[at].value != Value{} && (cells_[at].digest != digest || cells_[at].key != key))
      at = (at + 1) & mask;
    return at;
  }

  std::uint64_t seed_;
  std::vector<Cell> cells_;  // a power of two, at most half of them in use
  std::size_t size_ = 0;
};

}  // namespace quorate
