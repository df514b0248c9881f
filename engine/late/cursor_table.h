// engine/late/cursor_table.h — the cursors of late writes, and the cuts of ended eras.
//
// Model: one `LogEnds` for each era and branch (state.h). It can be large and rarely changes, so copies share it.
// Stored: beside the meta row (rows/meta_rows.h). Errors: a failed decoder for malformed bytes.
#pragma once
#include <cstdint>
#include <map>
#include <memory>
#include <utility>

#include "engine/eventual/log_ends.h"

namespace quorate {

class CursorTable {
 public:
  using Key = std::pair<std::uint32_t, NodeId>;
  using Map = std::map<Key, LogEnds>;

  bool empty() const { return map_ == nullptr; }
  // nullptr: there is none.
  const LogEnds* Find(std::uint32_t era, NodeId branch = {}) const;
  bool HasBranchIn(std::uint32_t era) const;
  Map ToMap() const { return empty() ? Map() : *map_; }
  void Assign(Map map);
  void Erase(std::uint32_t era);
  // In constant time. false if either was changed since the copy.
  bool IsCopyOf(const CursorTable& other) const { return map_ == other.map_; }

  void Encode(Encoder& encoder) const;
  static CursorTable Decode(Decoder& decoder);
  friend bool operator==(const CursorTable& a, const CursorTable& b) {
    return a.IsCopyOf(b) || (!a.empty() && !b.empty() && *a.map_ == *b.map_);
  }

 private:
  std::shared_ptr<const Map> map_;
};

}  // namespace quorate
