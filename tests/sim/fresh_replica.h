// tests/sim/fresh_replica.h — a replica for the tests of checkers that look at one.
#pragma once
#include "engine/replica.h"
#include "tests/cluster/fake_log.h"

namespace quorate::sim {

// The first of `members` in a new cluster, not yet started.
inline Replica FreshReplica(const NodeSet& members) {
  FakeLog log;
  log.Bootstrap(ConfigurationOf(members));
  return {log.Recover({1, members.front(), Incarnation(1)}), Options{}};
}

}  // namespace quorate::sim
