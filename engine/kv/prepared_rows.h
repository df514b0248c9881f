// engine/kv/prepared_rows.h — what this node writes in an eventual era and its map does not hold yet.
//
// Model: by key, the latest write that was prepared, until the map has it or a later one. The next write finds it, though
//   the map does not: its version, and how much larger it makes the namespace.
// Invariants: `growth` is what merging all of them would add to the size of the rows, as the map has these now.
#pragma once
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "engine/base/payload.h"
#include "engine/eventual/entry.h"
#include "engine/rows/key_index.h"
#include "engine/rows/quota.h"

namespace quorate {

class PreparedRows {
 public:
  struct Row {
    RowRank rank;
    Version replaced;
    Payload entry;  // holds the key and the value
    std::string_view key;
    std::optional<std::string_view> value;  // nullopt: a delete
    std::uint64_t expiry_ms = 0;
    Size size;                   // {}: a delete
    Size stored;                 // of what the map has under this key
    std::string_view seen = {};  // in `entry`
  };

  // nullptr: there is none. Valid until the next change.
  const Row* Find(std::string_view key) const {
    const std::size_t number = numbers_.Find(key);
    return number == 0 ? nullptr : &rows_[number - 1];
  }
  void Put(Row row) {
    if (rows_.empty()) numbers_.Reseed(row.rank.version.ord);
    growth_ += row.size - row.stored;
    const std::size_t number = numbers_.Rebind(row.key, [this] { return rows_.size() + 1; });
    if (number > rows_.size()) return rows_.push_back(std::move(row));
    Row& earlier = rows_[number - 1];
    growth_ -= earlier.size - earlier.stored;
    earlier = std::move(row);
  }
  // The map has this under the key now.
  void OnStored(std::string_view key, const RowRank& rank, const Size& size) {
    const std::size_t number = numbers_.Find(key);
    if (number == 0) return;
    Row& row = rows_[number - 1];
    growth_ -= row.size - row.stored;
    if (rank >= row.rank) return Erase(number);
    row.stored = size;
    growth_ += row.size - row.stored;
  }
  void Clear() { *this = PreparedRows(); }

  const Size& growth() const { return growth_; }
  bool empty() const { return rows_.empty(); }
  std::span<const Row> rows() const { return rows_; }

 private:
  static constexpr std::size_t kKeptRows = 4096;  // the memory for more is freed after a burst

  void Erase(std::size_t number) {
    Row& row = rows_[number - 1];
    numbers_.Erase(row.key);
    if (number < rows_.size()) {
      row = std::move(rows_.back());
      numbers_.Assign(row.key, number);
    }
    rows_.pop_back();
    if (rows_.empty() && rows_.capacity() > kKeptRows) Clear();
  }

  std::vector<Row> rows_;
  KeyIndex<std::size_t> numbers_{0};  // the position in `rows_`, from 1
  Size growth_;
};

}  // namespace quorate
