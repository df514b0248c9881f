#include "sim/check/steps/leadership_rules.h"

namespace quorate::sim {
namespace {

constexpr StepRule<Check::kLeadershipRules> kLeadershipRule;

bool IsOrderedToAnyVoter(const GroupStep& step) {
  const auto* const order = std::get_if<TransferLeadership>(&step.input);
  return order != nullptr && order->target == NodeId() &&
         (order->group == step.raft.group() || order->group == kEveryGroup);
}

// The grant would leave together with the vote, and depose the candidate as soon as that has won.
void CheckPreVote(const GroupStep& step) {
  const HardState& state = step.raft.hard_state();
  if (step.raft.hard_state_durable() || !step.traffic.records.empty()) return;
  step.Sent<VoteReply>([&](const Send& send, const VoteReply& reply) {
    if (reply.granted && reply.kind == VoteKind::kPreVote && reply.proposed == Next(state.term))
      kLeadershipRule(step, state.vote == NodeId() || state.vote == send.to,
                      "grants a pre-vote before its vote is durable");
  });
}

// Two campaigns from one term, before and after a restore, must be unlikely to reach the same one.
void CheckSkippedTerms(const GroupStep& step) {
  const Raft& raft = step.raft;
  const std::uint64_t stride = step.options().term_stride;
  if (raft.term() == step.before.term || raft.hard_state().vote != raft.self()) return;
  kLeadershipRule(step, raft.term().value() / stride > step.before.term.value() / stride,
                  "skips no terms in its campaign");
}

void CheckQuiesced(const GroupStep& step) {
  const Raft& raft = step.raft;
  kLeadershipRule(step, !raft.needs_state(), "quiesces while it needs a state");
  kLeadershipRule(step, raft.recovery().is_trusted(), "quiesces while it is recovering or waiting");
  const Leader* const leader = raft.leadership();
  if (leader == nullptr) return;
  const Index last = raft.log().last().index;
  kLeadershipRule(step,
                  raft.mode().phase == quorate::Phase::kSteady && raft.applied() == last &&
                      !leader->transfer && !leader->view && leader->waiting_reads.empty() &&
                      leader->round.askers.empty() && step.replica.space() == Space::kEnough,
                  "quiesces with work left");
  for (const Progress& peer : leader->peers)
    kLeadershipRule(
        step, !step.replica.IsLinkedWith(peer.node) || (peer.match == last && !peer.needs_state),
        "quiesces while n", peer.node, " is behind");
}

// The next write or election would hide that these have stalled.
void CheckLeaderDuties(const GroupStep& step, const Leader& leader) {
  const Raft& raft = step.raft;
  const auto* const read = step.InputAs<LogRead>();
  const auto* const chunk = step.InputAs<ChunkRead>();
  for (const Progress& peer : leader.peers) {
    const bool awaits_reply = !peer.in_flight.empty() || peer.probe_sent;
    kLeadershipRule(step, !awaits_reply || peer.resend_at != kNever, "would never resend to n",
                    peer.node);
    if (read != nullptr && read->ok)
      kLeadershipRule(step, peer.log_read != read->id,
                      "keeps waiting for entries that it has read");
    if (chunk != nullptr && leader.view && leader.view->opening == PortRequest() &&
        (peer.needs_state || peer.state == ProgressState::kSnapshot))
      kLeadershipRule(step, peer.chunk_read != chunk->id,
                      "keeps waiting for a chunk that it has read");
  }
  if (raft.commit() < std::max(leader.barrier, raft.configuration_index())) return;
  const Configuration& members = raft.configuration();
  kLeadershipRule(step, leader.waiting_reads.empty() || leader.round.counter != ReadCounter(),
                  "starts no round for the reads that wait");
  kLeadershipRule(step, members.joint() || members.IsVoter(raft.self()),
                  "keeps leading without a vote");
  if (members.joint() && members.auto_leave)
    kLeadershipRule(step,
                    leader.transfer || std::ranges::any_of(leader.peers, &Progress::needs_state),
                    "does not leave the committed configuration ", members);
}

}  // namespace

void LeadershipRules::OnStep(const GroupStep& step) {
  if (step.raft.asleep()) CheckQuiesced(step);
  CheckCampaign(step);
  CheckPreVote(step);
  CheckSkippedTerms(step);
  if (!step.keeps_leading()) {
    transfer_.reset();
    failed_ = {};
    full_since_ = kNever;
    leads_since_ = step.now.mono;
  }
  if (step.raft.leader() != NodeId() && !step.raft.leads()) ordered_.clear();
  const Leader* const leader = step.raft.leadership();
  if (leader == nullptr) return;
  CheckLeaderDuties(step, *leader);
  const MonoTime now = step.now.mono;
  const NodeId target = leader->transfer ? leader->transfer->target : NodeId();
  if (leader->transfer && leader->transfer->ordered) Insert(ordered_, target);
  if (transfer_ && target != transfer_->target) {
    failed_ = {transfer_->target, now};
    transfer_.reset();
  }
  if (target == NodeId()) return CheckTransferIsNotDue(step);
  full_since_ = kNever;
  if (!transfer_) {
    CheckTransferStart(step, target);
    transfer_ = {target, now};
    abort_timer_ = {};
  }
  // A leaving leader may try its only follower again at once.
  if (std::holds_alternative<Wakeup>(step.input) &&
      now - transfer_->at >= step.options().election_timeout_max &&
      !abort_timer_.MayWait(step.replica, now)) {
    kLeadershipRule(step, !step.replica.HasWantedMembers(step.raft),
                    "does not abort its transfer to n", target);
    transfer_->at = now;
    abort_timer_ = {};
  }
}

bool LeadershipRules::HasJustFailed(const GroupStep& step, NodeId node) const {
  return node == failed_.target &&
         step.now.mono - failed_.at < step.options().election_timeout_max * 4;
}

const Progress* LeadershipRules::FindSuccessor(const GroupStep& step) const {
  const Progress* best = nullptr;
  for (const Progress& peer : step.raft.leadership()->peers) {
    const bool is_healthy = !peer.needs_state && !peer.lacks_space && !peer.paused_until &&
                            !Contains(step.raft.leadership()->untrusted.all, peer.node) &&
                            step.replica.peers().DiskOf(peer.node) == DiskCondition::kHealthy;
    const bool replies = step.replica.IsLinkedWith(peer.node) &&
                         step.now.mono - peer.there_at() < step.options().election_timeout_min;
    const bool has_just_lost =
        Contains(ordered_, peer.node) &&
        step.now.mono - leads_since_ < step.options().election_timeout_max * 4;
    if (is_healthy && replies && !has_just_lost &&
        Contains(step.raft.configuration().incoming, peer.node) &&
        !HasJustFailed(step, peer.node) && peer.match > (best == nullptr ? Index() : best->match))
      best = &peer;
  }
  return best;
}

void LeadershipRules::CheckTransferStart(const GroupStep& step, NodeId target) const {
  // A later message of the frame may have changed what it knows of the target.
  if (std::holds_alternative<FrameReceived>(step.input)) return;
  const Progress* const peer = step.raft.progress(target);
  kLeadershipRule(step,
                  peer != nullptr && !peer->needs_state && step.replica.IsLinkedWith(target) &&
                      step.replica.peers().DiskOf(target) != DiskCondition::kStalled &&
                      step.now.mono - peer->there_at() <= step.options().election_timeout_max,
                  "hands over to n", target, ", which cannot take over");
  if (peer == nullptr || !IsOrderedToAnyVoter(step)) return;
  const Progress* const best = FindSuccessor(step);
  kLeadershipRule(
      step,
      !HasJustFailed(step, target) &&
          (best == nullptr ||
           ((best->match <= peer->match || Contains(ordered_, best->node)) && !peer->lacks_space)),
      "chooses n", target, ", which is not the best successor");
}

void LeadershipRules::CheckTransferIsNotDue(const GroupStep& step) {
  const bool is_urgent =
      IsOrderedToAnyVoter(step) || (step.before.needs_state && step.raft.needs_state());
  const bool is_full = step.replica.space() != Space::kEnough;
  const Progress* const successor = is_urgent || is_full ? FindSuccessor(step) : nullptr;
  full_since_ = successor != nullptr ? std::min(full_since_, step.now.mono) : kNever;
  if (successor == nullptr) return;
  const bool has_acted = std::ranges::count(step.replica.touched(), step.raft.group()) > 0;
  const bool is_overdue = std::holds_alternative<Wakeup>(step.input) &&
                          step.now.mono - full_since_ > step.options().election_timeout_max * 5;
  kLeadershipRule(step, !has_acted || (!is_urgent && !is_overdue), "does not hand over, although n",
                  successor->node, " could take over");
}

// A replica without a state lets three timeouts pass. A longer gap between two steps is a pause of the process.
void LeadershipRules::CheckCampaign(const GroupStep& step) {
  const Raft& raft = step.raft;
  const Duration timeout = step.options().election_timeout_max;
  const Duration elapsed = step.now.mono - std::exchange(last_step_at_, step.now.mono);
  const bool may_defer =
      raft.recovery().is_recovering() &&
      step.now.mono - step.replica.clock().started_at() < step.options().start_wait;
  if (may_defer)
    kLeadershipRule(step, raft.role() == Role::kFollower, "campaigns too early in its recovery");
  const bool is_idle = !may_defer && raft.leader() == NodeId() && raft.role() == Role::kFollower &&
                       step.before.term == raft.term() &&
                       raft.configuration().IsVoter(raft.self()) && !step.replica.disk_stalled() &&
                       !raft.recovery().is_restored() &&
                       (!raft.incoming() || raft.incoming()->phase <= InstallPhase::kWaiting);
  if (elapsed <= timeout) idle_for_ = idle_for_ + elapsed;
  if (!is_idle) idle_for_ = {};
  if (is_idle)
    kLeadershipRule(step, idle_for_ <= timeout * 8, "does not campaign, although it has no leader");
}

}  // namespace quorate::sim
