// A group in which nothing happens sleeps (engine/peer/sleepers.h). Source: docs/internals/raft.md, rule 18.
#include <algorithm>

#include "engine/raft/raft.h"

namespace quorate {

// Nothing is under way, and all who can be reached hold whatever there is: who leads could only say so again and again. Who
// is away may lack much: it is a link that brings it back, and that wakes the group.
bool Raft::IsIdle(const StepContext& context) const {
  const Leader* leader = leadership();
  if (leader == nullptr || group_ == kSystemGroup) return false;
  if (mode_.mode != Mode::kEventual || mode_.phase != Phase::kSteady) return false;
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

// Everybody who can be reached has said, since the group woke last, that it may. Who is alone has nobody who would wake it.
bool Raft::FallAsleep(const StepContext& context) {
  if (asleep_ || context.disk_stalled || !IsIdle(context)) return false;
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
