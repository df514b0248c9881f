// node/readiness.h — whether a node should get clients: its disk syncs, and all its replicas serve and have caught up.
#pragma once
#include <string>
#include <vector>

#include "node/api/call.h"

namespace quorate {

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
