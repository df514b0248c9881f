// engine/eventual/report_builder.h — fills in this node's report (`EraHave`) to a peer.
//
// Invariants: a report names only durable entries. During a replay the node sends none, unless it awaits a snapshot.
// Changes in the core: the report schedule.
#pragma once
#include "engine/eventual/era_core.h"
#include "engine/eventual/own_writes.h"

namespace quorate {

// At the end of each step. Requires: the link is up.
void SendReportIfDue(EraContext& context, EraCore& core, const OwnWrites& writes,
                     const PeerReport& peer);

// A restored node accepts entries until it learns again of a fence that it has forgotten. Those are not in the cut.
bool AreReportsProvisional(const EraContext& context, const EraCore& core);

}  // namespace quorate
