// storage/recovery/take_back.h — copies lost states back from a state store that was set aside.
//
// Model: the source may silently lack rows or show older ones (state/rocks_lenient.h). A state is *whole* if its rows,
//   sessions and history match the digests in its meta row. It may still be an old one, so it must also fit the log, which
//   then replays the rest. The indexes of tombstones and expiry times are in no digest, and are derived from the rows.
// Invariants: the meta row is copied last, and only if what was copied matches it. Until then the state stays lost.
// Errors: those of the destination. A state that the source cannot supply is left as it is. Threads: one.
#pragma once
#include <cstdint>
#include <vector>

#include "storage/recovery/recovery.h"

namespace quorate {

// Reads the whole state, and returns its size in bytes. DataLoss: it is not whole.
absl::StatusOr<std::uint64_t> MeasureWholeState(const MapPort& source, const MapSpace& space);
// Whether the node could serve all its namespaces from `source` and the log.
bool HasAllStates(const LogStore& log, MapStore& source, const KvLimits& limits);

struct TakeBackSource {
  MapStore& map;
  const Kv& files;  // under `map`; its `damage` is set once a read has skipped anything
};
struct TakeBackTarget {
  MapStore& map;
  const LostRanges& lost;
  std::uint64_t free_bytes = UINT64_MAX;  // a larger state is not copied
};
struct TakenBack {
  std::vector<GroupId> groups;
  std::vector<MapSpace> awaited;  // would be of use, but are not whole in the source, or too large
};
// Copies each state that the target has lost, wholly or in part, or of which it has an older version.
absl::StatusOr<TakenBack> TakeBackStates(const LogStore& log, TakeBackSource source,
                                         TakeBackTarget target, const KvLimits& limits);

}  // namespace quorate
