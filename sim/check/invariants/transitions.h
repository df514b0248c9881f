// sim/check/invariants/transitions.h — how one step may change a replica's term, vote, role and
// indexes (I-2, I-3, I-8, I-20, I-21).
#pragma once
#include "sim/check/invariants/ghost_cluster.h"

namespace quorate::sim {

void CheckHardStateWrite(const GhostReplica& replica, const HardState& next);
void CheckTermSent(const ObservedStep& step, const GhostReplica& replica, const Send& send);

// These require `replica.has_view`.
void CheckNothingDecreases(const GhostReplica& replica, const GroupView& view);
void CheckRoleChange(const GhostReplica& replica, const GroupView& view);
void CheckTermChange(const ObservedStep& step, const GhostReplica& replica, const GroupView& view);

}  // namespace quorate::sim
