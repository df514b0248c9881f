// engine/kv/prepared_rows.h — what this node writes in an eventual era and its map does not hold yet.
//
// Model: by key, the latest write that was prepared, until the map has it or a later one. The next write finds it, though
//   the map does not: its version, and how much larger it makes the namespace.
// Invariants: `growth` is what merging all of them would add to the size of the rows, as the map has these now.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/container/btree_map.h"
#include "engine/base/payload.h"
#include "engine/eventual/entry.h"
#include "engine/kv/quota.h"

namespace quorate {

class PreparedRows {
 public:
  struct Row {
    RowRank rank;
    Version replaced;
    Payload entry;                          // holds the value
    std::optional<std::string_view> value;  // nullopt: a delete
    std::uint64_t expiry_ms = 0;
    Size size;    // {}: a delete
    Size stored;  // of what the map has under this key
  };

  // nullptr: there is none. Valid until the next change.
  const Row* Find(std::string_view key) const {
    const auto found = rows_.find(key);
    return found == rows_.end() ? nullptr : &found->second;
  }
  void Put(std::string_view key, const Row& row) {
    const auto [at, is_new] = rows_.try_emplace(std::string(key));
    if (!is_new) growth_ -= at->second.size - at->second.stored;
    at->second = row;
    growth_ += row.size - row.stored;
  }
  // The map has this under the key now.
  void OnStored(std::string_view key, const RowRank& rank, const Size& size) {
    const auto found = rows_.find(key);
    if (found == rows_.end()) return;
    Row& row = found->second;
    growth_ -= row.size - row.stored;
    if (rank >= row.rank) {
      rows_.erase(found);
      return;
    }
    row.stored = size;
    growth_ += row.size - row.stored;
  }
  void Clear() {
    rows_.clear();
    growth_ = {};
  }

  const Size& growth() const { return growth_; }
  bool empty() const { return rows_.empty(); }
  const absl::btree_map<std::string, Row, std::less<>>& rows() const { return rows_; }

 private:
  absl::btree_map<std::string, Row, std::less<>> rows_;
  Size growth_;
};

}  // namespace quorate
