// sim/check/invariants/snapshots.h — compaction and snapshots leave no gap between the state store
// and the log (I-25, I-30 to I-32). Compactions and resets also update the ghost disk.
#pragma once
#include <map>
#include <set>
#include <tuple>

#include "sim/check/eras/checkers.h"
#include "sim/check/invariants/ghost_cluster.h"

namespace quorate::sim {

class SnapshotCheck {
 public:
  explicit SnapshotCheck(EraCheckers& eras) : eras_(eras) {}

  void OnBoot(const GhostNode& node);
  void OnRecovered(const GhostReplica& replica, const RecoveredGroup& group);
  void OnMapDurable(const GhostReplica& replica, Generation generation, Index applied);
  void OnReceivedDurable(const GhostReplica& replica, Generation generation, Index entry);
  void OnFlushed(GhostNode& node, const MapFlushed& flushed);
  void OnCompact(const GhostReplica& replica, PersistSeq seq, const LogStart& start);
  // The group is created, or a received snapshot replaces its state. Returns true for a creation.
  bool OnReset(const GhostReplica& replica, PersistSeq seq, const LogStart& start);
  // Requires `replica.has_view`.
  static void OnView(const GhostReplica& replica, const GroupView& view);
  static void OnSend(const GhostReplica& replica, const PeerMessage& message);
  void OnLeft(const GhostReplica& replica, const SnapshotChunk& chunk);
  void OnInstall(const GhostReplica& replica, const InstallChunk& chunk);
  void OnDiverged(GroupId group) { diverged_.insert(group); }

  const std::set<GroupId>& diverged() const { return diverged_; }
  Index Durable(const GhostReplica& replica) { return stores_[replica].durable; }

 private:
  // What a replica's state store holds durably.
  struct Store {
    bool known = false;  // whether the next two are current
    Generation generation;
    Index durable;
    std::pair<Generation, Index> received;  // the last snapshot of this boot
  };
  void CheckReceived(const GhostReplica& replica, const LogStart& start, const char* verb);
  void CheckChunk(const GhostReplica& replica, EntryId entry, std::uint64_t number, Digest rows);

  EraCheckers& eras_;
  PerReplica<Store> stores_;
  std::map<std::tuple<GroupId, Index, std::uint64_t>, Digest> chunks_;  // as first seen
  std::set<GroupId> diverged_;
};

}  // namespace quorate::sim
