// sim/history/cells.h — the state that a linearizability search runs operations on.
//
// Model: the cells of one problem, with an undo log and an incremental hash. An operation is applied
//   only if the state explains its reply.
// Errors: none. Threads: none.
#pragma once
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "sim/history/wgl.h"

namespace quorate::sim {

// The exclusive-or of one number per member of a set (Zobrist hashing).
struct SetHash {
  std::uint64_t a = 0;
  std::uint64_t b = 0;
  friend bool operator==(const SetHash&, const SetHash&) = default;
  void Toggle(const SetHash& other) {
    a ^= other.a;
    b ^= other.b;
  }
};

// The results of appends, without their text. A result matters only while it is a prefix of a value in the history,
// so it is a range of those values in sorted order, and a length. All other results are one value that no read can
// return: orders that differ only in such results reach the same state.
class Concatenations {
 public:
  explicit Concatenations(const ValueTable& values);

  ValueId Append(ValueId base, ValueId suffix);
  // Whether appends can turn `from` into the history's value `to`.
  bool IsPrefix(ValueId from, ValueId to) const;

 private:
  // IDs from here on are proper prefixes of the history's values.
  static constexpr ValueId kUnreadable = ValueId{1} << 31;
  struct Prefix {
    std::uint32_t first = 0;  // positions in `sorted_`
    std::uint32_t end = 0;
    std::size_t length = 0;
  };
  const Prefix& PrefixOf(ValueId value) const;
  Prefix Extend(const Prefix& base, std::string_view suffix) const;

  const ValueTable& values_;
  std::vector<ValueId> sorted_;
  std::vector<Prefix> of_values_;                                        // by ID
  std::vector<Prefix> of_prefixes_;                                      // by ID - kUnreadable
  absl::btree_map<std::pair<std::uint32_t, std::size_t>, ValueId> ids_;  // by first and length
};

class Cells {
 public:
  explicit Cells(Problem& problem);

  const SetHash& hash() const { return hash_; }
  ValueId value(CellId id) const { return cells_[id].value; }
  // nullopt: the problem has no appends.
  const std::optional<Concatenations>& concatenations() const { return concatenations_; }

  // Applies `op` if its reply can be explained here; otherwise changes nothing.
  bool Try(const SearchOp& op);
  std::size_t Position() const { return changes_.size(); }
  void BackTo(std::size_t position);

 private:
  enum class Truth : std::uint8_t { kNo, kMaybe, kYes };
  struct Cell {
    ValueId value = kAbsent;
    Version version;  // {} if absent or not known
  };
  struct Change {
    CellId cell;
    Cell was;
  };

  static SetHash HashOf(CellId id, const Cell& cell);
  bool TryHere(const SearchOp& op);
  // An open cell holds what its era began with, and no reply has shown the value yet.
  bool IsOpen(CellId id) const { return cells_[id].value >= kSomeRow; }
  bool IsOfAnEarlierEra(const Version& version) const { return version.era < problem_.based_era; }
  Truth Holds(const CellTest& test);
  Truth HoldsOfOpen(const CellTest& test) const;
  void Settle(const CellTest& test);
  bool Sees(const CellSight& sight);
  bool SeesOpen(const CellSight& sight);
  bool Write(const CellWrite& write);
  void Set(CellId id, const Cell& cell);
  void Replace(CellId id, const Cell& cell);

  Problem& problem_;
  std::optional<Concatenations> concatenations_;
  std::vector<Cell> cells_;
  std::vector<Change> changes_;
  SetHash hash_;
};

}  // namespace quorate::sim
