// How a group ends the distrust of a restarted or restored node, and refuses a leader that has lost committed entries
// (recovery.h). Source: docs/internals/old-disks.md.
//
// A node is trusted again when it holds a committed entry that was appended after its start.
//   * The entry was committed without this node's word, or by all voters. So its leader had every committed entry.
//   * A candidate that still holds a forgotten vote lacks the entry, so the voters that have it refuse that candidate.
// Catching up proves neither, because the leader may be deposed. A read index proves only the first.
#include "engine/raft/recovery.h"

#include <algorithm>

#include "engine/raft/raft.h"

namespace quorate {

void Raft::BeginRecovery(StepContext& context, Evidence evidence) {
  recovery_.OnOldDisk(log_.TermAt(commit_).value_or(Term()), context.now.mono);
  if (!recovery_.may_have_forgotten()) return;
  if (recovery_.is_recovering() && role() != Role::kFollower)
    BecomeFollower(context, hard_.term, NodeId());
  WakeUp(context);
  context.out.events.leader_changed.push_back(group_);  // pending requests are routed again
  if (evidence == Evidence::kLasts) return;
  hard_.is_recovering = true;
  SaveHardState(context);
}

void Raft::EndWait(StepContext& context) {
  if (!recovery_.is_waiting()) return;
  recovery_.EndWait();
  if (std::holds_alternative<Candidacy>(role_)) CountVotes(context);
}

// The system group waits until the namespaces of that time exist here, because they start as recovering only until then.
void Raft::DriveRecovery(StepContext& context) {
  if (Leader* const leader = std::get_if<Leader>(&role_)) {
    if (commit_ >= leader->barrier) recovery_.OnBarrierCommitted(leader->barrier);
    if (recovery_.is_trusted() && leader->untrusted.Forget(self_)) leader->counts_again = true;
    if (std::exchange(leader->counts_again, false)) {
      CheckReadRound(context, *leader);
      MaybeCommit(context);
    }
  }
  if (recovery_.stage() != Recovery::Stage::kApplying || applied_.index < recovery_.barrier() ||
      (group_ == kSystemGroup && context.is_catalogue_replaying))
    return;
  recovery_.OnBarrierApplied();
  // A crash may take the state store back to the copy, and the node must not serve that.
  context.out.Record(ActInMode{group_, applied_.index});
  if (std::exchange(hard_.is_recovering, false)) SaveHardState(context);
}

// An idle eventual namespace gets no barrier for a mere restart, which would write to each of them. Its next entry serves as one.
void Raft::NoteRecovery(StepContext& context, Progress& peer, Untrusted::Flags flags) {
  Leader& leader = std::get<Leader>(role_);
  const bool was_untrusted = leader.untrusted.Forget(peer.node);
  if (!leader.untrusted.Note(peer.node, flags)) {
    leader.counts_again = leader.counts_again || was_untrusted;
    return;
  }
  if (!was_untrusted || peer.recovery_entry == Index())
    peer.recovery_entry = Next(log_.last().index);
  if (flags.is_recovering && HasMajorityIn(configuration(), leader.untrusted.recovering))
    recovery_.DoubtWrites(context.now.mono);
  const bool needs_barrier = flags.is_recovering || mode_.mode == Mode::kStrong;
  if (needs_barrier && peer.recovery_entry > log_.last().index && !leader.transfer)
    AppendOwn(context, {hard_.term, EntryKind::kBarrier, {}});
}

bool Raft::HasRecovered(const Progress& peer) const {
  return peer.recovery_entry != Index() && peer.recovery_entry <= std::min(commit_, peer.match) &&
         Contains(leadership()->untrusted.all, peer.node);
}

// Of a compacted entry, only an upper bound of its term is known.
bool Raft::MayFollow(StepContext& context, EntryId theirs) {
  if (recovery_.IgnoresLeaderOf(hard_.term)) {
    context.out.Drop(DropReason::kContradicted);
    return false;
  }
  if (theirs.index > commit_) return true;
  const std::optional<Term> own = log_.TermAt(theirs.index);
  if (own ? *own == theirs.term : theirs.term <= log_.start().entry.term) return true;
  OnContradiction(context);
  return false;
}

// The record keeps the commit index across a restart, so that the node goes on refusing that log.
void Raft::OnContradiction(StepContext& context) {
  REQUIRE(!leads());
  context.out.Drop(DropReason::kContradicted);
  SOMETIMES(true, "old_disk.contradicted");
  recovery_.OnContradiction(hard_.term);
  context.out.Record(ActInMode{group_, commit_});
  if (incoming_) AbandonIncoming(context);
  if (leader_ != NodeId()) BecomeFollower(context, hard_.term, NodeId());
  context.out.events.leader_changed.push_back(group_);  // pending requests are routed again
}

// A contradicted replica serves again under a leader whose entries it has committed.
bool Raft::refuses_clients() const {
  if (state_fault_ != StateFault::kNone || recovery_.may_have_forgotten()) return true;
  return recovery_.is_contradicted() &&
         (recovery_.IgnoresLeaderOf(hard_.term) || log_.TermAt(commit_) != hard_.term);
}

}  // namespace quorate
