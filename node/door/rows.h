// node/door/rows.h — the rows that a transaction has read, and what its commands make of them.
//
// Model: commands read and change these copies one after the other. What comes of it takes effect as one conditional batch:
//   all rows must still be as they were read.
// Units: milliseconds since 1970. Errors: none.
#pragma once
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "engine/base/check.h"
#include "engine/kv/command.h"
#include "node/door/cluster_date.h"

namespace quorate {

class Rows {
 public:
  explicit Rows(ClusterDate date) : date_(date) {}

  struct Cell {
    std::optional<std::string> value;  // nullopt: there is no such row
    std::uint64_t expiry_ms = 0;       // 0 = never
    Version version;                   // as read
    bool is_changed = false;
    bool is_deleted = false;      // or was to be, if it had been there
    mutable bool counts = false;  // what a command did follows from it
  };

  void Add(std::string_view key, Cell cell) {
    cells_.try_emplace(std::string(key), std::move(cell));
  }

  // Requires: the key is one of the command's.
  const Cell& At(std::string_view key) const {
    const Cell& cell = cells_.find(key)->second;
    cell.counts = true;
    return cell;
  }
  // With an expiry that is over already the row goes at once.
  void Put(std::string_view key, std::string value, std::uint64_t expiry_ms) {
    if (IsOver(expiry_ms, date_.now_ms)) return Change(key, std::nullopt, 0);
    Change(key, std::move(value), expiry_ms);
  }
  void Delete(std::string_view key) {
    if (At(key).value) Change(key, std::nullopt, 0);
    cells_.find(key)->second.is_deleted = true;
  }

  // Whether to write, or what, follows from what was read: that has no meaning where writes come in no order.
  void DependOnOrder() { depends_on_order_ = true; }
  bool depends_on_order() const { return depends_on_order_; }

  ClusterDate date() const { return date_; }
  const std::map<std::string, Cell, std::less<>>& cells() const { return cells_; }

 private:
  void Change(std::string_view key, std::optional<std::string> value, std::uint64_t expiry_ms) {
    Cell& cell = cells_.find(key)->second;
    cell.value = std::move(value);
    cell.expiry_ms = expiry_ms;
    cell.is_changed = true;
  }

  const ClusterDate date_;
  std::map<std::string, Cell, std::less<>> cells_;
  bool depends_on_order_ = false;
};

}  // namespace quorate
