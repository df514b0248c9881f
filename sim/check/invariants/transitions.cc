#include "sim/check/invariants/transitions.h"

#include <algorithm>

namespace quorate::sim {

namespace {

// nullopt if the frame carries no term for the group. A pre-vote's proposed term does not count.
std::optional<Term> HighestTermIn(const FrameReceived& frame, GroupId group) {
  std::optional<Term> highest;
  for (const PeerMessage& message : frame.messages) {
    if (const auto term = TermTold(message, group))
      highest = std::max(highest.value_or(Term()), *term);
  }
  return highest;
}

// These are valid even if their sender is in an earlier term.
bool CountsInAnyTerm(const PeerMessage& message) {
  const auto* vote = std::get_if<VoteReply>(&message.message);
  return (vote != nullptr && vote->kind == VoteKind::kPreVote) ||
         std::holds_alternative<Forward>(message.message) ||
         std::holds_alternative<ForwardReply>(message.message) ||
         std::holds_alternative<RepairReply>(message.message) ||
         std::holds_alternative<RowsRequest>(message.message) ||
         std::holds_alternative<RowsReply>(message.message) ||
         std::holds_alternative<ReadIndexRequest>(message.message) ||
         std::holds_alternative<ReadIndexReply>(message.message);
}

bool RefusesVote(const PeerMessage& message) {
  const auto* vote = std::get_if<VoteReply>(&message.message);
  return vote != nullptr && !vote->granted;
}

bool HasIgnored(const FrameReceived& frame, const GroupView& before, const GroupView& view) {
  // A leader may send more, but may not treat anything that it sent as lost.
  const auto same_peer = [](const PeerView& now, const PeerView& then) {
    return now.node == then.node && now.match == then.match && now.next >= then.next &&
           now.contact == then.contact && now.answered_round == then.answered_round;
  };
  // A voter that hears a leader refuses in its own, possibly earlier, term. The candidate gives up.
  const bool gives_up = before.role != Role::kLeader && view.role == Role::kFollower &&
                        std::ranges::any_of(frame.messages, RefusesVote);
  return view.commit == before.commit && view.vote == before.vote && view.term == before.term &&
         (view.role == before.role || gives_up) &&
         (view.role == Role::kLeader ? std::ranges::equal(view.peers, before.peers, same_peer)
                                     : view.last == before.last);
}

bool MayChangeWithinTerm(Role from, Role to) {
  switch (to) {
    case Role::kFollower:
      return true;
    case Role::kPreCandidate:
      return from != Role::kLeader;
    case Role::kCandidate:
      return from == Role::kCandidate;
    case Role::kLeader:
      return from == Role::kCandidate || from == Role::kLeader;
  }
  UNREACHABLE("role");
}

}  // namespace

void CheckHardStateWrite(const GhostReplica& replica, const HardState& next) {
  const HardState& held = replica.written().hard;
  replica.Expect(Check::kMonotone, next.term >= held.term, "writes term ", next.term, " after ",
                 held.term);
  replica.Expect(Check::kOneVoteATerm,
                 next.term > held.term || held.vote == NodeId() || next.vote == held.vote,
                 "changes its vote in term ", held.term, " from ", held.vote, " to ", next.vote);
}

void CheckTermSent(const ObservedStep& step, const GhostReplica& replica, const Send& send) {
  const GroupView* view = step.After(replica.group);
  if (view == nullptr || !replica.has_view) return;
  const Term term = TermTold(send.message, replica.group).value_or(view->term);
  // A step may send in every term that it passes through.
  replica.Expect(Check::kTermSource, term <= view->term && term >= replica.last_view.term,
                 "sends a message of term ", term, " in term ", view->term);
}

void CheckNothingDecreases(const GhostReplica& replica, const GroupView& view) {
  const GroupView& before = replica.last_view;
  replica.Expect(Check::kMonotone, view.term >= before.term, "its term has decreased");
  replica.Expect(Check::kMonotone, view.commit >= before.commit, "its commit index has decreased");
  replica.Expect(Check::kMonotone, view.applied.index >= before.applied.index,
                 "its applied index has decreased");
  replica.Expect(Check::kMonotone, view.start.index >= before.start.index,
                 "its log start has decreased");
}

void CheckRoleChange(const GhostReplica& replica, const GroupView& view) {
  const GroupView& before = replica.last_view;
  if (view.term != before.term) return;
  replica.Expect(Check::kOneVoteATerm, before.vote == NodeId() || view.vote == before.vote,
                 "changes its vote in term ", view.term);
  replica.Expect(Check::kRoles, MayChangeWithinTerm(before.role, view.role), "was ", before.role,
                 " and is ", view.role, " in term ", view.term);
}

void CheckTermChange(const ObservedStep& step, const GhostReplica& replica, const GroupView& view) {
  if (step.input == nullptr) return;
  const GroupView& before = replica.last_view;
  const auto* frame = step.InputAs<FrameReceived>();
  const auto heard = frame == nullptr ? std::nullopt : HighestTermIn(*frame, view.group);
  const Term highest = heard.value_or(before.term);
  if (view.term != before.term) {
    const Term known = std::max(before.term, highest);
    const bool campaigns = view.vote == step.node.id;
    replica.Expect(Check::kTermSource, view.term <= known || campaigns, "adopts term ", view.term,
                   ", which no message carried");
  }
  if (frame == nullptr || highest >= before.term) return;
  if (std::ranges::any_of(frame->messages, CountsInAnyTerm)) return;
  replica.Expect(Check::kStaleMessage, HasIgnored(*frame, before, view),
                 "acts on a message of term ", highest, " in term ", before.term);
}

}  // namespace quorate::sim
