// sim/check/invariants/promises.h — a term, vote or acknowledgement is durable before it leaves a
// node, and binds the node across crashes and wipes (I-2, I-12, I-41 to I-43, I-45).
#pragma once
#include <map>
#include <set>
#include <utility>

#include "sim/check/invariants/ghost_cluster.h"

namespace quorate::sim {

class PromiseCheck {
 public:
  void OnBoot(GhostNode& node, const Recovered& recovered);
  void OnDiskFailed(NodeId node) { disk_failed_[node.value()] = true; }
  // The engine asks to send a message, which leaves later.
  void OnSend(const GhostReplica& replica, const PeerMessage& message);
  void OnTermLeft(const GhostReplica& replica, Term term);
  void OnVoteLeft(const GhostReplica& replica, Term term, NodeId candidate);
  void OnVoteReplyLeft(const GhostReplica& replica, NodeId to, const VoteReply& reply);
  void OnAckLeft(const GhostReplica& replica, NodeId to, Term term, Index match);
  // After the operation has changed the durable image.
  void OnDurable(const GhostReplica& replica, NodeDisk::Kind operation);
  // After the disk has become an old copy, which binds the node only to what it holds.
  void OnRestored(const GhostNode& node);
  bool HasVoted(const GhostReplica& replica, Term term, NodeId candidate);
  // The same, at a time when it was not recovering.
  bool CountsAsVoter(const GhostReplica& replica, Term term, NodeId candidate);

 private:
  struct Promises {
    std::map<Term, NodeId> votes;
    std::set<std::pair<Term, NodeId>> forgotten_votes;
    std::set<std::pair<Term, NodeId>> votes_while_recovering;
    Term term;
    Index acked;
    Term acked_in;
  };
  PerReplica<Promises> promises_;
  Places<bool> disk_failed_;  // by node, in this boot
};

}  // namespace quorate::sim
