// Elections, leadership checks and transfer. Source: Raft dissertation 3.4, 3.10, 6.2, 9.6.
#include <algorithm>
#include <tuple>
#include <utility>

#include "engine/base/prf.h"
#include "engine/raft/raft.h"

namespace quorate {
namespace {

constexpr std::int64_t kPatienceBetweenOffers = 4;  // election timeouts

bool CouldTakeOver(const StepContext& context, const Progress& peer) {
  return !peer.needs_state && context.peers.SessionOf(peer.node) != LinkSession() &&
         context.peers.DiskOf(peer.node) != DiskCondition::kStalled;
}

// A vote takes two syncs, the candidate's and the voter's, and each may wait for an earlier one.
bool DelaysElections(const Options& options, Duration sync_time) {
  return sync_time * 4 > options.election_timeout_min;
}

// A stalled leader judges only the followers that it reaches (stall_probe.h). A follower may reach more.
bool CouldReplaceStalledLeader(const StepContext& context, const Raft& raft) {
  const auto can_vote = [&](NodeId voter) {
    return voter == raft.self() || (context.peers.SessionOf(voter) != LinkSession() &&
                                    context.peers.DiskOf(voter) != DiskCondition::kStalled);
  };
  return context.peers.DiskOf(raft.leader()) == DiskCondition::kStalled &&
         !DelaysElections(context.options, std::max(context.last_sync, context.sync_wait)) &&
         IsQuorum(raft.configuration(), can_vote);
}

}  // namespace

Duration Raft::PauseBetweenOffers(const StepContext& context) {
  return context.options.election_timeout_max * kPatienceBetweenOffers;
}

void Raft::OnVoteRequest(StepContext& context, NodeId from, const VoteRequest& request) {
  VoteReply reply{.term = hard_.term,
                  .kind = request.kind,
                  .proposed = request.proposed,
                  .campaign = request.campaign};
  const auto refuse = [&](DropReason reason) {
    context.out.Drop(reason);
    if (reason == DropReason::kLogBehind) NoteShorterLog();
    reply.term = hard_.term;
    reply.reason = reason;
    Send(context, from, reply);
  };
  const bool up_to_date =
      request.last.term > log_.last().term ||
      (request.last.term == log_.last().term && request.last.index >= log_.last().index);

  // Whoever hears from a leader takes part in no other's election, and does not even take the term. The
  // leader's own new campaign is no disturbance (hashicorp/raft #74); one that a leader ordered passes.
  if (request.kind != VoteKind::kTransferVote && HasLiveLeader(context) && leader_ != from) {
    SOMETIMES(request.kind == VoteKind::kPreVote, "prevote.refused_for_leader");
    refuse(DropReason::kHasLeader);
    if (request.term >= hard_.term && configuration().IsVoter(from) &&
        CouldReplaceStalledLeader(context, *this))
      OnTimeoutNow(context, leader_);
    return;
  }
  if (request.kind == VoteKind::kPreVote) {
    // The proposed term is never adopted. The refusal carries the real term, which the asker adopts
    // (openraft #1796).
    if (request.proposed <= hard_.term) return refuse(DropReason::kStaleTerm);
    if (!up_to_date) return refuse(DropReason::kLogBehind);
    // The reply would leave together with the vote, and depose the candidate as soon as that has won.
    if (!hard_state_durable() && hard_.vote != NodeId() && hard_.vote != from &&
        request.term == hard_.term)
      return refuse(DropReason::kAlreadyVoted);
    reply.granted = true;
    return Send(context, from, reply);
  }
  if (request.term < hard_.term) return refuse(DropReason::kStaleTerm);
  if (request.term > hard_.term) BecomeFollower(context, request.term, NodeId());
  if (hard_.vote != NodeId() && hard_.vote != from) return refuse(DropReason::kAlreadyVoted);
  if (!up_to_date) return refuse(DropReason::kLogBehind);
  // A learner votes when it is asked: the candidate's configuration may be the newer one.
  // A repeated request leaves the timer alone: a candidate that hears no reply must not keep others from campaigning.
  if (hard_.vote == NodeId()) {
    hard_.vote = from;
    SaveHardState(context);
    ResetElectionTimer(context);
    NoteElection(context, request.kind, from);
  }
  reply.term = hard_.term;
  reply.granted = true;
  Send(context, from, reply);
}

// A vote counts only if it is a grant, for my current term, in this campaign (openraft #1220).
void Raft::OnVoteReply(StepContext& context, NodeId from, const VoteReply& reply) {
  if (!reply.granted) context.out.RefusedVote(reply.reason);  // even of a campaign that is over
  Candidacy* candidacy = std::get_if<Candidacy>(&role_);
  if (candidacy == nullptr) return context.out.Drop(DropReason::kNotInThisRole);
  if (reply.campaign != candidacy->campaign || reply.kind != candidacy->kind) {
    return context.out.Drop(DropReason::kOtherCampaign);
  }
  const Term proposed = reply.kind == VoteKind::kPreVote ? Next(hard_.term) : hard_.term;
  if (reply.proposed != proposed) return context.out.Drop(DropReason::kOtherCampaign);
  if (reply.kind != VoteKind::kPreVote && reply.granted && reply.term != hard_.term) {
    return context.out.Drop(DropReason::kStaleTerm);
  }
  // A repeated grant counts as the first would have at that time: the voter's wait may have ended.
  if (reply.granted || !Contains(candidacy->granted, from)) {
    Insert(reply.granted ? candidacy->granted : candidacy->refused, from);
    candidacy->untrusted.Forget(from);
    candidacy->untrusted.Note(from, Untrusted::FlagsOf(reply));
  }
  CountVotes(context);
}

void Raft::AskForVotes(StepContext& context, VoteKind kind, Term proposed) {
  const Campaign campaign = std::get<Candidacy>(role_).campaign;
  for (const NodeId voter : configuration().Members()) {
    if (voter == self_ || !configuration().IsVoter(voter)) continue;
    Send(context, voter,
         VoteRequest{.term = hard_.term,
                     .kind = kind,
                     .proposed = proposed,
                     .campaign = campaign,
                     .last = log_.last()});
  }
}

void Raft::CountVotes(StepContext& context) {
  const Candidacy& candidacy = std::get<Candidacy>(role_);
  const auto ballot = [&](NodeId voter) {
    if (Contains(candidacy.granted, voter)) return Ballot::kYes;
    return Contains(candidacy.refused, voter) ? Ballot::kNo : Ballot::kMissing;
  };
  // An untrusted candidate needs all voters, because it may have led this term before.
  const NodeSet distrusted =
      recovery_.is_trusted() ? candidacy.untrusted.all : configuration().Members();
  const VoteResult result = Tally(configuration(), ballot, distrusted);
  switch (result) {
    case VoteResult::kPending:
      return;
    case VoteResult::kLost:
      return BecomeFollower(context, hard_.term, NodeId());
    case VoteResult::kWon:
      break;
  }
  if (candidacy.kind == VoteKind::kPreVote) {
    BecomeCandidate(context, VoteKind::kVote);
  } else if (Contains(candidacy.granted, self_)) {  // its own vote must be durable before it leads
    BecomeLeader(context);
  }
}

// The connections of a killed process close at once, so its followers need not wait for their timers. If only this link has
// failed, the others still hear the leader and refuse the pre-vote. Followers take turns, so that they do not split the vote.
void Raft::OnLeaderLinkDown(const StepContext& context) {
  REQUIRE(!leads());
  WakeUp(context);
  const MonoTime now = context.now.mono;
  const NodeSet& voters = configuration().incoming;
  // The order differs between groups, which spreads the groups over the survivors.
  const auto place = [&](NodeId node) { return Mix(node.value(), group_.value()); };
  const std::int64_t turn = 1 + std::count_if(voters.begin(), voters.end(), [&](NodeId voter) {
                              return voter != leader_ && place(voter) < place(self_);
                            });
  leader_contact_ = now - context.options.election_timeout_min;
  election_deadline_ = std::min(election_deadline_, now + context.options.heartbeat / 4 * turn);
}

// A replica that cannot apply leaves elections to the others. If none of them wins, it may hold the only log that can: it
// then campaigns, but leads only to replicate that log and to transfer leadership.
// A recovering node first gives the members that its copy does not know the time to reach it.
bool Raft::DefersCampaign(const StepContext& context) {
  const Options& options = context.options;
  if (recovery_.is_recovering() &&
      context.now.mono - context.clock.started_at() < options.start_wait)
    return true;
  if (!needs_state_ || deferred_campaigns_ == options.max_deferred_campaigns) return false;
  ++deferred_campaigns_;
  return true;
}

// With slow disks the votes take longer than an election timeout, and those of a new term would take as long. After a
// refusal the vote may be split, which only a new term resolves, so the others get no longer than their syncs can take.
bool Raft::AwaitsSlowVotes(const StepContext& context) const {
  if (role() != Role::kCandidate) return false;
  const Candidacy& candidacy = std::get<Candidacy>(role_);
  const auto is_slow_voter = [&](const PeerLink& link) {
    return link.session != LinkSession() && !Contains(candidacy.granted, link.node) &&
           (link.disk.condition != DiskCondition::kHealthy ||
            DelaysElections(context.options, link.disk.sync_time));
  };
  const bool is_slow = DelaysElections(context.options, context.last_sync) ||
                       DelaysElections(context.options, context.sync_wait) ||
                       std::ranges::any_of(context.peers.links(), is_slow_voter);
  if (!is_slow || candidacy.refused.empty()) return is_slow;
  const auto may_grant = [&](NodeId voter) {
    return voter == self_ || Contains(candidacy.granted, voter) ||
           (!Contains(candidacy.refused, voter) && context.peers.SessionOf(voter) != LinkSession());
  };
  const Duration limit = std::min(context.last_sync * 4, context.options.request_timeout * 2);
  return context.now.mono - candidacy.began_at < limit && IsQuorum(configuration(), may_grant);
}

void Raft::NoteElection(StepContext& context, VoteKind kind, NodeId candidate) {
  // A request that arrives after the election must not erase the memory of its winner.
  if (candidate != self_ && leader_ != NodeId()) return;
  const NodeId former = std::exchange(last_leader_, NodeId());
  if (kind == VoteKind::kVote && former != NodeId() && former != self_ && former != candidate)
    context.out.events.failed_leaders.push_back(former);
}

void Raft::OnTimeoutNow(StepContext& context, NodeId from) {
  if (leads()) return context.out.Drop(DropReason::kNotInThisRole);
  if (!MayFollow(context, {})) return;
  if (needs_state_ || !recovery_.is_trusted()) return context.out.Drop(DropReason::kNotPromotable);
  if (!Promotable() || context.disk_stalled) return context.out.Drop(DropReason::kNotPromotable);
  HeardFromLeader(context, from);
  BecomeCandidate(context, VoteKind::kTransferVote);
}

void Raft::OnLeaderTimer(StepContext& context) {
  Leader& leader = std::get<Leader>(role_);
  const MonoTime now = context.now.mono;
  // A leader whose disk has stalled holds the group up, since it still sends heartbeats (hashicorp/raft #503).
  const StallProbe::Action action = leader.stall_probe.Decide(context, *this);
  if (action == StallProbe::Action::kStepDown) {
    context.out.Drop(DropReason::kDiskStalled);
    SOMETIMES(true, "leader.resigned_for_disk");
    return BecomeFollower(context, hard_.term, NodeId());
  }
  if (action == StallProbe::Action::kAppendProbe)
    AppendOwn(context, {hard_.term, EntryKind::kBarrier, {}});
  // It steps down *and* with the role stops sending heartbeats (openraft #2080).
  if (!InContactWithQuorum(context, configuration())) {
    asks_since_ = now - context.options.heartbeat;  // with the last one of them
    return BecomeFollower(context, hard_.term, NodeId());
  }

  if (leader.transfer && now >= leader.transfer->give_up_at) {
    SOMETIMES(leader.transfer->ordered, "transfer.aborted");
    leader.failed_target = leader.transfer->target;
    leader.failed_until = now + PauseBetweenOffers(context);
    leader.transfer.reset();
  }
  if (configuration().joint()) DriveConfiguration(context);  // it waits for a transfer, or a repair
  // The only usable state may be on a node that this leader's log no longer reaches. Another node's log may.
  // That node may have asked for a snapshot: it can have rebuilt its state since, or need the entries to do so.
  // Or it is recovering, and cannot finish while another voter acknowledges nothing. It then has to campaign.
  // So does a voter that is leaving, since no transfer chooses it.
  const auto may_have_state = [&](const Progress& peer) {
    const bool is_leaving =
        configuration().IsVoter(peer.node) && !Contains(configuration().incoming, peer.node);
    return peer.state == ProgressState::kSnapshot ||
           ((is_leaving || Contains(leader.untrusted.all, peer.node)) &&
            CouldTakeOver(context, peer));
  };
  if (needs_state_ && now - leader_changed_at_ >= PauseBetweenOffers(context) && !leader.transfer &&
      BestTarget(context, leader) == NodeId() &&
      std::ranges::any_of(leader.peers, may_have_state)) {
    deferred_campaigns_ = 0;
    return BecomeFollower(context, hard_.term, NodeId());
  }
  OfferLeadership(context);
  for (Progress& peer : leader.peers) {
    if (peer.paused_until && now >= *peer.paused_until) peer.paused_until.reset();
    if (now >= peer.resend_at) OnResendTimer(context, leader, peer);
  }
}

bool Raft::StartTransfer(StepContext& context, NodeId target) {
  Leader* leader = std::get_if<Leader>(&role_);
  if (leader == nullptr || leader->transfer) return false;
  WakeUp(context);
  if (target == NodeId()) target = BestTarget(context, *leader);
  if (target == self_ || !Contains(configuration().incoming, target)) return false;
  // A transfer that fails pauses the writes for an election timeout.
  const Progress* peer = progress(target);
  if (peer == nullptr || !CouldTakeOver(context, *peer) || !IsInContact(context, *peer))
    return false;
  if (Contains(leader->untrusted.all, target)) return false;
  leader->transfer = {.target = target,
                      .give_up_at = context.now.mono + context.options.election_timeout_max};
  return true;
}

bool Raft::StartPinnedTransfer(StepContext& context, NodeId target) {
  if (leads() && target == self_) pinned_term_ = hard_.term;
  if (!StartTransfer(context, target)) return false;
  std::get<Leader>(role_).transfer->pins = context.options.rebalance_every > Duration();
  return true;
}

std::ptrdiff_t Raft::FailureRankOf(NodeId node) const {
  const auto found = std::ranges::find(tried_successors_, node);
  return found == tried_successors_.end() ? 0 : found - tried_successors_.begin() + 1;
}

NodeId Raft::BestTarget(const StepContext& context, const Leader& leader) const {
  const Progress* best = nullptr;
  for (const Progress& peer : leader.peers) {
    if (!Contains(configuration().incoming, peer.node)) continue;
    // It has answered in this leadership, is there, and has space itself as far as known.
    if (peer.match == Index() || !IsInContact(context, peer) || peer.paused_until) continue;
    if (!CouldTakeOver(context, peer) || Contains(leader.untrusted.all, peer.node)) continue;
    if (peer.node == leader.failed_target && context.now.mono < leader.failed_until) continue;
    const auto rank = [&](const Progress& one) {
      return std::tuple(!one.lacks_space, -static_cast<int>(context.peers.DiskOf(one.node)),
                        -FailureRankOf(one.node), one.match);
    };
    if (best == nullptr || rank(*best) < rank(peer)) best = &peer;
  }
  return best == nullptr ? NodeId() : best->node;
}

// A leader without space refuses every write: somebody else may have some. It goes on serving reads until one
// takes over, and offers again and again. So does one whose state is spoiled: it can be given another one by a leader only.
void Raft::OfferLeadership(StepContext& context) {
  Leader* leader = std::get_if<Leader>(&role_);
  if (leader == nullptr || leader->transfer) return;
  // While the log hangs, the stall probe decides: a peer that has nothing to write reports a healthy disk.
  const bool is_slow = context.disk.condition >= DiskCondition::kSlow && !context.disk_stalled;
  if (context.space == Space::kEnough && !needs_state_ && !is_slow) return;
  if (context.now.mono < leader->offer_at && !needs_state_) return;
  const Progress* best = progress(BestTarget(context, *leader));
  if (best != nullptr && best->lacks_space && !needs_state_) return;
  // Every write waits for the leader's disk, so a better one has to lead.
  const bool only_for_speed = context.space == Space::kEnough && !needs_state_;
  const MonoTime lately = context.now.mono - context.options.TimeToReportStall();
  if (only_for_speed && best != nullptr &&
      (context.peers.DiskOf(best->node) >= context.disk.condition ||
       context.peers.HasStalledSince(best->node, lately)))
    return;
  if (!StartTransfer(context, NodeId())) return;  // nobody there: at the next beat again
  SOMETIMES(only_for_speed, "transfer.for_disk");
  leader->offer_at = context.now.mono + PauseBetweenOffers(context);
}

// Stop proposals, catch the target up, tell it to campaign, give up after an election timeout.
void Raft::DriveTransfer(StepContext& context) {
  Leader& leader = std::get<Leader>(role_);
  if (!leader.transfer || leader.transfer->ordered) return;
  const Progress* target = FindPeer(leader.transfer->target);
  if (target == nullptr) return leader.transfer.reset();
  if (target->match != log_.last().index) return;
  leader.transfer->ordered = true;
  if (leader.transfer->pins) Send(context, target->node, TransferRequest{target->node});
  Send(context, leader.transfer->target, TimeoutNow{hard_.term});
}

}  // namespace quorate
