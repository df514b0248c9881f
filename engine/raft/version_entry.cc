#include "engine/raft/version_entry.h"

#include <algorithm>

#include "engine/base/prf.h"
#include "engine/raft/quorum.h"

namespace quorate {

ClusterVersion VersionSupportedBy(NodeId node, NodeId self, const PeerTable& peers,
                                  const Options& options, ClusterVersion in_use) {
  return std::max(in_use, node == self ? options.max_cluster_version : peers.VersionOf(node));
}

ClusterVersion VersionOfFounders(const StepContext& step, NodeId self,
                                 const Configuration& founders) {
  const auto is_linked = [&](NodeId node) {
    return node == self || step.peers.SessionOf(node) != LinkSession();
  };
  if (!IsQuorum(founders, is_linked)) return step.version;
  ClusterVersion version = step.options.max_cluster_version;
  for (const NodeId node : founders.Members()) {
    if (!is_linked(node)) continue;
    version =
        std::min(version, VersionSupportedBy(node, self, step.peers, step.options, step.version));
  }
  SOMETIMES(version > step.version && !std::ranges::all_of(founders.Members(), is_linked),
            "version.founded_by_majority");
  return version;
}

// Two clusters can have the same settings, but not the same readings of both clocks.
Payload VersionPayload(const StepContext& step, ClusterVersion version) {
  const std::uint64_t bits =
      Prf(step.options.seed, NameKey("cluster.id"), static_cast<std::uint64_t>(step.now.wall.ns),
          static_cast<std::uint64_t>(step.now.mono.ns));
  return Payload(EncodeClusterVersion(version, ClusterId(bits | 1U)));
}

}  // namespace quorate
