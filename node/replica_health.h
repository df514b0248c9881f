// node/replica_health.h — logs whether this node's replica of a namespace can be trusted.
#pragma once
#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "engine/health/health_monitor.h"
#include "node/journal.h"

namespace quorate {

// Logs each change of a replica's health once.
class HealthLog {
 public:
  explicit HealthLog(Journal& journal) : journal_(journal) {}

  void Look(const Replica& replica, const Raft& raft);

 private:
  Journal& journal_;
  std::map<GroupId, ReplicaHealth> unhealthy_;
};

}  // namespace quorate
