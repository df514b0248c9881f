// engine/raft/version_entry.h — the entries of the system group that raise the cluster version (engine/version.h).
#pragma once
#include "engine/raft/configuration.h"
#include "engine/raft/outbox.h"

namespace quorate {

// The highest version that the node has announced over its current link, and at least `in_use`.
ClusterVersion VersionSupportedBy(NodeId node, NodeId self, const PeerTable& peers,
                                  const Options& options, ClusterVersion in_use);

// The version of a new cluster: the highest that all linked founders support, if they are a majority.
ClusterVersion VersionOfFounders(const StepContext& step, NodeId self,
                                 const Configuration& founders);

// It proposes a new cluster ID, too. The catalogue keeps the first one.
Payload VersionPayload(const StepContext& step, ClusterVersion version);

}  // namespace quorate
