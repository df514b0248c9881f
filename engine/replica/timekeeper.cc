#include "engine/replica/timekeeper.h"

#include <algorithm>
#include <utility>

namespace quorate {

// Requests wait for a cold start of the clock, so it must leave them time to complete.
Timekeeper::Timekeeper(const Recovered& recovered, const Options& options)
    : clock_(recovered.identity.node, options.request_timeout / 2),
      delays_(options.max_round_trip_samples),
      floor_(recovered.time_floor_ms) {
  // A switch to strong expires keys up to the clock bound ahead of cluster time.
  const auto bound_ms = static_cast<std::uint64_t>(options.era.clock.bound.ns / 1'000'000);
  recovered_floor_ms_ =
      std::max(recovered.time_floor_ms, std::max(recovered.expired_before_ms, bound_ms) - bound_ms);
}

void Timekeeper::Start(MonoTime now) {
  clock_.Start(now);
  clock_.RaiseFloor(recovered_floor_ms_, now);
}

void Timekeeper::FollowCalendar(const Catalogue& catalogue, MonoTime now) {
  clock_.SetCalendarOffset(Milliseconds(catalogue.calendar().offset_ms), now);
  clock_.RaiseFloor(catalogue.calendar().floor_ms, now);
}

void Timekeeper::OnNotice(ReplicaContext& context, NodeId from, const ClockNotice& notice) {
  const StepContext& step = context.step;
  if (notice.timing)
    delays_.OnNotice(from, step.peers.SessionOf(from), *notice.timing, step.now.mono);
  if (clock_.verified() && !notice.agreed) SendNotices(context, from);
  clock_.Observe(from, notice, step.now, delays_.DelayFrom(from));
}

ClockNotice Timekeeper::NoticeFor(const ReplicaContext& context, NodeId to) const {
  const StepContext& step = context.step;
  ClockNotice notice = clock_.NoticeAt(step.now);
  notice.timing = delays_.TimingFor(to, step.peers.SessionOf(to), step.now.mono);
  return notice;
}

void Timekeeper::SendNotices(ReplicaContext& context, NodeId to) const {
  StepContext& step = context.step;
  const LinkSession session = step.peers.SessionOf(to);
  if (session == LinkSession() || context.groups.at(kSystemGroup).replays()) return;
  const auto send = [&](Message message) {
    step.out.Emit(Send{.to = to,
                       .session = session,
                       .after = step.boot_write,
                       .message = {kEveryGroup, std::move(message)}});
  };
  send(NoticeFor(context, to));
  if (context.catalogue.version() < step.options.max_cluster_version)
    send(VersionNotice{step.options.max_cluster_version});
  send(step.disk);
}

bool Timekeeper::Update(ReplicaContext& context, const EraTable& eras) {
  const StepContext& step = context.step;
  const Raft& system = context.groups.at(kSystemGroup);
  if (step.now.mono < clock_.NextWakeup() || system.replays()) return false;
  if (!clock_.Update(system.configuration().Members(), step.now)) return false;
  for (const PeerLink& link : step.peers.links()) SendNotices(context, link.node);
  // A node that restarts alone continues the TTLs of eventual keys from its floor.
  for (const auto& one : step.expiries.next()) {
    if (eras.Current(context.groups, one.first) != nullptr) RefreshFloor(context);
  }
  if (reported_verified_) return false;
  reported_verified_ = clock_.verified();
  return true;
}

void Timekeeper::RefreshFloor(ReplicaContext& context) {
  if (clock_.verified()) floor_.Refresh(context.step);
}

MonoTime Timekeeper::NextWakeup(const GroupSet& groups) const {
  return groups.at(kSystemGroup).replays() ? kNever : clock_.NextWakeup();
}

SetCalendar Timekeeper::CalendarFromWallClock(const EraTable& eras, Now now) const {
  std::uint64_t time_ms = MillisOf(clock_.DateAt(now));
  for (const auto& [key, slot] : eras.slots())
    time_ms = std::max(time_ms, MillisOf(slot.era.clock().last()));
  // A cold start adds the offset to the median, so this node's own skew must not be part of it.
  const Duration own = clock_.OwnError(now);
  const WallTime median{now.wall.ns + (clock_.MedianError(now).value_or(own) - own).ns};
  return {.offset_ms = static_cast<std::int64_t>(time_ms - MillisOf(median)), .floor_ms = time_ms};
}

}  // namespace quorate
