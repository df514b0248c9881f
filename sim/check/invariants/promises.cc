#include "sim/check/invariants/promises.h"

#include <algorithm>

namespace quorate::sim {

void PromiseCheck::OnBoot(GhostNode& node, const Recovered& recovered) {
  disk_failed_[node.id.value()] = false;
  for (const RecoveredGroup& group : recovered.groups) {
    const GhostReplica& replica = node.ReplicaOf(group.group);
    const Promises& promised = promises_[replica];
    const HardState& hard = group.hard;
    replica.Expect(Check::kPromisedVote, hard.term >= promised.term, "recovers term ", hard.term,
                   " after it had sent messages in term ", promised.term);
    if (!promised.votes.empty()) {
      const auto& [term, vote] = *promised.votes.rbegin();
      replica.Expect(Check::kPromisedVote, hard.term > term || HoldsVote(hard, term, vote),
                     "recovers ", hard.term, "/", hard.vote, " after it had voted for ", vote,
                     " in term ", term);
    }
    replica.Expect(Check::kAckedIsDurable, group.last >= promised.acked, "recovers a log up to ",
                   group.last, " after it had acknowledged ", promised.acked);
  }
}

void PromiseCheck::OnSend(const GhostReplica& replica, const PeerMessage& message) {
  const auto* vote = std::get_if<VoteReply>(&message.message);
  const auto* ack = std::get_if<AppendReply>(&message.message);
  const bool grants = vote != nullptr && vote->granted;
  const bool accepts = ack != nullptr && ack->verdict == AppendVerdict::kAccepted;
  if (!grants && !accepts) return;
  // After a failed write or sync, the node cannot know what its disk holds.
  replica.Expect(Check::kFailedSync, !disk_failed_[replica.node.id.value()],
                 "sends acknowledgements after its disk has failed");
}

void PromiseCheck::OnTermLeft(const GhostReplica& replica, Term term) {
  const Term durable = replica.durable().hard.term;
  replica.Expect(Check::kDurableBeforeReply, durable >= term, "sends in term ", term,
                 " while its disk holds only ", durable);
  Term& promised = promises_[replica].term;
  promised = std::max(promised, term);
}

void PromiseCheck::OnVoteLeft(const GhostReplica& replica, Term term, NodeId candidate) {
  Promises& promised = promises_[replica];
  if (!(replica.dropped ? replica.was_recovering_at_drop : replica.IsRecovering())) {
    promised.votes_while_recovering.erase({term, candidate});
  } else if (!HasVoted(replica, term, candidate)) {
    promised.votes_while_recovering.emplace(term, candidate);
  }
  const NodeId first = promised.votes.try_emplace(term, candidate).first->second;
  replica.node.Expect(Check::kOneVoteATerm, first == candidate, "votes for ", candidate,
                      " in term ", term, " after it had voted for ", first);
}

void PromiseCheck::OnVoteReplyLeft(const GhostReplica& replica, NodeId to, const VoteReply& reply) {
  if (!reply.granted || reply.kind == VoteKind::kPreVote) return;
  if (!replica.IsDroppedDurably()) {
    const HardState& durable = replica.durable().hard;
    // A later term on the disk was written after the vote.
    replica.Expect(Check::kDurableBeforeReply,
                   durable.term > reply.proposed || HoldsVote(durable, reply.proposed, to),
                   "grants a vote in term ", reply.proposed, " to ", to, " while its disk holds ",
                   durable.term, "/", durable.vote);
  }
  OnVoteLeft(replica, reply.proposed, to);
}

void PromiseCheck::OnAckLeft(const GhostReplica& replica, NodeId to, Term term, Index match) {
  const GroupImage& image = replica.durable();
  // A later term on the disk was written after these entries, and its leader may have truncated them.
  if (image.hard.term != term) return;
  const std::optional<std::uint64_t> held = replica.PrefixOf(image, match);
  replica.Expect(Check::kAckedIsDurable, held || match < image.start().entry.index, "acknowledges ",
                 match, " while its disk ends at ", image.last());
  if (!held) return;
  if (Promises& promised = promises_[replica]; match >= promised.acked) {
    promised.acked = match;
    promised.acked_in = term;
  }
  const GhostReplica& leader = replica.Peer(to);
  if (!leader.WasLeaderOf(term)) return;
  const std::optional<std::uint64_t> theirs = leader.PrefixOf(leader.written(), match);
  if (!theirs && match < leader.written().start().entry.index) return;
  replica.Expect(Check::kMatchIsDurable, theirs == held, "acknowledges ", match,
                 ", but its leader has a different entry there");
}

void PromiseCheck::OnDurable(const GhostReplica& replica, NodeDisk::Kind operation) {
  Promises& promised = promises_[replica];
  if (operation == NodeDisk::Kind::kDropGroup) {
    // The votes stay: a candidate may still win with them.
    promised.term = promised.acked_in = Term();
    promised.acked = Index();
  } else if (operation == NodeDisk::Kind::kTruncate || operation == NodeDisk::Kind::kReset) {
    const GroupImage& image = replica.durable();
    if (promised.acked <= image.last()) return;
    // Only the leader of a later term can show that the entries were never committed.
    replica.Expect(Check::kAckedIsDurable, image.hard.term > promised.acked_in,
                   "loses entries after ", image.last(), " that it acknowledged up to ",
                   promised.acked, " in term ", promised.acked_in);
    promised.acked = image.last();
  }
}

void PromiseCheck::OnRestored(const GhostNode& node) {
  for (const auto& replica : node.replicas) {
    Promises& promised = promises_[*replica];
    const HardState& hard = replica->durable().hard;
    promised.forgotten_votes.insert(promised.votes.begin(), promised.votes.end());
    const std::size_t forgotten = std::erase_if(promised.votes, [&](const auto& vote) {
      return vote.first >= hard.term && !HoldsVote(hard, vote.first, vote.second);
    });
    SOMETIMES(forgotten > 0, "old_disk.vote_forgotten");
    promised.term = std::min(promised.term, hard.term);
    promised.acked = Index();
    promised.acked_in = Term();
  }
}

bool PromiseCheck::HasVoted(const GhostReplica& replica, Term term, NodeId candidate) {
  const Promises& promised = promises_[replica];
  const auto vote = promised.votes.find(term);
  return (vote != promised.votes.end() && vote->second == candidate) ||
         promised.forgotten_votes.contains({term, candidate});
}

bool PromiseCheck::CountsAsVoter(const GhostReplica& replica, Term term, NodeId candidate) {
  return HasVoted(replica, term, candidate) &&
         !promises_[replica].votes_while_recovering.contains({term, candidate});
}

}  // namespace quorate::sim
