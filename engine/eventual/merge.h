// engine/eventual/merge.h — what a write of an eventual era does to the row that stands there.
//
// Model: of two versions of a key the greater one stays, whole, with its value, its expiry and what it replaced.
//   Of two rows with the same version, the one with the later refresh stays (`RowRank`).
//   Two boots of a node can issue the same version; the content of the rows then decides. So merging is commutative, associative and idempotent, and equal sets of
//   entries leave equal bytes, in whatever order and however often they came.
//   A write that loses to one that has not seen it (seen.h) is a *conflict*, unless both are deletes. It is found wherever
//   the two meet, in either order.
// Errors: a status from the map, or for stored bytes that are no row.
// Source: last writer wins by a total order; ties by arrival never converge (docs/internals/eventual.md).
#pragma once
#include <cstdint>
#include <vector>

#include "absl/status/status.h"
#include "engine/eventual/conflict.h"
#include "engine/eventual/entry.h"
#include "engine/rows/overlay.h"

namespace quorate {

struct MergeCounts {
  std::uint64_t won = 0;        // writes that stand there now
  std::uint64_t lost = 0;       // writes that found a later version
  std::uint64_t repeated = 0;   // writes that were there already
  std::uint64_t conflicts = 0;  // of those that won or lost
  friend bool operator==(const MergeCounts&, const MergeCounts&) = default;
};

struct FoundConflicts {
  bool keeps_values = false;
  // Of the collections that this replica has applied, if it merges the entries for the first time; else 0. Only a restored node
  // has writes from before it.
  std::uint64_t horizon = 0;
  std::vector<Conflict> records = {};
  Stamp lost_refresh = {};  // as in `Coverage`
  bool has_seen = false;    // one of the writes has `seen`
};

// Merges the writes of one entry. Their keys outlive the overlay. `stripped`: as in `EraCleanup`.
absl::Status Merge(const Version& version, std::span<const EventualWrite> writes, RowOverlay& rows,
                   MergeCounts& counts, FoundConflicts* conflicts = nullptr,
                   std::string_view stripped = {});

}  // namespace quorate
