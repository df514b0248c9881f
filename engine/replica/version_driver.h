// engine/replica/version_driver.h — raises the cluster version (engine/version.h) once every member supports it.
#pragma once
#include "engine/replica/context.h"
#include "engine/version.h"

namespace quorate {

class VersionDriver {
 public:
  void OnNotice(NodeId from, LinkSession session, const VersionNotice& notice) {
    peers_.Observe(from, session, notice.supported);
  }
  // The highest version that the node has announced over its current link, and at least the cluster's.
  ClusterVersion SupportedBy(const ReplicaView& view, NodeId node) const;
  // Proposes a higher version, if this node leads the system group and every member supports one.
  void RaiseClusterVersion(ReplicaContext& context) const;

 private:
  PeerVersions peers_;
};

}  // namespace quorate
