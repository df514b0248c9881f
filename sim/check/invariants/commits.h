// sim/check/invariants/commits.h — a leader commits only what a quorum holds, and a follower only
// what a leader has committed (I-6, I-7, I-9, I-11). Extends the ghost's committed log.
#pragma once
#include "sim/check/invariants/ghost_cluster.h"

namespace quorate::sim {

class CommitCheck {
 public:
  void OnBoot(const GhostNode& node) { offered_.Reset(node); }
  void OnSnapshotOffered(const GhostReplica& replica, Index entry);
  void OnView(const ObservedStep& step, const GhostReplica& replica, const GroupView& view);
  static void OnCommitLeft(const GhostReplica& replica, EntryId commit);
  static void OnCommitLeft(const GhostReplica& replica, Index commit);
  // Marks the first leader with an uncommitted entry of an older term that a quorum holds.
  void MarkFigure8(const GhostReplica& leader, const GroupView& view);

 private:
  PerReplica<Index> offered_;  // the latest snapshot that a leader has sent to this boot
  bool saw_figure8_ = false;
};

}  // namespace quorate::sim
