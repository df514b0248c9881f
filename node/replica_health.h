// node/replica_health.h — whether this node's replica of a namespace can be trusted, for metrics, status and the log.
#pragma once
#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "engine/replica.h"
#include "node/journal.h"

namespace quorate {

enum class ReplicaHealth : std::uint8_t {
  kOk,
  kLost,      // the state store lacks the namespace; a snapshot is awaited
  kDiverged,  // a majority has a different state; a snapshot is awaited
  kMismatch,  // another member has a different state, and this replica is not outvoted
};
const char* NameOf(ReplicaHealth health);
ReplicaHealth HealthOf(const Replica& replica, const Raft& raft);

// The namespace's name; its ID if the catalogue does not have it.
std::string NameOfGroup(const Replica& replica, GroupId group);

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
