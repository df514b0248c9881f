// engine/replica/context.h — what the parts of a replica share.
//
// Model: no part keeps a reference to another, so a replica can be copied. It passes a context to each call instead.
//   A context is valid only during that call.
#pragma once
#include "engine/catalogue.h"
#include "engine/raft/outbox.h"
#include "engine/replica/group_set.h"
#include "engine/time/time_floor.h"

namespace quorate {

class EraTable;
class LateLogs;

// For queries, which also run between steps.
struct ReplicaView {
  const Identity& identity;
  const Options& options;
  const PeerTable& peers;
  const GroupSet& groups;
  const Catalogue& catalogue;
  const ClusterClock& clock;
  PersistSeq durable;  // the latest write that is durable
  const LateLogs& late;
  BootId boot_id;

  NodeId self() const { return identity.node; }
  // Whose logs this node appends to; {}: it has no origin yet. During the replay of the catalogue it may be out of date.
  WriterId writer() const {
    const OriginId origin = catalogue.OriginOf(self(), identity.incarnation);
    return {origin, origin == OriginId() ? BootId() : boot_id};
  }
};

// For the handlers of a step.
struct ReplicaContext {
  StepContext& step;
  const Identity& identity;
  BootNumber boot;
  GroupSet& groups;
  const Catalogue& catalogue;
  TimeFloor& time_floor;
  const PersistSeq& durable;
  const bool& is_removed;  // this node, from the cluster
  LateLogs& late;
  const EraTable& eras;
  BootId boot_id;

  NodeId self() const { return identity.node; }
  ReplicaView view() const {
    return {identity,   step.options, step.peers, groups, catalogue,
            step.clock, durable,      late,       boot_id};
  }
};

}  // namespace quorate
