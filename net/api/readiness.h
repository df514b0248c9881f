// net/api/readiness.h — whether a node should get clients: its disk syncs, and all its replicas serve and have caught up.
#pragma once
#include <string>
#include <vector>

#include "net/api/call.h"

namespace quorate {

// The namespace's name; its ID if the catalogue does not have it.
std::string NameOfGroup(const Replica& replica, GroupId group);

// Whether this node leads and a quorum can take its entries, or it is connected to the leader.
bool HasPathToCommit(const Replica& replica, const Raft& raft);
// Whether this node leads and a quorum can take its entries, or it is connected to the leader and hears a majority.
bool HasWorkingQuorum(const Replica& replica, const Raft& raft, MonoTime now);

struct ReadinessCheck {
  std::string what;
  const char* problem = nullptr;  // nullptr: none
};

// Why this node's replica of the group is not ready; nullptr: it is (engine/health/health_monitor.h).
const char* WhyNotReady(const NodeContext& node, GroupId group);
// For how long the replica has lacked something that it knows of.
Duration LagOfReplica(const NodeContext& node, GroupId group);
// The disk, the catalogue, and each namespace.
std::vector<ReadinessCheck> CheckReadiness(const NodeContext& node);
bool IsReady(const NodeContext& node);

}  // namespace quorate
