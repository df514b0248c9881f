// engine/eventual/merge.h — what a write of an eventual era does to the row that stands there.
//
// Model: of two versions of a key the greater one stays, whole, with its value, its expiry and what it replaced.
//   Of two rows with the same version, the one with the later refresh stays (`RowRank`).
//   Versions of different writes differ, so merging is commutative, associative and idempotent, and equal sets of
//   entries leave equal bytes, in whatever order and however often they came.
// What is lost is counted: a value lost to a write that was made without knowledge of it is a *conflict*. It is seen
//   wherever the two meet, whichever of them comes first. (A delete that is lost so is none: who writes where a
//   tombstone was collected cannot name it.)
// Errors: a status from the map, or for stored bytes that are no row.
// Source: last writer wins by a total order; ties by arrival never converge (docs/internals/eventual.md).
#pragma once
#include <cstdint>
#include <vector>

#include "absl/status/status.h"
#include "engine/eventual/entry.h"
#include "engine/rows/overlay.h"

namespace quorate {

struct MergeCounts {
  std::uint64_t won = 0;        // writes that stand there now
  std::uint64_t lost = 0;       // writes that found a later version
  std::uint64_t repeated = 0;   // writes that were there already
  std::uint64_t conflicts = 0;  // of those that won or lost: a value, and neither knew of the other
  friend bool operator==(const MergeCounts&, const MergeCounts&) = default;
};

// Merges the writes of one entry. Their keys outlive the overlay. `lost`: gets the values that are lost in conflicts, as rows
// of Table::kLost; nullptr: they are counted only.
absl::Status Merge(const Version& version, std::span<const EventualWrite> writes, RowOverlay& rows,
                   MergeCounts& counts, std::vector<MapChange>* lost = nullptr);

}  // namespace quorate
