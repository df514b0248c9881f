// sim/scenario/aim_handicaps.h — the trouble that a cluster already has when an aimed protocol starts.
//
// Model: most guards of a protocol decide nothing in a healthy cluster. A *handicap* begins before the protocol and lasts into it,
//   and any handicap combines with any protocol. One that needs a fault that `aim.faults` lacks is left out.
#pragma once
#include "sim/scenario/aim_recipes.h"

namespace quorate::sim {

// Adds up to two. These functions advance `now_ns` until the handicap has had its effect.
void AddHandicaps(AimedRunDraft& run);

// One node misses writes, and another becomes unreachable as it returns. With three voters, only `holder` can then pass them on.
void LeaveOneCopy(AimedRunDraft& run, NodeId holder);
// The node's eventual writes reach no peer, while all else does.
void WithholdWrites(AimedRunDraft& run, const NodeRef& node);
// The node restarts in isolation with a clock that is ahead, and writes by that clock.
void WriteAheadOfTime(AimedRunDraft& run, NodeId node);

}  // namespace quorate::sim
