// engine/repair/disputed_rows.h — the rows on which the donors of a rebuild disagree.
//
// Model: donors are at different positions, so one may have the right version of one lost row, and another that of the
//   next. This keeps the versions of each row that a donor has replaced or removed. A digest is a sum over rows, so the
//   versions that give the target's digest can be searched for without reading the state.
// Invariants: memory and the time of a search are bounded. Past the bounds, a search finds nothing.
#pragma once
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "engine/map_port.h"

namespace quorate {

// For the tables of one digest.
class DisputedRows {
 public:
  static constexpr std::size_t kMaxRows = 1024;
  static constexpr std::size_t kMaxBytes = std::size_t{4} << 20;
  // A search tries at most the square of this, so a wrong combination matches with a probability of 2^-40.
  static constexpr std::size_t kMaxSumsPerHalf = 4096;

  // Call these for every change of the new state. A replacement is a removal, then an addition.
  void OnRemoved(Table table, const MapRow& row);
  void OnAdded(Table table, const MapRow& row);

  // The changes of disputed rows that add `difference` to the digest, modulo 2^64. Empty: none were found.
  [[nodiscard]] std::vector<MapChange> FindChanges(std::uint64_t difference) const;

 private:
  struct Row {
    std::uint64_t current = 0;                      // its part of the digest; 0 while it is absent
    std::map<std::uint64_t, std::string> versions;  // the values, by their part of the digest
  };

  void KeepVersion(Row& row, std::uint64_t digest, const MapRow& version);
  [[nodiscard]] std::vector<MapChange> Search(std::uint64_t difference, bool may_be_absent) const;

  std::map<std::pair<Table, std::string>, Row> rows_;
  std::size_t bytes_ = 0;
};

}  // namespace quorate
