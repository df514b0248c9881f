#include "sim/check/resources.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace quorate::sim {
namespace {

// Namespaces and eras that are gone from the node do not count. The Raft log tells of those that it has not reached.
bool HasReached(const ResourceCheck::Positions& own, const ResourceCheck::Positions& front) {
  return std::all_of(own.begin(), own.end(), [&](const auto& one) {
    const auto other = front.find(one.first);
    return other == front.end() || one.second >= other->second;
  });
}

}  // namespace

void ResourceCheck::OnSamples(std::int64_t now, std::span<const Sample> samples) {
  for (const Sample& sample : samples) {
    verdicts_.Expect(Check::kCacheBytes, sample.cache_bytes <= limits_.cache_bytes, [&] {
      return absl::StrCat("n", sample.node.value(), " caches ", sample.cache_bytes,
                          " bytes of log entries; its budget is ", limits_.cache_bytes);
    });
    if (limits_.log_bytes == 0) continue;
    verdicts_.Expect(Check::kLogBytes, sample.log_bytes <= limits_.log_bytes, [&] {
      return absl::StrCat("n", sample.node.value(), " stores ", sample.log_bytes,
                          " bytes of log entries; the limit is ", limits_.log_bytes);
    });
  }
  if (limits_.catch_up_ns != 0) CheckLag(now, samples);
}

void ResourceCheck::CheckLag(std::int64_t now, std::span<const Sample> samples) {
  Front& latest = fronts_.emplace_back(Front{now, {}});
  for (const Sample& sample : samples) {
    for (const auto& [log, position] : sample.positions)
      latest.positions[log] = std::max(latest.positions[log], position);
  }
  while (fronts_.size() > 1 && fronts_[1].at <= now - limits_.lag_ns) fronts_.pop_front();
  // While one node waits and another is down, nothing may commit.
  const bool is_delayed = std::ranges::any_of(samples, &Sample::may_wait) &&
                          !std::ranges::all_of(samples, &Sample::is_running);
  for (const Sample& sample : samples) {
    if (is_delayed || !sample.is_running ||
        HasReached(sample.positions, fronts_.front().positions)) {
      lags_since_.erase(sample.node);
      verdicts_.Count(Check::kCatchesUp);
      continue;
    }
    const std::int64_t since = lags_since_.try_emplace(sample.node, now).first->second;
    verdicts_.Expect(Check::kCatchesUp, now - since <= limits_.catch_up_ns, [&] {
      return absl::StrCat("n", sample.node.value(), " has not caught up in ",
                          (now - since) / 1'000'000, " ms");
    });
  }
}

}  // namespace quorate::sim
