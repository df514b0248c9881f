// engine/health/route.h — where a node sends the clients of a namespace, and whether it keeps its own.
//
// Model: clients are sent to the leader, but only while this node hears it; a leader must hear a majority. Without such a
//   leader, an election gets one election timeout to finish, unless the node is partitioned. After that, a node gives up
//   a strong namespace, and sends the clients of an eventual one to itself.
// Invariants: a node that sends clients to itself serves them. A pending route has no target.
// Time: it has no timer, and is right even in the first step after a pause of the process.
// Source: docs/use/failover.md.
#pragma once
#include "engine/health/health_monitor.h"

namespace quorate {

struct Route {
  NodeId target;            // 0: none is known
  bool is_pending = false;  // an election may soon bring a target
  bool serves = false;      // false: this node's clients should move to another node
  friend bool operator==(const Route&, const Route&) = default;
};

Route RouteOf(const Replica& replica, const HealthMonitor& health, GroupId group, MonoTime now);

}  // namespace quorate
