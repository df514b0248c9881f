// sim/check/invariants/flow_control.h — a leader's record of its peers is true (I-12, I-13), and
// queues and batches stay within their limits (I-82, RES-8).
#pragma once
#include "sim/check/invariants/ghost_cluster.h"

namespace quorate::sim {

void CheckPeerProgress(const GhostReplica& leader, const GroupView& view);
void CheckLeaderQueues(const GhostReplica& leader, const GroupView& view);
void CheckPendingRequests(const ObservedStep& step);
void CheckBatchSize(const GhostReplica& replica, const AppendRequest& append);
void CheckBatchSize(const GhostReplica& replica, const Apply& apply);
void CheckBatchSize(const GhostNode& node, const MergeEntries& merge);

}  // namespace quorate::sim
