#include "engine/health/route.h"

#include "engine/raft/quorum.h"

namespace quorate {
namespace {

// Whether the node has heard its leader since then; a leader, a majority.
bool HasContactSince(const Replica& replica, const Raft& raft, MonoTime since) {
  const auto is_heard = [&](NodeId node) {
    return node == replica.self() ||
           (replica.IsLinkedWith(node) && replica.peers().HeardSince(node, since));
  };
  return raft.leads() ? IsQuorum(raft.configuration(), is_heard) : is_heard(raft.leader());
}

// After the shortest election timeout, the others may have elected another leader.
NodeId LiveLeader(const Replica& replica, const Raft& raft, MonoTime now) {
  if (raft.leader() == NodeId()) return NodeId();
  const MonoTime since = now - replica.options().election_timeout_min;
  return HasContactSince(replica, raft, since) ? raft.leader() : NodeId();
}

bool ExpectsLeader(const Replica& replica, const Raft& raft, MonoTime now) {
  if (2 * replica.VotersInReach(raft, now) <= raft.configuration().incoming.size()) return false;
  const Duration timeout = replica.options().election_timeout_max;
  if (raft.leader() == NodeId()) return now - raft.leader_changed_at() < timeout;
  // Raft has yet to notice the loss. A node that may not campaign never does.
  return raft.leads() || replica.peers().HeardSince(raft.leader(), now - timeout * 2);
}

// Unlike readiness, this tolerates a replica that is merely behind: its clients only wait longer.
bool IsUsable(const Replica& replica, const HealthMonitor& health, const Raft& raft, MonoTime now) {
  return health.catch_up().FreshnessOf(raft.group()) != Freshness::kNeedsSnapshot &&
         !raft.replays() && !raft.refuses_clients() && !health.IsStalled(replica, raft, now);
}

}  // namespace

// A follower that needs a snapshot or has no disk space acknowledges no entry.
bool HasPathToCommit(const Replica& replica, const Raft& raft) {
  if (!raft.leads()) {
    if (raft.leader() == NodeId() || !replica.IsLinkedWith(raft.leader())) return false;
    if (!raft.incoming() || raft.needs_state()) return true;
    return IsQuorum(raft.configuration(),
                    [&](NodeId voter) { return replica.IsLinkedWith(voter); });
  }
  return IsQuorum(raft.configuration(), [&](NodeId voter) {
    const Progress* const peer = raft.progress(voter);
    return voter == raft.self() || (peer != nullptr && replica.IsLinkedWith(voter) &&
                                    peer->state != ProgressState::kSnapshot && !peer->paused_until);
  });
}

bool HasQuorum(const Replica& replica, const Raft& raft, MonoTime now) {
  return HasPathToCommit(replica, raft) &&
         replica.VotersInReach(raft, now) >= MajorityOf(raft.configuration().incoming.size());
}

Route RouteOf(const Replica& replica, const HealthMonitor& health, GroupId group, MonoTime now) {
  const Raft* const raft = replica.group(group);
  if (replica.removal().is_removed() || raft == nullptr || !raft->configuration().IsValid())
    return {};
  // The timer also fires on a minority node, which should not attract the clients of a healthy majority.
  if (const FallbackStatus fallback = replica.fallback().StatusOf(group);
      fallback.phase == FallbackPhase::kActive && !raft->refuses_clients())
    return {fallback.is_manual ? replica.self() : NodeId(), false, true};
  const bool is_usable = IsUsable(replica, health, *raft, now);
  const NodeId leader = LiveLeader(replica, *raft, now);
  if (leader == replica.self()) return {is_usable ? leader : NodeId(), !is_usable, is_usable};
  // A stalled disk is a reason to move only if there is a node to move to.
  if (leader != NodeId())
    return {leader, false, is_usable && HealthMonitor::WhyNodeNotReady(replica, now) == nullptr};
  if (ExpectsLeader(replica, *raft, now)) return {NodeId(), true, is_usable};
  return {NodeId(), false, is_usable && raft->mode().mode == Mode::kEventual};
}

}  // namespace quorate
