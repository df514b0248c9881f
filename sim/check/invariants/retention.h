// sim/check/invariants/retention.h — pinned snapshots and the log are released in time (I-82).
#pragma once
#include "sim/check/invariants/ghost_cluster.h"

namespace quorate::sim {

class RetentionCheck {
 public:
  void OnBoot(const GhostNode& node);
  void OnOpen(const GhostReplica& replica, PortRequest request);
  void OnOpened(const GhostReplica& replica, const SnapshotOpened& opened);
  void OnChunkWanted(const GhostReplica& replica);
  void OnClose(const GhostReplica& replica) { pins_[replica].reset(); }
  void OnFlush(NodeId node, PortRequest request) { flushes_[node.value()] = request; }
  void OnFlushed(NodeId node, PortRequest request);
  void OnView(const GhostReplica& replica, const GroupView& view);
  // Counts the bytes. Returns whether the node may now compact what a lagging member needs.
  bool CountLogged(const GhostNode& node, const Persist& persist);

 private:
  // A snapshot that the host keeps for a leader's peers.
  struct Pin {
    PortRequest request;
    Index entry;  // 0 while it is being opened
    MonoTime opened_at;
    MonoTime chunk_wanted_at;
  };
  static bool HasStalled(const GhostNode& node, const Pin& pin);

  PerReplica<std::optional<Pin>> pins_;
  Places<PortRequest> flushes_;         // by node; 0 if none is pending
  Places<std::uint64_t> logged_bytes_;  // by node, over all boots
};

}  // namespace quorate::sim
