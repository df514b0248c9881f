// sim/check/invariants/old_disks.h — who has heard whom since a disk was copied, and what a restored node owes.
//
// Model: a batch is labelled with its sender's durable writes, and a hello with the latest label that its sender has accepted from
//   the receiver. A crash takes that memory back to when the node last stored DATA/lives, and so does a restore. A peer *can notice*
//   an old disk if its hello names a write that the disk lacks. The watermarks in the frames play no part in this.
// Reported ids: OLD-1, OLD-2, OLD-5 and OLD-9. The checks of votes, commits and reads report OLD-3 and OLD-4.
#pragma once
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "sim/check/frame_label.h"
#include "sim/check/invariants/ghost_cluster.h"

namespace quorate::sim {

class OldDiskCheck {
 public:
  FrameLabel LabelOf(const GhostNode& sender, NodeId receiver);
  // Before the node's links have accepted or dropped the frame.
  void OnFrameCame(NodeId node, const FrameLabel& label) { nodes_[node.value()].came = label; }
  // The node has written DATA/lives.
  void OnLivesStored(NodeId node);
  // A crash has lost the last update.
  void OnLivesLost(NodeId node);

  void OnBoot(NodeId node);
  // Also at a crash, for the writes that survive it.
  void OnDurable(const GhostNode& node, PersistSeq upto);
  void OnCopied(NodeId node);
  // Requires: a copy, and no process.
  void OnRestored(NodeId node, RestoreKind kind);
  // Only the state of `group` is that of the copy again, which the node cannot notice.
  void OnStateRestored(NodeId node, GroupId group) {
    nodes_[node.value()].old_states.insert(group);
  }
  // After the step's records.
  void OnStep(const ObservedStep& step);
  // Whether a node that was rolled back serves an eventual request or gets a link, before anything has told it. After `OnStep`.
  bool ActsUnaware(const ObservedStep& step, const Effects& effects);
  // After the step's commit.
  void OnView(const GhostReplica& replica, const GroupView& view);
  // The replica begins to serve a request of a client.
  void OnServing(const GhostReplica& replica, const GroupView& view);

  // The nodes that were restored, and have no durable record of that yet.
  const NodeSet& unnoticed() const { return unnoticed_; }
  // Whether `peer` remembers a write that the copy of the node's disk lacks.
  bool HasHeardSinceCopy(NodeId peer, NodeId node, Memory memory);

 private:
  using Heard = std::map<NodeId, DiskPoint>;
  struct Disk {
    bool Lacks(const DiskPoint& point) const;

    std::map<BootNumber, PersistSeq> writes;  // of the boots that it has to account for
    Heard lives;
  };
  struct State {
    Disk disk;
    std::optional<Disk> copy;
    Heard previous_lives;
    int boots_since_restore = 0;
    bool is_copy = false;          // its last restore was one of files, which it notices by itself
    std::set<GroupId> old_states;  // restored since then
    // Of the current boot:
    Heard heard;
    FrameLabel came;
    std::optional<PersistSeq> notice;  // the write that records the old disk
    // As a leader: its last entry when a peer had first reported a recovery or a wait over the current link.
    std::map<std::pair<NodeId, GroupId>, Index> reported;
  };

  bool KnowsOfRestore(NodeId node);
  void OnLinkUp(const GhostNode& node, NodeId peer);
  void NoteReports(const ObservedStep& step, NodeId peer, const HeartbeatReply& reply);
  void CheckRecoveriesEnd(const ObservedStep& step, NodeId leader, const Heartbeat& heartbeat);

  Places<State> nodes_;
  NodeSet unnoticed_;
};

}  // namespace quorate::sim
