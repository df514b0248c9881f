#include "engine/health/health_monitor.h"

#include <algorithm>
#include <utility>
#include <variant>

namespace quorate {
namespace {

// A node that is joining or leaving may rightly hear no leader.
bool IsFullMember(const Replica& replica, const Raft& raft) {
  const MemberMap& wanted = replica.catalogue().members();
  return raft.configuration().IsMember(replica.self()) && !replica.removal().is_removed() &&
         (wanted.empty() || wanted.contains(replica.self()));
}

}  // namespace

const char* NameOf(ReplicaHealth health) {
  switch (health) {
    case ReplicaHealth::kOk:
      return "ok";
    case ReplicaHealth::kLost:
      return "lost";
    case ReplicaHealth::kDiverged:
      return "diverged";
    case ReplicaHealth::kMismatch:
      return "mismatch";
  }
  UNREACHABLE("replica health");
}

ReplicaHealth HealthOf(const Replica& replica, const Raft& raft) {
  if (raft.state_fault() == StateFault::kLost) return ReplicaHealth::kLost;
  const Era* const era = replica.era(raft.group());
  if (raft.state_fault() == StateFault::kDiverged || (era != nullptr && era->spoiled()))
    return ReplicaHealth::kDiverged;
  return replica.digests().Disagreeing(raft).empty() ? ReplicaHealth::kOk
                                                     : ReplicaHealth::kMismatch;
}

void HealthMonitor::OnInput(const Input& input, MonoTime now) {
  now_ = now;
  catch_up_.OnInput(input, now);
  has_link_changed_ =
      std::holds_alternative<LinkUp>(input) || std::holds_alternative<LinkDown>(input);
}

void HealthMonitor::OnStepped(const Replica& replica) {
  if (has_link_changed_) return catch_up_.TouchAll(replica);
  for (const GroupId group : replica.touched()) catch_up_.Touch(group);
}

void HealthMonitor::Update(const Replica& replica) {
  // Time alone can put a replica behind.
  if (now_ >= sweep_at_) {
    sweep_at_ = now_ + replica.options().election_timeout_max;
    catch_up_.TouchAll(replica);
  }
  catch_up_.Update(replica, now_);
}

const char* HealthMonitor::WhyNodeNotReady(const Replica& replica, MonoTime now) {
  const bool is_stalled =
      replica.disk_stalled(now) || replica.disk().IsStateStoreStalled(now, replica.options());
  return is_stalled ? "stalled" : nullptr;
}

const char* HealthMonitor::WhyNotReady(const Replica& replica, GroupId group, MonoTime now) const {
  if (replica.removal().is_removed()) return "removed from the cluster";
  const Raft* const raft = replica.group(group);
  if (raft == nullptr || !raft->configuration().IsValid()) return "no replica yet";
  const Freshness freshness = catch_up_.FreshnessOf(group);
  if (freshness == Freshness::kNeedsSnapshot) return NameOf(freshness);
  const bool needs_leader = group != kSystemGroup && raft->mode().mode == Mode::kStrong;
  // A leadership transfer leaves the namespace without a leader for a round trip.
  const bool may_be_transfer =
      freshness == Freshness::kCaughtUp && raft->asks_since() == kNever &&
      now - raft->leader_changed_at() < replica.options().election_timeout_min;
  if (needs_leader && raft->leader() == NodeId() && !may_be_transfer) return "no leader";
  if (IsStalled(replica, *raft, now)) return "makes no progress";
  if (raft->replays()) return "replaying the log";
  return freshness == Freshness::kCaughtUp ? nullptr : NameOf(freshness);
}

bool HealthMonitor::IsStalled(const Replica& replica, const Raft& raft, MonoTime now) const {
  return catch_up_.StalledFor(raft.group(), now) >= AlarmAfter(replica.options()) &&
         IsFullMember(replica, raft);
}

std::array<Alarm, HealthMonitor::kAlarms> HealthMonitor::Alarms(const Replica& replica,
                                                                Now now) const {
  const auto any_replica = [&](const auto& is) {
    return std::any_of(replica.groups().begin(), replica.groups().end(),
                       [&](const auto& one) { return is(one.second); });
  };
  const auto is_leaderless = [&](const Raft& raft) {
    return catch_up_.LeaderlessFor(raft.group(), now.mono) >= AlarmAfter(replica.options()) &&
           IsFullMember(replica, raft);
  };
  const auto is_stalled = [&](const Raft& raft) { return IsStalled(replica, raft, now.mono); };
  const auto is_lost = [](const Raft& raft) { return raft.state_fault() == StateFault::kLost; };
  const auto has_diverged = [&](const Raft& raft) {
    return !is_lost(raft) && HealthOf(replica, raft) != ReplicaHealth::kOk;
  };
  // A node that is alone has no peer to get cluster time from.
  const bool is_alone =
      replica.group(kSystemGroup)->configuration().Members() == NodeSet{replica.self()};
  const DiskMonitor& disk = replica.disk();
  return {{
      {"disk_stalled", replica.disk_stalled(now.mono)},
      {"disk_low", replica.space() != Space::kEnough},
      {"clock_unverified", !is_alone && !replica.clock().verified()},
      {"clock_skew", replica.clock().IsSkewed(now)},
      {"state_lost", any_replica(is_lost)},
      {"replica_diverged", any_replica(has_diverged)},
      {"state_store_stalled", disk.IsStateStoreStalled(now.mono, replica.options())},
      {"disk_slow", disk.notice().condition == DiskCondition::kSlow},
      {"disk_flapping", disk.is_flapping()},
      {"no_leader", any_replica(is_leaderless)},
      {"replica_stalled", any_replica(is_stalled)},
      {"removed", replica.removal().is_removed()},
      {"restore_incomplete", !replica.catalogue().restores().empty()},
      {"log_damaged", replica.log_repair().is_active()},
      {"origin_forked", replica.fork_repair().is_alarm_on()},
  }};
}

}  // namespace quorate
