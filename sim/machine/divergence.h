// sim/machine/divergence.h — makes the state of a strong replica diverge, and judges what the replicas do about it.
//
// Model: the fault is a stray tombstone under a key that no client uses, with the stored digest adjusted to match. Clients cannot
//   see it, so every check of their replies stays in force. Whether a state has diverged is read from the simulated disk, never
//   from the engine; a snapshot carries the stray row to its receiver.
// Reported ids: those of `Check::kSameState`.
#pragma once
#include <cstdint>
#include <optional>
#include <span>

#include "engine/replica.h"
#include "sim/check/violation.h"
#include "storage/mem_kv.h"
#include "storage/state/map_store.h"

namespace quorate::sim {

// Adds the node's stray row to the first strong namespace that has none, durably. Returns that namespace.
std::optional<GroupId> AddStrayRow(MapStore& map, NodeId node);
// Flips a bit in a value of the first eventual namespace that has one, likewise. Clients can see that.
std::optional<GroupId> ChangeEventualRow(MapStore& map);
// What the stray rows of `space` add to its digest; 0 if it has none.
std::uint64_t DigestOfStrayRows(const MemKv& map, const MapSpace& space);
// Whether the replica's current state holds a stray row.
bool HasDiverged(const Raft& raft, const MemKv& map);

// After a step: a replica discards only a state that has diverged.
void CheckDiscarded(Verdicts& verdicts, const Replica& replica, const MemKv& map);
// After a step that took client requests: no query is evaluated on a discarded state.
void CheckNotServed(Verdicts& verdicts, const Replica& replica);

struct ReplicaOnDisk {
  const Raft* raft;
  const MemKv* map;
};
// A replica that has diverged although the healthy ones among `replicas` are a majority of independent witnesses.
std::optional<NodeId> FindUnrepaired(std::span<const ReplicaOnDisk> replicas,
                                     const Configuration& members);

}  // namespace quorate::sim
