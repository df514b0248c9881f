// engine/kv/state_check.h — whether a state that was received in full is what was sent.
//
// Model: all of its rows are read once, a slice at a time, since there may be millions: their digests must add up to that of the
//   whole, and to those in its own meta row. Invariants: nothing is written.
// Errors: DataLoss for a state that is not right, the map's own.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "engine/map_port.h"
#include "engine/raft/types.h"
#include "engine/rows/quota.h"

namespace quorate {

class StateCheck {
 public:
  // `entry`: as of which the state is to be; `sum`: of the digests of all rows, as the sender had it, if there is one.
  StateCheck(MapSpace space, EntryId entry, std::optional<std::uint64_t> sum)
      : space_(space), entry_(entry), sum_(sum) {}

  // Reads about `bytes` more. true: it is finished, and right; false: there is more to read.
  absl::StatusOr<bool> GoOn(const MapPort& map, std::size_t bytes);

 private:
  absl::Status Compare(const MapPort& map) const;

  MapSpace space_;
  EntryId entry_;
  std::optional<std::uint64_t> sum_;
  std::size_t at_ = 0;  // which table is being read
  std::string from_;    // its next key
  struct Sums {
    std::uint64_t rows = 0;
    std::uint64_t sessions = 0;
    std::uint64_t history = 0;
    std::uint64_t late = 0;
    std::uint64_t all = 0;
    std::uint64_t row_count = 0;
    Size size;
  } sums_;
};

}  // namespace quorate
