#include "engine/health/health_monitor.h"

#include <variant>

#include "engine/eventual/log_sealer.h"

namespace quorate {
namespace {

// A node that is joining or leaving may rightly hear no leader.
bool IsFullMember(const Replica& replica, const Raft& raft) {
  const MemberMap& wanted = replica.catalogue().members();
  return raft.configuration().IsMember(replica.self()) && !replica.removal().is_removed() &&
         (wanted.empty() || wanted.contains(replica.self()));
}

constexpr const char* kHasFutureTimestamps = "has future timestamps";

// Only the writer: an aborted switch can spread such entries, and must not make every node unready for all namespaces.
bool HasWrittenAhead(const Replica& replica, GroupId group, MonoTime now) {
  const Era* const era = replica.era(group);
  return era != nullptr && replica.clock().verified() &&
         !Admits(era->logs().at(era->logs().own()).last().stamp,
                 DateOfMillis(replica.clock().ReadTimeAt(now)), replica.options().era.clock);
}

const char* WhyOldDisksStopService(const Raft& raft) {
  if (raft.recovery().may_have_forgotten()) return "recovering from an old disk";
  return raft.recovery().is_contradicted() && raft.refuses_clients() ? "contradicted" : nullptr;
}

}  // namespace

const char* NameOf(ReplicaHealth health) {
  switch (health) {
    case ReplicaHealth::kOk:
      return "ok";
    case ReplicaHealth::kLost:
      return "lost";
    case ReplicaHealth::kUnrepairable:
      return "unrepairable";
    case ReplicaHealth::kDiverged:
      return "diverged";
    case ReplicaHealth::kMismatch:
      return "mismatch";
  }
  UNREACHABLE("replica health");
}

ReplicaHealth HealthOf(const Replica& replica, const Raft& raft) {
  if (replica.state_rebuild().IsImpossible(raft.group())) return ReplicaHealth::kUnrepairable;
  if (raft.state_fault() == StateFault::kLost) return ReplicaHealth::kLost;
  const Era* const era = replica.era(raft.group());
  if (raft.state_fault() == StateFault::kDiverged ||
      (era != nullptr && era->state().has_diverged()))
    return ReplicaHealth::kDiverged;
  return replica.digests().Disagreeing(raft).empty() ? ReplicaHealth::kOk
                                                     : ReplicaHealth::kMismatch;
}

std::optional<Duration> TimestampLead(const Replica& replica, GroupId group, Now now) {
  const Era* const era = replica.era(group);
  const WallTime date = replica.clock().DateAt(now);
  if (era == nullptr || Admits(era->clock().last(), date, replica.options().era.clock))
    return std::nullopt;
  return Duration{DateOf(era->clock().last()).ns - date.ns};
}

bool HasTooManyRestarts(const Replica& replica, GroupId group) {
  const Era* const era = replica.era(group);
  return era != nullptr && HasTooManyOwnLogs(replica.options().era, era->logs());
}

void HealthMonitor::OnInput(const Input& input, MonoTime now) {
  now_ = now;
  catch_up_.OnInput(input, now);
  has_link_changed_ =
      std::holds_alternative<LinkUp>(input) || std::holds_alternative<LinkDown>(input);
}

void HealthMonitor::OnStepped(const Replica& replica) {
  if (has_link_changed_) return catch_up_.TouchAll(replica);
  for (const GroupId group : replica.touched()) {
    catch_up_.Touch(group);
    // A request later in this turn must not be told that a discarded state serves.
    const Raft* const raft = replica.group(group);
    if (raft != nullptr && raft->needs_state()) catch_up_.Update(replica, now_);
  }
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
  return replica.disk().IsUnusable(now, replica.options(), replica.peers()) ? "stalled" : nullptr;
}

const char* HealthMonitor::WhyNotReady(const Replica& replica, GroupId group, MonoTime now) const {
  if (replica.removal().is_removed()) return "removed from the cluster";
  const Raft* const raft = replica.group(group);
  if (raft == nullptr || !raft->configuration().IsValid()) return "no replica yet";
  if (const char* const why = WhyOldDisksStopService(*raft)) return why;
  if (replica.fallback().StatusOf(group).phase == FallbackPhase::kActive) return nullptr;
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
  if (HasWrittenAhead(replica, group, now)) return kHasFutureTimestamps;
  if (freshness != Freshness::kCaughtUp) return NameOf(freshness);
  // A rolling restart stops the next node once this one is ready.
  const bool is_needed = raft->recovery().is_waiting() && raft->mode().mode == Mode::kStrong;
  return is_needed ? "waiting after its start" : nullptr;
}

// After a partition every node lags at once, so a lag counts only after a boot.
const char* HealthMonitor::WhyNotReadyForEventual(const Replica& replica, GroupId group,
                                                  Now now) const {
  if (replica.removal().is_removed()) return "removed from the cluster";
  const Raft* const raft = replica.group(group);
  if (raft == nullptr || !raft->configuration().IsValid()) return "no replica yet";
  if (group != kSystemGroup && raft->mode().mode == Mode::kStrong) return nullptr;
  if (raft->replays()) return "replaying the log";
  if (group != kSystemGroup) {
    if (const char* const why = WhyOldDisksStopService(*raft)) return why;
    const Era* const era = replica.era(group);
    if (era == nullptr || !era->state().is_ready() || era->state().has_diverged()) return "loading";
    if (!Contains(raft->configuration().incoming, replica.self())) return "not a voter";
    if (era->fence().is_fenced() &&
        (IsLeaderless(replica, *raft, now.mono) || IsStalled(replica, *raft, now.mono)))
      return "mode switch is stuck";
    if (TimestampLead(replica, group, now)) return kHasFutureTimestamps;
    if (HasTooManyRestarts(replica, group)) return "too many restarts";
  }
  return catch_up_.HasStarted(group) ? nullptr : NameOf(catch_up_.FreshnessOf(group));
}

bool HealthMonitor::IsStalled(const Replica& replica, const Raft& raft, MonoTime now) const {
  return catch_up_.StalledFor(raft.group(), now) >= AlarmAfter(replica.options()) &&
         IsFullMember(replica, raft);
}

bool HealthMonitor::IsLeaderless(const Replica& replica, const Raft& raft, MonoTime now) const {
  return catch_up_.LeaderlessFor(raft.group(), now) >= AlarmAfter(replica.options()) &&
         IsFullMember(replica, raft);
}

}  // namespace quorate
