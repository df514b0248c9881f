// A group in which nothing happens sleeps (engine/peer/sleepers.h). Source: docs/internals/raft.md, rule 18.
#include <algorithm>
#include <utility>

#include "engine/raft/raft.h"

namespace quorate {
namespace {

constexpr std::int64_t kTimeoutsOfPause = 2;

}  // namespace

// Nothing is under way, and all who can be reached hold whatever there is: who leads could only say so again and again. Who
// is away may lack much: it is a link that brings it back, and that wakes the group.
bool Raft::IsIdle(const StepContext& context) const {
  const Leader* leader = leadership();
  if (leader == nullptr || group_ == kSystemGroup) return false;
  if (mode_.phase != Phase::kSteady) return false;
  const Index last = log_.last().index;
  if (applied_.index != last || needs_state_ || context.space != Space::kEnough) return false;
  if (context.disk.condition >= DiskCondition::kSlow) return false;
  if (leader->transfer || leader->view || !leader->waiting_reads.empty() ||
      leader->round.counter != ReadCounter())
    return false;
  const auto knows_all = [&](const Progress& peer) {
    return peer.match == last && peer.state == ProgressState::kReplicate &&
           peer.in_flight.empty() && !peer.needs_state && !peer.paused_until && !peer.lacks_space;
  };
  return std::all_of(leader->peers.begin(), leader->peers.end(), [&](const Progress& peer) {
    return context.peers.SessionOf(peer.node) == LinkSession() || knows_all(peer);
  });
}

// Each request to a strong namespace would wake its group, so it quiesces only after a pause. It does not beside nodes of 0.6.0.
bool Raft::HasPaused(const StepContext& context) {
  Leader& leader = std::get<Leader>(role_);
  const MonoTime now = context.now.mono;
  const std::pair work(log_.last().index, leader.last_counter);
  if (std::exchange(leader.last_work, work) != work) leader.worked_at = now;
  return mode_.mode == Mode::kEventual ||
         (context.version >= kClusterVersion8 &&
          now - leader.worked_at >= context.options.election_timeout_max * kTimeoutsOfPause);
}

// Everybody who can be reached has said, since the group woke last, that it may. Who is alone has nobody who would wake it.
bool Raft::FallAsleep(const StepContext& context) {
  if (asleep_ || context.disk_stalled || !IsIdle(context) || !HasPaused(context)) return false;
  const auto rests = [&](const Progress& peer) {
    return context.peers.SessionOf(peer.node) != LinkSession() && peer.rested_at > woken_at_ &&
           context.now.mono - peer.rested_at <= context.options.heartbeat * 2;
  };
  const std::vector<Progress>& peers = leadership()->peers;
  const bool all_rest = std::all_of(peers.begin(), peers.end(), [&](const Progress& peer) {
    return context.peers.SessionOf(peer.node) == LinkSession() || rests(peer);
  });
  asleep_ = all_rest && std::any_of(peers.begin(), peers.end(), rests) &&
            IsQuorum(configuration(), [&](NodeId voter) {
              const Progress* peer = progress(voter);
              return voter == self_ || (peer != nullptr && rests(*peer));
            });
  SOMETIMES(asleep_, "group.fell_asleep");
  SOMETIMES(asleep_ && mode_.mode == Mode::kStrong, "group.strong_quiesced");
  return asleep_;
}

// What the nodes have told each other for all that sleep counts as told for this group.
void Raft::WakeUp(const StepContext& context) {
  if (!asleep_) return;
  asleep_ = false;
  woken_at_ = context.now.mono;
  if (Leader* leader = std::get_if<Leader>(&role_); leader != nullptr) {
    for (Progress& peer : leader->peers) {
      peer.vouched_at = std::max(peer.vouched_at, context.sleepers.FollowedBy(peer.node).heard);
    }
    context.out.events.heartbeat_wanted.push_back(group_);
  } else {
    leader_contact_ = std::max(leader_contact_, context.sleepers.LedBy(leader_).heard);
    election_deadline_ = leader_contact_ + election_timeout_;
  }
}

}  // namespace quorate
