#include "engine/time/cluster_clock.h"

#include <algorithm>

#include "absl/container/inlined_vector.h"
#include "engine/base/check.h"
#include "engine/eventual/clock.h"

namespace quorate {
namespace {

constexpr std::int64_t kSlewDivisor = 1000;
constexpr Duration kSlewDeadBand = Milliseconds(10);
constexpr Duration kSampleLifetime = ClusterClock::kNoticeEvery * 4;
constexpr Duration kUnverifiedNoticeEvery = Milliseconds(250);
constexpr Duration kWallClocksAgree = Milliseconds(250);
// How long a cold start waits for the members that are missing. One of them may still have cluster time, or may break a
// tie between wall clocks.
constexpr Duration kWaitIfAgreed = Milliseconds(250);
constexpr Duration kWaitIfDisagreed = Seconds(2);

Duration Magnitude(Duration span) { return {std::max(span.ns, -span.ns)}; }

}  // namespace

void ClusterClock::Start(MonoTime now) { started_at_ = anchor_at_ = notice_at_ = update_at_ = now; }

WallTime ClusterClock::RunningAt(MonoTime now) const {
  const std::int64_t elapsed = (now - anchor_at_).ns;
  return {anchor_.ns + elapsed + slew_ * (elapsed / kSlewDivisor)};
}

// A large step is passed on at once.
void ClusterClock::AdvanceTo(WallTime time, MonoTime now) {
  const WallTime running = RunningAt(now);
  if (verified_ && time.ns - running.ns > kTimeLease.ns) notice_at_ = update_at_ = now;
  anchor_ = std::max(running, time);
  anchor_at_ = now;
}

void ClusterClock::Verify(WallTime time, MonoTime now) {
  AdvanceTo(time, now);
  if (!verified_) notice_at_ = update_at_ = now;
  verified_ = true;
}

void ClusterClock::RaiseFloor(std::uint64_t floor_ms, MonoTime now) {
  if (floor_ms <= floor_ms_) return;
  floor_ms_ = floor_ms;
  AdvanceTo({DateOfMillis(floor_ms).ns - kTimeLease.ns}, now);
}

void ClusterClock::SetCalendarOffset(Duration offset, MonoTime now) {
  if (offset == calendar_offset_) return;
  calendar_offset_ = offset;
  notice_at_ = update_at_ = now;
}

void ClusterClock::Observe(NodeId peer, const ClockNotice& notice, Now now,
                           std::optional<Duration> delay) {
  // The delay moves a reading only towards this node's wall clock, so no median is ahead of all wall clocks.
  const std::int64_t wall_ns =
      std::clamp(OwnWall(now).ns, notice.wall.ns, notice.wall.ns + delay.value_or(Duration()).ns);
  Sample sample{.at = now.mono, .offset = {wall_ns - now.mono.ns}, .delay = delay};
  Sample& last = samples_[peer];
  if (notice.agreed) {
    Duration agreed{notice.agreed->ns - now.mono.ns};
    // A notice that has waited in a queue shows less than the one before it.
    if (last.agreed) agreed = std::max(agreed, *last.agreed - (now.mono - last.at) / kSlewDivisor);
    sample.agreed = agreed;
  }
  last = sample;
  update_at_ = now.mono;
  if (!notice.agreed) return;
  SOMETIMES(!verified_, "clock.taken_from_a_peer");
  Verify(*notice.agreed, now.mono);
}

void ClusterClock::CompareWallClocks(const NodeSet& members, Now now) {
  std::erase_if(samples_,
                [&](const auto& one) { return now.mono - one.second.at > kSampleLifetime; });
  absl::InlinedVector<Duration, 8> offsets;
  if (Contains(members, self_)) offsets.push_back({OwnWall(now).ns - now.mono.ns});
  for (const auto& [peer, sample] : samples_) {
    if (Contains(members, peer)) offsets.push_back(sample.offset);
  }
  if (2 * offsets.size() <= members.size()) {
    median_.reset();
    majority_since_ = kNever;
    return;
  }
  // The lower of two: a cluster time that is behind expires nothing early.
  std::sort(offsets.begin(), offsets.end());
  const Duration median = offsets[(offsets.size() - 1) / 2];
  median_ = median;
  majority_since_ = std::min(majority_since_, now.mono);
  if (verified_) return;
  const auto near = std::count_if(offsets.begin(), offsets.end(), [&](Duration offset) {
    return Magnitude(offset - median) <= kWallClocksAgree;
  });
  const bool agreed = 2 * static_cast<std::size_t>(near) > members.size();
  Duration wait = agreed ? kWaitIfAgreed : kWaitIfDisagreed;
  // A start at a badly wrong time cannot be undone, whereas a request that times out can be retried.
  if (agreed || offsets.back() - offsets.front() < kMaxSkew) wait = std::min(wait, max_start_wait_);
  const MonoTime start_at = majority_since_ + wait;
  if (offsets.size() < members.size() && now.mono < start_at) {
    update_at_ = start_at;
    return;
  }
  SOMETIMES(floor_ms_ > MillisOf(WallTime{now.mono.ns + median.ns}), "clock.started_at_its_floor");
  Verify({now.mono.ns + median.ns}, now.mono);
}

void ClusterClock::EstimateLag(MonoTime now) {
  const Duration own{RunningAt(now).ns - now.ns};
  std::optional<Duration> lag;
  for (const auto& one : samples_) {
    const Sample& sample = one.second;
    if (!sample.agreed || !sample.delay) continue;
    lag = std::max(lag.value_or(Duration()),
                   *sample.delay + std::min(*sample.agreed - own, Duration()));
  }
  lag_ = lag.value_or(lag_);
}

bool ClusterClock::Update(const NodeSet& members, Now now) {
  update_at_ = kNever;
  CompareWallClocks(members, now);
  AdvanceTo({}, now.mono);  // the new slew applies from here
  const Duration error = MedianError(now).value_or(Duration());
  const bool slews = Magnitude(error) > kSlewDeadBand && Magnitude(error) <= kMaxSlewed;
  slew_ = !slews ? 0 : error > Duration() ? 1 : -1;
  EstimateLag(now.mono);
  const bool sends = now.mono >= notice_at_;
  if (sends) notice_at_ = now.mono + (starts_soon() ? kUnverifiedNoticeEvery : kNoticeEvery);
  update_at_ = verified_ ? notice_at_ : std::min(update_at_, notice_at_);
  return sends;
}

ClockNotice ClusterClock::NoticeAt(Now now) const {
  return {OwnWall(now), verified_ ? std::optional(RunningAt(now.mono)) : std::nullopt};
}

WallTime ClusterClock::DateAt(Now now) const {
  const WallTime certain = std::max(RunningAt(now.mono), DateOfMillis(floor_ms_));
  if (verified_) return certain;
  return floor_ms_ == 0 ? OwnWall(now) : std::max(certain, OwnWall(now));
}

std::uint64_t ClusterClock::ReadTimeAt(MonoTime now) const {
  if (!verified_ && floor_ms_ == 0) return 0;
  return std::max(MillisOf(RunningAt(now)), floor_ms_);
}

std::uint64_t ClusterClock::LeaseEndAt(MonoTime now) const {
  return std::max(MillisOf(WallTime{RunningAt(now).ns + kTimeLease.ns}), floor_ms_);
}

std::optional<Duration> ClusterClock::ErrorOf(NodeId peer, Now now) const {
  const auto found = samples_.find(peer);
  if (found == samples_.end()) return std::nullopt;
  return Duration{now.mono.ns + found->second.offset.ns - DateAt(now).ns};
}

std::optional<Duration> ClusterClock::MedianError(Now now) const {
  if (!verified_ || !median_) return std::nullopt;
  return Duration{now.mono.ns + median_->ns - DateAt(now).ns};
}

bool ClusterClock::IsSkewed(Now now) const { return Magnitude(OwnError(now)) > kMaxSkew; }

}  // namespace quorate
