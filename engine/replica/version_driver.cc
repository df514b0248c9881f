#include "engine/replica/version_driver.h"
#include "engine/base/prf.h"

#include <algorithm>

namespace quorate {
namespace {

// Two clusters can have the same settings, but not the same readings of both clocks.
ClusterId NewClusterId(const StepContext& step) {
  const std::uint64_t bits =
      Prf(step.options.seed, NameKey("cluster.id"), static_cast<std::uint64_t>(step.now.wall.ns),
          static_cast<std::uint64_t>(step.now.mono.ns));
  return ClusterId(bits | 1U);
}

}  // namespace

void PeerVersions::Observe(NodeId peer, LinkSession session, ClusterVersion supported) {
  announcements_[peer] = {session, supported};
}

ClusterVersion PeerVersions::SupportedBy(NodeId peer, const PeerTable& links) const {
  const auto found = announcements_.find(peer);
  if (found == announcements_.end() || found->second.session != links.SessionOf(peer))
    return kClusterVersion1;
  return found->second.supported;
}

ClusterVersion VersionDriver::SupportedBy(const ReplicaView& view, NodeId node) const {
  const ClusterVersion announced =
      node == view.self() ? view.options.max_cluster_version : peers_.SupportedBy(node, view.peers);
  return std::max(announced, view.catalogue.version());
}

// Members that are being added or removed count, too. So do those of an entry that is not applied yet.
void VersionDriver::RaiseClusterVersion(ReplicaContext& context) const {
  StepContext& step = context.step;
  const Catalogue& catalogue = context.catalogue;
  ClusterVersion version = step.options.max_cluster_version;
  if (version <= catalogue.version()) return;
  Raft& system = context.groups.at(kSystemGroup);
  if (!system.leads() || system.applied() < system.log().last().index || step.space == Space::kLow)
    return;
  const auto limit_by = [&](NodeId node) {
    version = std::min(version, SupportedBy(context.view(), node));
  };
  // A node that was forced into a new cluster still has the members of the old one in its catalogue.
  if (system.configuration().ordered_at <= catalogue.members_at()) {
    for (const auto& member : catalogue.members()) limit_by(member.first);
  }
  for (const NodeId node : system.configuration().Members()) limit_by(node);
  if (version <= catalogue.version()) return;
  SOMETIMES(system.log().last().index > Index(1), "version.raised_late");
  const ClusterId id = version >= kClusterVersion4 ? NewClusterId(step) : ClusterId();
  system.ProposeOwn(step, EntryKind::kClusterVersion, Payload(EncodeClusterVersion(version, id)));
}

}  // namespace quorate
