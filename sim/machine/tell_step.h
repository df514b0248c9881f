// sim/machine/tell_step.h — a node's step as lines of the trace.
//
// Model: the input, then one line for each group that it touched, then one for each effect. A group's line is its role
//   followed by pairs of a name and a value without spaces. sim/report/timeline.h reads these lines.
// Errors: none.
#pragma once
#include <string>

#include "engine/replica.h"
#include "sim/shared/trace.h"

namespace quorate::sim {

struct HistoryState;

// "Applied g0 upto=7"
std::string TellInput(const Input& input);
// "  g0 leader term 2 last 7@2 durable 7 commit 7 applied 6 vote n1"
std::string TellGroup(const Replica& replica, const Raft& raft);
// Each effect is followed by its contents (entry_contents.h). Also names each namespace that the effects create.
void TraceEffects(Trace& trace, NodeId node, const Replica& replica, const Effects& effects);
// The leases that committed entries have granted, renewed or ended, from the reference model before and after them.
void TraceLeases(Trace& trace, GroupId group, const HistoryState& before,
                 const HistoryState& after);

}  // namespace quorate::sim
