#include "engine/replica/leader_balancer.h"

#include <algorithm>
#include <map>
#include <vector>

#include "engine/raft/retention.h"
#include "engine/replica/membership_driver.h"

namespace quorate {
namespace {

constexpr std::int64_t kRoundsAfterLinkUp = 4;
constexpr std::int64_t kRoundsAfterHandOver = 10;
constexpr std::int64_t kRoundsAfterFailure = 30;
// A peer that has led for so long since it was last barred starts from zero.
constexpr std::int64_t kRoundsUntilForgotten = 600;
// A smaller difference is not worth the pause that a transfer causes.
constexpr std::size_t kMinDifference = 3;

// The next leader would not have these entries, and would have to send a snapshot.
bool KeepsLogForLagging(const StepContext& step, const Raft& raft) {
  const Index needed = NeededByFollowers(raft.leadership()->peers, raft.log(), step.options,
                                         step.now.mono, kNoByteLimit, raft.state_bytes());
  return needed + Count(step.options.log_keep) < raft.applied();
}

// Rebalancing is optional, so it must never be what interrupts a group.
void AssertTransferIsHarmless(const StepContext& step, const Raft& raft, NodeId target) {
  INVARIANT(step.options.rebalance_every != Duration());
  INVARIANT(raft.group() != kSystemGroup && !raft.is_pinned());
  INVARIANT(raft.MaySwitchMode() && raft.mode().phase == Phase::kSteady);
  INVARIANT(!raft.leadership()->view);
  const Progress& peer = *raft.progress(target);
  INVARIANT(peer.match != Index() && peer.next > raft.log().last().index);
  INVARIANT(raft.asleep() || step.now.mono - peer.last_contact < step.options.election_timeout_min);
  INVARIANT(step.peers.DiskOf(target) == DiskCondition::kHealthy);
}

}  // namespace

void LeaderBalancer::OnLinkUp(const StepContext& step, NodeId peer, BootNumber boot) {
  target_from_[peer] = step.now.mono + step.options.rebalance_every * kRoundsAfterLinkUp;
  // One crash explains one failure, and the restart has removed the cause.
  Failures& failures = failures_[peer];
  if (failures.count == 1 && boot != step.peers.BootOf(peer))
    failures.barred_until = std::min(failures.barred_until, step.now.mono);
}

// All groups of a node fail together, and count once.
void LeaderBalancer::OnLeadershipFailed(const StepContext& step, NodeId peer) {
  const MonoTime now = step.now.mono;
  const Duration interval = step.options.rebalance_every;
  Failures& failures = failures_[peer];
  if (now > failures.barred_until + interval * kRoundsUntilForgotten) failures.count = 0;
  if (!IsBarred(peer, now))
    failures.count =
        std::min(failures.count, static_cast<int>(step.options.max_failure_doublings)) + 1;
  failures.barred_until = now + interval * (kRoundsAfterFailure << std::max(failures.count - 1, 0));
}

bool LeaderBalancer::IsBarred(NodeId peer, MonoTime now) const {
  const auto failures = failures_.find(peer);
  return failures != failures_.end() && now < failures->second.barred_until;
}

void LeaderBalancer::OnHandedOver(const StepContext& step, NodeId peer) {
  target_from_[peer] = step.now.mono + step.options.rebalance_every * kRoundsAfterHandOver;
}

void LeaderBalancer::OnTimer(ReplicaContext& context) {
  const StepContext& step = context.step;
  const Duration interval = step.options.rebalance_every;
  if (interval == Duration() || step.now.mono < next_round_at_) return;
  next_round_at_ = step.now.mono + interval;
  for (const auto& [id, raft] : context.groups.all()) {
    const Leader* leader = raft.leadership();
    if (leader != nullptr && step.now.mono < leader->failed_until)
      target_from_[leader->failed_target] = step.now.mono + interval * kRoundsAfterFailure;
  }
  Balance(context, Mode::kStrong);
  Balance(context, Mode::kEventual);
}

bool LeaderBalancer::MayLead(const StepContext& step, const Raft& raft,
                             const Progress& peer) const {
  const auto from = target_from_.find(peer.node);
  if (from == target_from_.end() || step.now.mono < from->second) return false;
  if (IsBarred(peer.node, step.now.mono)) return false;
  if (step.peers.SessionOf(peer.node) == LinkSession()) return false;
  if (step.peers.DiskOf(peer.node) != DiskCondition::kHealthy) return false;
  const bool replies =
      raft.asleep() || step.now.mono - peer.last_contact < step.options.election_timeout_min;
  const bool keeps_up = peer.state == ProgressState::kReplicate && peer.match != Index() &&
                        peer.next > raft.log().last().index &&
                        peer.in_flight_bytes <= step.options.max_append_bytes;
  return replies && keeps_up && !peer.needs_state && !peer.lacks_space && !peer.paused_until &&
         Contains(raft.configuration().incoming, peer.node);
}

void LeaderBalancer::Balance(ReplicaContext& context, Mode mode) {
  std::map<NodeId, std::size_t> led_by;
  std::vector<GroupId> movable;
  std::size_t total = 0;
  for (const auto& [id, raft] : context.groups.all()) {
    if (id == kSystemGroup || raft.mode().mode != mode) continue;
    ++total;
    const Leader* leader = raft.leadership();
    const bool is_moving = leader != nullptr && leader->transfer;
    ++led_by[is_moving ? leader->transfer->target : raft.leader()];
    if (leader != nullptr && !is_moving && !leader->view &&
        !KeepsLogForLagging(context.step, raft) && !raft.is_pinned() && raft.MaySwitchMode() &&
        raft.mode().phase == Phase::kSteady &&
        MembershipDriver::HasWantedMembers(context.catalogue, raft))
      movable.push_back(id);
  }
  std::size_t transfers = 0;
  for (const GroupId id : movable) {
    Raft& raft = context.groups.at(id);
    const std::size_t own = led_by[context.self()];
    const std::size_t voters = raft.configuration().incoming.size();
    if (transfers == context.step.options.max_transfers_per_round ||
        own <= (total + voters - 1) / voters)
      return;
    NodeId target;
    std::size_t fewest = own;
    for (const Progress& peer : raft.leadership()->peers) {
      const std::size_t theirs = led_by[peer.node];
      if (theirs >= fewest || !MayLead(context.step, raft, peer)) continue;
      target = peer.node;
      fewest = theirs;
    }
    if (own - fewest < kMinDifference) continue;
    AssertTransferIsHarmless(context.step, raft, target);
    if (!raft.StartTransfer(context.step, target)) continue;
    SOMETIMES(true, "transfer.for_balance");
    context.groups.Touch(id);
    --led_by[context.self()];
    ++led_by[target];
    ++transfers;
  }
}

}  // namespace quorate
