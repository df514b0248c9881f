// engine/peer/peers.h — what a node knows of its links.
//
// Model: per peer the life of the process at the other end and the life of the link to it. A frame of
//   another session is dropped, and what a step sends is stamped with the session as it was then: so an
//   answer of an earlier boot or session proves nothing (etcd-io/raft #349, raft-rs #571).
#pragma once
#include <algorithm>
#include <optional>

#include "absl/container/inlined_vector.h"
#include "engine/base/strong.h"
#include "engine/base/time.h"
#include "engine/peer/disk_notice.h"
#include "engine/version.h"

namespace quorate {

struct PeerLink {
  NodeId node;
  BootNumber boot;
  LinkSession session;   // 0 = down
  MonoTime heard{};      // when anything came over it last, the link itself included
  DiskNotice disk = {};  // the last one over this link
  std::optional<MonoTime> stall_ended_at = {};  // the last one that it reported over this link
  ClusterVersion supported = {};                // as announced over this link
  friend bool operator==(const PeerLink&, const PeerLink&) = default;
};

class PeerTable {
 public:
  // 0 if the link is down or there is none.
  LinkSession SessionOf(NodeId node) const {
    for (const PeerLink& link : links_) {
      if (link.node == node) return link.session;
    }
    return LinkSession();
  }
  BootNumber BootOf(NodeId node) const {
    for (const PeerLink& link : links_) {
      if (link.node == node) return link.boot;
    }
    return BootNumber();
  }
  void Up(const PeerLink& up) {
    for (PeerLink& link : links_) {
      if (link.node != up.node) continue;
      link = up;
      return;
    }
    links_.push_back(up);
  }
  void Down(NodeId node, LinkSession session) {
    for (PeerLink& link : links_) {
      if (link.node == node && link.session == session) link.session = LinkSession();
    }
  }
  void Heard(NodeId node, MonoTime now) {
    for (PeerLink& link : links_) {
      if (link.node == node) link.heard = now;
    }
  }
  void SetDisk(NodeId node, const DiskNotice& notice, MonoTime now) {
    for (PeerLink& link : links_) {
      if (link.node != node) continue;
      if (link.disk.condition == DiskCondition::kStalled) link.stall_ended_at = now;
      link.disk = notice;
    }
  }
  void SetVersion(NodeId node, ClusterVersion supported) {
    for (PeerLink& link : links_) {
      if (link.node == node) link.supported = supported;
    }
  }
  // 0 if the link is down, or the peer has announced none.
  ClusterVersion VersionOf(NodeId node) const {
    for (const PeerLink& link : links_) {
      if (link.node == node && link.session != LinkSession()) return link.supported;
    }
    return {};
  }
  // Whether the peer has reported a stalled disk at any moment since then.
  bool HasStalledSince(NodeId node, MonoTime time) const {
    return std::any_of(links_.begin(), links_.end(), [&](const PeerLink& link) {
      return link.node == node &&
             (link.disk.condition == DiskCondition::kStalled || link.stall_ended_at >= time);
    });
  }
  // kHealthy until the peer reports otherwise.
  DiskCondition DiskOf(NodeId node) const {
    for (const PeerLink& link : links_) {
      if (link.node == node) return link.disk.condition;
    }
    return DiskCondition::kHealthy;
  }
  bool HeardSince(NodeId node, MonoTime time) const {
    return std::any_of(links_.begin(), links_.end(), [&](const PeerLink& link) {
      return link.node == node && link.heard >= time;
    });
  }
  // kNever: not at all in this life.
  MonoTime HeardAt(NodeId node) const {
    for (const PeerLink& link : links_) {
      if (link.node == node) return link.heard;
    }
    return kNever;
  }
  const absl::InlinedVector<PeerLink, 8>& links() const { return links_; }
  friend bool operator==(const PeerTable&, const PeerTable&) = default;

 private:
  absl::InlinedVector<PeerLink, 8> links_;
};

}  // namespace quorate
