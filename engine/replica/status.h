// engine/replica/status.h — read-only reports on replication, for clients and operators.
//
// Model: no decision about a log depends on them. `era` is the group's current era, if it has one.
#pragma once
#include <cstddef>

#include "engine/eventual/era.h"
#include "engine/eventual/figures.h"
#include "engine/replica/context.h"

namespace quorate {

// How far the replicas of an eventual namespace are apart.
EraFigures MeasureEra(const ReplicaView& view, Now now, const Raft& raft, const Era& era);
// How many other members are known to hold all of a client's writes. `token` came with its last reply, and `commit`
// was committed by then. In a strong namespace, only the leader knows of more than a majority.
std::size_t CountHolders(const Raft& raft, const Era* era, const Payload& token, Index commit);
// The voters that were heard recently, including this node if it votes.
std::size_t CountReachableVoters(const ReplicaView& view, const Raft& raft, MonoTime now);

// The members that are wanted: those of the catalogue, or before any change those of the system group.
NodeSet WantedMembers(const ReplicaView& view);
// Whether this node hears the member, and that one's disk is not stalled.
bool IsAvailable(const ReplicaView& view, NodeId member, MonoTime now);
// The wanted members that are not available.
NodeSet UnavailableMembers(const ReplicaView& view, MonoTime now);

}  // namespace quorate
