#include "sim/check/invariants/leaders.h"

namespace quorate::sim {

namespace {

bool IsLogBehind(EntryId last, EntryId other) {
  return last.term < other.term || (last.term == other.term && last.index < other.index);
}

bool HasVoteIn(const Configuration& configuration, NodeId node) {
  return IsAmong(configuration.incoming, node) || IsAmong(configuration.outgoing, node);
}

}  // namespace

void LeaderCheck::OnVoteRequest(const GhostReplica& replica, const VoteRequest& request) {
  const EntryId own = replica.written().last_entry();
  SOMETIMES(request.last.term < own.term && request.last.index > own.index,
            "candidate.longer_log_of_older_term");
  const Configuration* const active = replica.ActiveConfiguration().second;
  if (IsLogBehind(request.last, own) && (active == nullptr || !HasVoteIn(*active, replica.node.id)))
    asked_by_shorter_log_[replica] = true;
}

void LeaderCheck::OnSend(const ObservedStep& step, const GhostReplica& replica, const Send& send) {
  const auto* reply = std::get_if<VoteReply>(&send.message.message);
  if (reply == nullptr || !reply->granted) return;
  if (const GroupView* view = step.After(replica.group); view != nullptr && replica.has_view) {
    replica.Expect(Check::kRoles, view->role != Role::kLeader || !replica.WasLeaderOf(view->term),
                   "grants a vote while it leads");
  }
  const auto* frame = step.InputAs<FrameReceived>();
  if (frame == nullptr || frame->from != send.to) return;
  // A repeated request can share its frame with the entries that the candidate has appended since it won.
  EntryId own = replica.has_view ? replica.last_view.last : replica.written().last_entry();
  for (const PeerMessage& message : frame->messages) {
    if (message.group == replica.group && std::holds_alternative<AppendRequest>(message.message))
      own = replica.written().last_entry();
    const auto* request = std::get_if<VoteRequest>(&message.message);
    if (request == nullptr || message.group != replica.group) continue;
    if (request->campaign != reply->campaign || request->kind != reply->kind) continue;
    replica.Expect(Check::kUpToDateVote, !IsLogBehind(request->last, own),
                   "grants a vote to a log that ends at ", request->last, " while its own ends at ",
                   own);
  }
}

// Besides voters, two kinds of node may campaign, because they may hold entries that no voter has:
// one whose removal it does not know to be committed, and one that a shorter log asked for a vote that it did not have.
void LeaderCheck::CheckCampaign(const GhostReplica& replica, const GroupView& view) {
  const GroupView* before = replica.before();
  if (before == nullptr || view.configuration == nullptr) return;
  const NodeId id = replica.node.id;
  const bool pre_votes = view.role == Role::kPreCandidate && before->role != Role::kPreCandidate;
  const bool campaigns = view.term > before->term && view.vote == id;
  if (!pre_votes && !campaigns) return;
  const auto [at, last] = replica.ActiveConfiguration();
  const auto* settled = at > view.commit ? replica.ConfigurationAt(Before(at)).second : last;
  if (last == nullptr || settled == nullptr) return;
  replica.Expect(Check::kRoles,
                 HasVoteIn(*last, id) || HasVoteIn(*settled, id) || asked_by_shorter_log_[replica],
                 "campaigns without being a voter");
}

void LeaderCheck::OnLeading(const GhostReplica& replica, Term term) {
  auto& leaders = leaders_[replica.slot];
  if (const auto known = leaders.find(term); known != leaders.end()) {
    replica.Expect(Check::kOneLeaderATerm, known->second == replica.node.id, "leads term ", term,
                   ", which node ", known->second, " has led");
    if (!replica.forgotten.empty())
      replica.Expect(Check::kOneLeaderATerm, replica.WasLeaderOf(term), "leads term ", term,
                     ", which it has led before");
    return;
  }
  const NodeId last = Latest(replica.slot);
  SOMETIMES(last != NodeId() && last != replica.node.id, "leader.changed");
  leaders.emplace(term, replica.node.id);
  CheckElected(replica, term);
}

void LeaderCheck::CheckElected(const GhostReplica& replica, Term term) {
  const NodeId id = replica.node.id;
  if (const Configuration* configuration = replica.ActiveConfiguration().second) {
    const auto has_voted = [&](NodeId voter) {
      return voter == id ? HoldsVote(replica.durable().hard, term, id)
                         : promises_.HasVoted(replica.Peer(voter), term, id);
    };
    const auto counts = [&](NodeId voter) {
      return voter == id || promises_.CountsAsVoter(replica.Peer(voter), term, id);
    };
    replica.Expect(Check::kRoles, IsGhostQuorum(*configuration, has_voted), "leads term ", term,
                   " without a quorum of votes");
    if (replica.IsRecovering()) {
      ReachMark("old_disk.recovering_node_elected");
      replica.Expect(Check::kRecoveringCandidateNeedsAll,
                     std::ranges::all_of(configuration->incoming, has_voted) &&
                         std::ranges::all_of(configuration->outgoing, has_voted),
                     "is recovering, and leads term ", term, " without the votes of all of ",
                     *configuration);
    }
    replica.Expect(Check::kRecoveringNodeDoesNotCount,
                   IsQuorumDespiteRecovery(*configuration, has_voted, counts), "leads term ", term,
                   " only with the vote of a recovering node");
  }
  const Index committed = replica.ghost.CommittedBefore(term);
  const GhostEntry* entry = replica.ghost.Committed(committed);
  if (entry == nullptr) return;
  replica.Expect(Check::kLeaderCompleteness,
                 replica.PrefixOf(replica.written(), committed) == entry->prefix, "leads term ",
                 term, " with a log that lacks the committed entry ", committed);
}

void LeaderCheck::OnEntryCreated(const ObservedStep& step, const GhostReplica& replica, EntryId at,
                                 EntryKind kind) {
  const GroupView* before = replica.before();
  // A candidate can win and step down within one step, so that no view shows it as leader.
  if (before != nullptr && before->role == Role::kCandidate && before->term == at.term)
    leaders_[replica.slot].emplace(at.term, replica.node.id);
  replica.Expect(Check::kOneMakerATerm, HasLed(replica, at.term), "creates entry ", at,
                 " but does not lead term ", at.term);
  if (!IsCommand(kind) && kind != EntryKind::kOpenSession) return;
  const GroupView* view = step.After(replica.group);
  if (view == nullptr || before == nullptr) return;
  // Under load, the target would never catch up with new entries, or would campaign without them.
  const bool transfers = before->handing_over && view->handing_over && before->term == view->term;
  replica.Expect(Check::kOneMakerATerm, !transfers, "creates entry ", at,
                 " during a leadership transfer");
}

void LeaderCheck::OnLeaderMessageLeft(const GhostReplica& replica, Term term) {
  replica.Expect(Check::kOneLeaderATerm, HasLed(replica, term), "sends as leader of term ", term,
                 ", which it never was");
}

NodeId LeaderCheck::Latest(std::uint32_t slot) {
  return leaders_[slot].empty() ? NodeId() : leaders_[slot].rbegin()->second;
}

bool LeaderCheck::HasLed(const GhostReplica& replica, Term term) {
  const auto& leaders = leaders_[replica.slot];
  const auto leader = leaders.find(term);
  return leader != leaders.end() && leader->second == replica.node.id;
}

}  // namespace quorate::sim
