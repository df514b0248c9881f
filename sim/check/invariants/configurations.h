// sim/check/invariants/configurations.h — configurations change one at a time, and the last one in
// the log is active (I-24 to I-26).
#pragma once
#include "sim/check/invariants/ghost_cluster.h"

namespace quorate::sim {

// Checks and records a new configuration. `preceding` are the entries before it in its record, which
// the written log does not hold yet.
void OnConfigurationCreated(const ObservedStep& step, const GhostReplica& replica,
                            const Entry& entry, std::span<const GhostEntry> preceding);
void CheckActiveConfiguration(const GhostReplica& replica, const GroupView& view);

}  // namespace quorate::sim
