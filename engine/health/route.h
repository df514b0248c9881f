// engine/health/route.h — where a node sends the clients of a namespace, and whether it keeps its own.
//
// Model: clients are sent to the leader, but only while this node hears it; a leader must hear a majority. Without such a
//   leader, an election gets one election timeout to finish, unless the node is partitioned. After that, a node gives up
//   a strong namespace, and keeps the clients that it has of an eventual one.
// Invariants: a target is an elected leader. A node that sends clients to itself serves them. A pending route has no target.
// Time: it has no timer, and is right even in the first step after a pause of the process.
// Source: docs/use/failover.md.
#pragma once
#include "engine/health/health_monitor.h"

namespace quorate {

// Whether this node leads and a quorum can take its entries, or it is connected to the leader.
bool HasPathToCommit(const Replica& replica, const Raft& raft);

// What `quorate health`, the metric `namespace_quorum_reachable` and its alert say about the quorum.
bool HasQuorum(const Replica& replica, const Raft& raft, MonoTime now);

Route RouteOf(const Replica& replica, const HealthMonitor& health, GroupId group, MonoTime now);

}  // namespace quorate
