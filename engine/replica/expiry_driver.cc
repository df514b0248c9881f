#include "engine/replica/expiry_driver.h"

#include <algorithm>

#include "engine/eventual/time_left.h"
#include "engine/kv/expire.h"

namespace quorate {
namespace {

constexpr Duration kExpiryRecheck = Seconds(1);  // cluster time may be adjusted meanwhile

}  // namespace

void ExpiryDriver::SetNext(const GroupSet& groups, GroupId group, Generation generation,
                           std::uint64_t next_expiry_ms) {
  const Raft* raft = groups.Find(group);
  if (raft == nullptr || raft->log().start().generation != generation) return;
  expiries_.SetNext(group, next_expiry_ms);
}

void ExpiryDriver::OnEffects(const Effects& effects) {
  for (const Effect& effect : effects) {
    if (const auto* apply = std::get_if<Apply>(&effect)) expiries_.OnApply(*apply);
  }
}

// The state store is flushed lazily. Without the record, a node that restarts alone would not know that the entry is
// committed, and its stale reads would show the keys again.
std::optional<std::uint64_t> ExpiryDriver::OnApplied(ReplicaContext& context, GroupId group) {
  const Raft* raft = context.groups.Find(group);
  if (raft == nullptr) return std::nullopt;
  const std::optional<std::uint64_t> time_ms = expiries_.OnApplied(group, raft->applied());
  if (time_ms && !raft->replays())
    expiries_.SetWrite(group, context.step.out.Record(ActInMode{group, raft->applied()}));
  return time_ms;
}

void ExpiryDriver::OnClockVerified(ReplicaContext& context) {
  wakeup_ = context.step.now.mono;
  Drive(context);
  for (const auto& one : expiries_.next()) context.groups.Touch(one.first);
}

void ExpiryDriver::DriveIfDue(ReplicaContext& context) {
  if (context.step.now.mono >= wakeup_) Drive(context);
}

void ExpiryDriver::Drive(ReplicaContext& context) {
  const auto check = [&](GroupId group) {
    wakeup_ = std::min(wakeup_, DriveGroup(context, group));
  };
  if (context.step.now.mono >= wakeup_) {
    wakeup_ = kNever;
    for (const auto& one : expiries_.next()) check(one.first);
  } else if (!expiries_.next().empty()) {
    for (const GroupId group : context.groups.touched()) check(group);
  }
}

MonoTime ExpiryDriver::DriveGroup(ReplicaContext& context, GroupId group) const {
  StepContext& step = context.step;
  Raft* raft = context.groups.Find(group);
  const std::uint64_t next = expiries_.NextOf(group);
  if (next == 0 || raft == nullptr || !raft->leads() || raft->mode().mode != Mode::kStrong)
    return kNever;
  const MonoTime now = step.now.mono;
  const WallTime date = step.clock.DateAt(step.now);
  const Duration left = TimeLeft(next, date);
  if (left > Duration()) return now + std::min(left, kExpiryRecheck);
  // An unverified time may be far ahead, and an expiry cannot be undone.
  if (!step.clock.verified()) return now + kExpiryRecheck;
  const Expire expire{MillisOf(date), raft->late().is_open()};
  INVARIANT(IsOver(next, MillisOf(date)));
  INVARIANT(raft->leads() && raft->mode().mode == Mode::kStrong);
  raft->ProposeOwn(step, EntryKind::kExpire, Payload(Encode(expire)));
  return now + kExpiryRecheck;
}

}  // namespace quorate
