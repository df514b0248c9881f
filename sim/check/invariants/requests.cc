#include "sim/check/invariants/requests.h"

#include <algorithm>

namespace quorate::sim {

namespace {

// The lowest term that a node can be in when it handles `reached`. Earlier messages of the frame may
// raise its term or order it to campaign, so it can hear a leader and leave that term in one step.
Term TermWhenReached(const FrameReceived& frame, const PeerMessage& reached, GroupId group,
                     Term term) {
  for (const PeerMessage& message : frame.messages) {
    if (&message == &reached) break;
    const std::optional<Term> told = TermTold(message, group);
    if (!told) continue;
    const auto* vote = std::get_if<VoteRequest>(&message.message);
    if (vote != nullptr && vote->kind == VoteKind::kPreVote) continue;
    term = std::max(term, *told);
    if (std::holds_alternative<TimeoutNow>(message.message)) term = Next(term);
  }
  return term;
}

void CheckAnsweredWrite(const GhostReplica& replica, Index index) {
  replica.Expect(Check::kCommittedOnQuorum, index <= replica.ghost.committed(),
                 "answered a write at ", index, ", which is not committed");
}

}  // namespace

void RequestCheck::OnRequest(const GhostReplica& replica, const ClientRequest& request) {
  Pending pending{&replica, request.kind == RequestKind::kRead, replica.ghost.committed(), step_};
  if (request.kind == RequestKind::kStaleRead) {
    const std::int64_t lag =
        request.max_lag.ns + request.max_lag.ns / 8;  // a clock may be 10% slow
    if (lag == 0) return;
    const Index floor = replica.ghost.CommittedBy(replica.node.cluster.now_ns - lag);
    pending = {.replica = &replica, .is_read = true, .floor = floor, .step = 0};
  }
  nodes_[replica.node.id.value()].pending.insert_or_assign(request.id, pending);
}

void RequestCheck::OnHeartbeat(const ObservedStep& step, const PeerMessage& heartbeat) {
  const auto& frame = std::get<FrameReceived>(*step.input);
  for (const HeartbeatItem& item : std::get<Heartbeat>(heartbeat.message).items) {
    const GhostReplica& replica = step.node.ReplicaOf(item.group);
    const GroupView* view = step.After(item.group);
    if (view == nullptr || (view->role == Role::kLeader && view->term == item.term)) continue;
    const Term before = replica.has_view ? replica.last_view.term : view->term;
    // A node may ignore an order to campaign, so its current term is an upper bound.
    const Term term = std::min(TermWhenReached(frame, heartbeat, item.group, before), view->term);
    if (term <= item.term && item.term <= view->term) Confirm(replica);
  }
}

void RequestCheck::Confirm(const GhostReplica& replica) {
  Confirmation& confirmation = confirmations_[replica];
  confirmation.step = step_;
  if (!replica.IsRecovering()) confirmation.step_while_not_recovering = step_;
}

void RequestCheck::OnQuery(const GhostReplica& replica, const RunQuery& query) {
  const auto& pending = nodes_[replica.node.id.value()].pending;
  for (const QueryItem& item : query.items) {
    const auto found = pending.find(item.request);
    if (found == pending.end() || !found->second.is_read) continue;
    const Pending& read = found->second;
    replica.Expect(Check::kReadIndex, query.after_applied >= read.floor, "reads at ",
                   query.after_applied, " for a request that arrived when ", read.floor,
                   " was committed");
    CheckConfirmed(replica, read);
  }
}

// The leader may have used the configuration that was committed at the read's floor, or any later one.
void RequestCheck::CheckConfirmed(const GhostReplica& replica, const Pending& read) {
  const Index oldest = replica.ghost.CommittedConfiguration(read.floor).first;
  const auto confirms = [&](NodeId id) {
    return confirmations_[replica.Peer(id)].step >= read.step;
  };
  // A confirmation counts from the moment at which its sender has recovered.
  const auto counts = [&](NodeId id) {
    const GhostReplica& peer = replica.Peer(id);
    return confirmations_[peer].step_while_not_recovering >= read.step ||
           (confirms(id) && !peer.IsRecovering());
  };
  bool has_majority = false;
  bool has_quorum = false;
  for (const auto& [entry, configuration] : replica.ghost.configurations) {
    if (entry.index < oldest || has_quorum) continue;
    const bool is_alone = configuration.incoming.size() <= 1;
    has_majority |= is_alone || IsGhostQuorum(configuration, confirms);
    has_quorum = is_alone || IsQuorumDespiteRecovery(configuration, confirms, counts);
  }
  if (!replica.Expect(Check::kReadIndex, has_majority,
                      "reads without a quorum confirmation since the request arrived"))
    return;
  replica.Expect(Check::kRecoveringNodeDoesNotCount, has_quorum,
                 "reads only with the confirmation of a recovering node");
}

void RequestCheck::OnStepEnd(NodeId node) {
  auto& replies = nodes_[node.value()].early_replies;
  for (const auto& [replica, index] : replies) CheckAnsweredWrite(*replica, index);
  replies.clear();
}

void RequestCheck::OnReplyLeft(NodeId node, RequestId id, const Outcome& outcome) {
  State& state = nodes_[node.value()];
  const auto found = state.pending.extract(id);
  if (found.empty() || outcome.kind != OutcomeKind::kDone || !outcome.token.empty()) return;
  const Pending& request = found.mapped();
  const GhostReplica& replica = *request.replica;
  if (request.is_read) {
    replica.Expect(Check::kReadIndex, outcome.serial >= request.floor, "answers a read at ",
                   outcome.serial, " that arrived when ", request.floor, " was committed");
  } else if (outcome.serial <= replica.ghost.committed()) {
    CheckAnsweredWrite(replica, outcome.serial);
  } else {
    state.early_replies.emplace_back(&replica, outcome.serial);
  }
}

void RequestCheck::OnLeft(const GhostReplica& replica, const ReadIndexReply& reply) {
  if (!reply.confirmed) return;
  replica.Expect(Check::kReadIndex, reply.index <= replica.ghost.committed(),
                 "confirms the read index ", reply.index, ", which is not committed");
}

void RequestCheck::OnLeft(const GhostReplica& replica, const ForwardReply& reply) {
  for (const ForwardedOutcome& outcome : reply.outcomes) {
    if (outcome.verdict != ForwardVerdict::kApplied) continue;
    replica.Expect(Check::kCommittedOnQuorum, outcome.index <= replica.ghost.committed(),
                   "reports a write at ", outcome.index, ", which is not committed");
  }
}

}  // namespace quorate::sim
