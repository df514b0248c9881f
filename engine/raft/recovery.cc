// A node whose disk is an old copy has forgotten votes and acknowledgements. It is *recovering* until those no longer
// matter, and completes no majority meanwhile (quorum.h). Source: docs/internals/old-disks.md.
//
// The recovery ends when the node holds a committed entry that was appended after the restore.
//   * The entry was committed without this node's word, or by all voters. So its leader had every committed entry.
//   * A candidate that still holds a forgotten vote lacks the entry, so the voters that have it refuse that candidate.
// Catching up proves neither, because the leader may be deposed. A read index proves only the first.
#include <algorithm>

#include "engine/raft/raft.h"

namespace quorate {

// A node that has already helped to commit in a new term cannot undo that. If it stopped counting now, the group would depend
// on the peer that has noticed, whose log may contradict the new one.
void Raft::BeginRecovery(StepContext& context) {
  if (log_.TermAt(commit_) > term_at_boot_) return DoubtWrites(context);
  if (role() != Role::kFollower) BecomeFollower(context, hard_.term, NodeId());
  WakeUp(context);
  hard_.is_recovering = true;
  SaveHardState(context);
}

// The system group waits until the namespaces of that time exist here, because they start as recovering only until then.
void Raft::EndRecoveryAt(StepContext& context, Index entry) {
  if (!hard_.is_recovering || commit_ < entry) return;
  if (group_ == kSystemGroup && (applied_.index < entry || context.is_catalogue_replaying)) return;
  hard_.is_recovering = false;
  recovered_at_ = entry;
  SaveHardState(context);
  if (Leader* leader = std::get_if<Leader>(&role_)) Remove(leader->recovering, self_);
}

void Raft::NoteRecovery(StepContext& context, Progress& peer, bool is_recovering) {
  Leader& leader = std::get<Leader>(role_);
  if (!is_recovering) {
    if (!leader.recovering.empty()) Remove(leader.recovering, peer.node);
    return;
  }
  Insert(leader.recovering, peer.node);
  if (peer.recovery_entry != Index() || leader.transfer) return;
  if (HasMajorityIn(configuration(), leader.recovering)) DoubtWrites(context);
  AppendOwn(context, {hard_.term, EntryKind::kBarrier, {}});
  peer.recovery_entry = log_.last().index;
  // A report from before this restore may be out of date. Those that still hold are repeated at each heartbeat.
  for (Progress& other : leader.peers) other.has_lost_branch = false;
}

bool Raft::HasRecovered(const Progress& peer) const {
  return peer.recovery_entry != Index() && peer.recovery_entry <= std::min(commit_, peer.match) &&
         Contains(leadership()->recovering, peer.node);
}

// A commit waits for all voters so that no committed entry is lost. These report that it has happened, and may never acknowledge again.
NodeSet Raft::PeersOnLostBranch() const {
  NodeSet nodes;
  for (const Progress& peer : leadership()->peers) {
    if (peer.needs_state && peer.has_lost_branch) Insert(nodes, peer.node);
  }
  return nodes;
}

bool Raft::ContradictsCommitted(const AppendRequest& request) const {
  const Index at = std::min(request.prev.index + Count(request.entries.size()), commit_);
  if (at < request.prev.index) return false;
  const Term theirs = at == request.prev.index
                          ? request.prev.term
                          : request.entries[(at - request.prev.index).value() - 1].term;
  const std::optional<Term> own = log_.TermAt(at);
  return own ? *own != theirs : theirs > log_.start().entry.term;
}

// A majority has forgotten entries that are committed here, and has continued without them. Its snapshot replaces this state,
// even one with a lower index.
void Raft::OnCommittedEntriesLost(StepContext& context) {
  context.out.Drop(DropReason::kMalformed);
  if (context.version < kClusterVersion7) return;
  DoubtWrites(context);
  has_lost_branch_ = true;
  if (group_ == kSystemGroup || mode_.mode != Mode::kStrong) return NeedState();
  if (state_fault_ == StateFault::kNone) DiscardState(context, StateFault::kDiverged);
}

// Otherwise the leader would wait for this node's state, and this node for the leader's.
// A learner campaigns too. It steps down once its barrier is committed, which a voter on the other branch acknowledges only after
// it has taken the snapshot.
void Raft::KeepOwnBranch(StepContext& context) {
  if (!has_lost_branch_ || state_fault_ != StateFault::kNone || is_recovering() ||
      (incoming_ && incoming_->phase > InstallPhase::kWaiting))
    return;
  has_lost_branch_ = needs_state_ = false;
  BecomeCandidate(context, VoteKind::kSurvivorVote);
}

}  // namespace quorate
