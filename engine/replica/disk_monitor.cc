#include "engine/replica/disk_monitor.h"

#include <algorithm>
#include <cstddef>
#include <utility>

namespace quorate {
namespace {

constexpr std::size_t kMinSyncsForMedian = 3;
constexpr std::int64_t kTimesSlowerThanPeers = 4;
constexpr int kFaultsOfFlapping = 3;
constexpr std::int64_t kMemoriesUntilForgotten = 4;

using Durations = absl::InlinedVector<Duration, 8>;

// The upper one of an even number. Requires: there is one.
Duration MedianOf(Durations times) {
  std::sort(times.begin(), times.end());
  return times[times.size() / 2];
}

// Whether `own` is noticeable to clients, and far above what most peers report.
bool IsOutlier(const StepContext& step, Duration own) {
  if (own < step.options.heartbeat / 5) return false;
  Durations others;
  for (const PeerLink& link : step.peers.links()) {
    if (link.session == LinkSession()) continue;
    // A median takes several syncs to follow a change.
    if (step.peers.HasStalledSince(link.node, step.now.mono - own * kTimesSlowerThanPeers)) {
      others.push_back(own);
    } else if (link.disk.sync_time > Duration()) {
      others.push_back(link.disk.sync_time);
    }
  }
  return !others.empty() && own > MedianOf(std::move(others)) * kTimesSlowerThanPeers;
}

bool AreMostPeersHealthy(const StepContext& step) {
  int balance = 0;
  for (const PeerLink& link : step.peers.links()) {
    if (link.session != LinkSession())
      balance += link.disk.condition == DiskCondition::kHealthy ? 1 : -1;
  }
  return balance > 0;
}

// The connected peers that have stalled since then, minus those that have not.
int StalledPeerSurplus(const PeerTable& peers, MonoTime since) {
  int surplus = 0;
  for (const PeerLink& link : peers.links()) {
    if (link.session != LinkSession()) surplus += peers.HasStalledSince(link.node, since) ? 1 : -1;
  }
  return surplus;
}

}  // namespace

void DiskMonitor::BeginStep(MonoTime now, const Options& options) {
  const Duration gap = now - std::exchange(stepped_at_, now);
  if (!is_syncing_) return;
  sync_wait_ = sync_wait_ + std::min(gap, options.heartbeat);
  if (gap > options.heartbeat * 2) paused_for_ = paused_for_ + gap;
}

// A disk that is slow anyway gets longer, because it also syncs the log's mirror now and then.
Duration DiskMonitor::StallLimit(const Options& options) const {
  return std::clamp(last_sync_ * 3, options.election_timeout_min, options.election_timeout_max);
}

void DiskMonitor::OnSync(const StepContext& step, Duration took, std::uint64_t bytes) {
  sync_wait_ = {};
  took = last_sync_ = std::max(took - std::exchange(paused_for_, Duration()), Duration());
  if (took == Duration()) return;
  // A replica that catches up writes large batches. This allows for 50 MB/s.
  const Duration for_size = Microseconds(static_cast<std::int64_t>(bytes / 50));
  if (syncs_.size() == step.options.max_sync_samples) syncs_.erase(syncs_.begin());
  syncs_.push_back({step.now.mono, std::max(took - for_size, Microseconds(1))});
  if (syncs_.size() < kMinSyncsForMedian) return;
  Durations times;
  for (const Sync& sync : syncs_) times.push_back(sync.took);
  notice_.sync_time = MedianOf(std::move(times));
}

void DiskMonitor::OnBacklog(const StepContext& step, const StateBacklog& backlog) {
  CountBacklog(step);
  backlog_since_ = backlog.is_full ? std::min(backlog_since_, step.now.mono) : kNever;
}

void DiskMonitor::CountBacklog(const StepContext& step) {
  const Duration passed = step.now.mono - std::exchange(backlog_counted_at_, step.now.mono);
  const Duration limit = StateStoreTimeout(step.options);
  backlog_excess_ = backlog_since_ == kNever ? std::max(backlog_excess_ - passed, Duration())
                                             : std::min(backlog_excess_ + passed, limit);
  if (backlog_excess_ == limit) is_mostly_backlogged_ = true;
  if (backlog_excess_ == Duration()) is_mostly_backlogged_ = false;
}

bool DiskMonitor::IsStateStoreStalled(MonoTime now, const Options& options) const {
  return backlog_since_ <= now - StateStoreTimeout(options);
}

bool DiskMonitor::IsUnusable(MonoTime now, const Options& options, const PeerTable& peers) const {
  if (!IsLogStalled(options) && !IsStateStoreStalled(now, options)) return false;
  return StalledPeerSurplus(peers, now - options.TimeToReportStall()) < 0 ||
         sync_wait_ > options.request_timeout || backlog_since_ <= now - options.request_timeout;
}

bool DiskMonitor::is_flapping() const {
  return faults_ >= kFaultsOfFlapping && notice_.condition != DiskCondition::kHealthy;
}

bool DiskMonitor::IsSlow(const StepContext& step) {
  const MonoTime now = step.now.mono;
  if (!syncs_.empty() && now - syncs_.back().at > Memory(step.options)) {
    syncs_.clear();
    notice_.sync_time = {};
  }
  outlier_since_ = IsOutlier(step, notice_.sync_time) ? std::min(outlier_since_, now) : kNever;
  // If all disks have slowed down together, the peers' next notices show it.
  const Duration until_confirmed = ClusterClock::kNoticeEvery + step.options.election_timeout_max;
  // Only a slow sync confirms it. In an idle time, the median may be left over from a slowdown that has ended.
  const bool is_confirmed = std::ranges::any_of(syncs_, [&](const Sync& sync) {
    return outlier_since_ <= sync.at - until_confirmed && IsOutlier(step, sync.took);
  });
  // If all are backlogged, a node's verdict reverses those of its peers. Without a pause, they would flood each other with notices.
  const bool may_be_slow = notice_.condition >= DiskCondition::kSlow ||
                           now - fault_ended_at_ >= step.options.election_timeout_max;
  return is_confirmed || (may_be_slow && is_mostly_backlogged_ && AreMostPeersHealthy(step));
}

DiskCondition DiskMonitor::Judge(const StepContext& step) {
  const MonoTime now = step.now.mono;
  const bool is_slow = IsSlow(step);
  const bool is_stalled = step.disk_stalled || IsStateStoreStalled(now, step.options);
  const bool was_faulty = notice_.condition >= DiskCondition::kSlow;
  if (was_faulty) fault_ended_at_ = now;
  if (is_slow || is_stalled) {
    if (!was_faulty) {
      faults_ = std::min(faults_, static_cast<int>(step.options.max_disk_fault_doublings)) + 1;
      fault_began_at_ = now;
    }
    return is_stalled ? DiskCondition::kStalled : DiskCondition::kSlow;
  }
  if (was_faulty &&
      StalledPeerSurplus(step.peers, fault_began_at_ - step.options.TimeToReportStall()) > 0)
    --faults_;
  if (faults_ == 0) return DiskCondition::kHealthy;
  const Duration memory = Memory(step.options) * (std::int64_t{1} << (faults_ - 1));
  if (now - fault_ended_at_ > memory * kMemoriesUntilForgotten) faults_ = 0;
  return now - fault_ended_at_ < memory ? DiskCondition::kRecovered : DiskCondition::kHealthy;
}

bool DiskMonitor::Update(const StepContext& step) {
  CountBacklog(step);
  const DiskCondition condition = Judge(step);
  SOMETIMES(condition == DiskCondition::kSlow, "disk.judged_slow");
  return std::exchange(notice_.condition, condition) != condition;
}

}  // namespace quorate
