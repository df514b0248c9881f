// engine/replica/version_driver.h — raises the cluster version (engine/version.h) once every member supports it.
#pragma once
#include <map>
#include "engine/replica/context.h"
#include "engine/version.h"

namespace quorate {

class PeerVersions {
 public:
  void Observe(NodeId peer, LinkSession session, ClusterVersion supported);
  // Version 1 for a peer that is unreachable or has announced nothing.
  ClusterVersion SupportedBy(NodeId peer, const PeerTable& links) const;

 private:
  struct Announcement {
    LinkSession session;
    ClusterVersion supported;
  };
  std::map<NodeId, Announcement> announcements_;
};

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
