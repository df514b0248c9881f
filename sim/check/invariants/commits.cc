#include "sim/check/invariants/commits.h"

#include <algorithm>

namespace quorate::sim {

namespace {

// Beyond this index a follower's log may differ from the leader's, however far that has committed.
Index VerifiedBy(const FrameReceived& frame, GroupId group) {
  Index verified;
  for (const PeerMessage& message : frame.messages) {
    if (const auto* beat = std::get_if<Heartbeat>(&message.message)) {
      for (const HeartbeatItem& item : beat->items) {
        if (item.group == group) verified = std::max(verified, item.commit.index);
      }
    }
    if (message.group != group) continue;
    if (const auto* append = std::get_if<AppendRequest>(&message.message)) {
      verified = std::max(verified, append->prev.index + Count(append->entries.size()));
    } else if (const auto* notice = std::get_if<CommitNotice>(&message.message)) {
      verified = std::max(verified, notice->entry.index);
    } else if (const auto* chunk = std::get_if<SnapshotChunk>(&message.message)) {
      verified = std::max(verified, chunk->name.entry.index);
    }
  }
  return verified;
}

void ExpectOnQuorum(const GhostReplica& leader, Check check, Index index,
                    const Configuration* configuration) {
  if (configuration == nullptr || leader.ghost.dropped) return;
  const std::optional<std::uint64_t> prefix = leader.written().PrefixAt(index);
  const auto holds = [&](NodeId voter) { return leader.Peer(voter).HoldsOrForgot(index, prefix); };
  const auto counts = [&](NodeId voter) {
    return leader.Peer(voter).CountsAsHolder(index, prefix);
  };
  leader.Expect(check, IsGhostQuorum(*configuration, holds), "commits ", index,
                " which no quorum of ", *configuration, " holds durably");
  leader.Expect(Check::kRecoveringNodeDoesNotCount,
                IsQuorumDespiteRecovery(*configuration, holds, counts), "commits ", index,
                " only with the acknowledgement of a recovering node");
}

void ExtendCommitted(const GhostReplica& leader, Index to, Term term) {
  GroupGhost& ghost = leader.ghost;
  const GroupImage& own = leader.written();
  const Index from = ghost.committed();
  const GhostEntry* last = ghost.Committed(from);
  const bool extends =
      to <= own.last() && (last == nullptr || leader.PrefixOf(own, from) == last->prefix);
  leader.Expect(Check::kStateMachineSafety, extends, "commits ", to,
                " in a log that differs from the committed one at ", from);
  if (!extends) return;
  const Configuration* const active = leader.ActiveConfiguration().second;
  ExpectOnQuorum(leader, Check::kCommittedOnQuorum, to, active);
  // A later leader may lack the change, and then asks the former voters whether a damaged entry was committed.
  if (const Configuration* const former = leader.ConfigurationAt(to).second; former != active)
    ExpectOnQuorum(leader, Check::kCommittedByFormerVoters, to, former);
  for (Index at = Next(from); at <= to; at = Next(at)) {
    const GhostEntry* entry = own.At(at);
    if (entry == nullptr || ghost.Find({at, entry->term}) == nullptr) return;
    ghost.Commit(at, entry->term, term);
  }
  ghost.DateCommits(leader.node.cluster.now_ns);
}

}  // namespace

void CommitCheck::OnSnapshotOffered(const GhostReplica& replica, Index entry) {
  offered_[replica] = std::max(offered_[replica], entry);
}

void CommitCheck::OnView(const ObservedStep& step, const GhostReplica& replica,
                         const GroupView& view) {
  const GroupView* before = replica.before();
  const Index commit = view.commit;
  if (before != nullptr && commit == before->commit) return;
  const GroupGhost& ghost = replica.ghost;
  const bool led = before != nullptr && before->role == Role::kLeader;
  const bool leads = view.role == Role::kLeader;
  const Term term = led ? before->term : view.term;
  if (before != nullptr && (leads || (led && commit > ghost.committed()))) {
    const std::optional<Term> of = replica.written().TermAt(commit);
    replica.Expect(Check::kOwnTermCommit, of == term, "commits entry ", commit, " of term ",
                   of.value_or(Term()), " by counting in term ", term);
  }
  // A recovering leader counts once its first entry is committed, and may commit more in the same step.
  if ((led || leads) && replica.IsRecovering()) {
    Index first = Next(ghost.committed());
    while (first < commit && replica.written().TermAt(first) != term) first = Next(first);
    if (first < commit) ExtendCommitted(replica, first, term);
  }
  if (commit > ghost.committed() && (led || leads)) ExtendCommitted(replica, commit, term);
  if (before != nullptr && !led && !leads) {
    Index verified = std::max(before->commit, view.start.index);
    if (const auto* frame = step.InputAs<FrameReceived>())
      verified = std::max(verified, VerifiedBy(*frame, view.group));
    // The log may have reached a snapshot's entry before the flush that makes the snapshot durable.
    if (step.InputAs<MapFlushed>() != nullptr) verified = std::max(verified, offered_[replica]);
    replica.Expect(Check::kCommitKnown, commit <= verified, "treats ", commit,
                   " as committed, but its messages verify only ", verified);
  }
  const bool unknown = commit < ghost.forgotten() || ghost.CommitIsUnseen(commit);
  replica.Expect(Check::kCommitKnown, unknown || replica.HasWrittenCommitted(commit), "believes ",
                 commit, " to be committed",
                 ghost.Committed(commit) == nullptr ? ", which it is not" : " in a different log");
}

void CommitCheck::OnCommitLeft(const GhostReplica& replica, EntryId commit) {
  replica.Expect(Check::kCommitKnown, replica.ghost.MayBeCommitted(commit), "reports that ", commit,
                 " is committed, which it is not");
}

void CommitCheck::OnCommitLeft(const GhostReplica& replica, Index commit) {
  replica.Expect(Check::kCommitKnown,
                 commit <= replica.ghost.committed() || replica.ghost.CommitIsUnseen(commit),
                 "reports that ", commit, " is committed, which it is not");
}

void CommitCheck::MarkFigure8(const GhostReplica& leader, const GroupView& view) {
  if (saw_figure8_ || view.peers.empty()) return;
  const std::optional<Term> next = leader.written().TermAt(Next(view.commit));
  if (!next || *next >= view.term) return;
  const Configuration* configuration = leader.ActiveConfiguration().second;
  if (configuration == nullptr) return;
  saw_figure8_ = IsGhostQuorum(*configuration, [&](NodeId voter) {
    if (voter == leader.node.id) return view.durable > view.commit;
    return std::ranges::any_of(view.peers, [&](const PeerView& peer) {
      return peer.node == voter && peer.match > view.commit;
    });
  });
  SOMETIMES(saw_figure8_, "figure8.shape");
}

}  // namespace quorate::sim
