#include "engine/replica/log_budget.h"

#include <algorithm>
#include <numeric>
#include <utility>

namespace quorate {
namespace {

// `size` of every Raft log and origin log.
template <class Size>
std::vector<std::uint64_t> MeasureLogs(const GroupSet& groups, const EraTable& eras,
                                       const Size& size) {
  std::vector<std::uint64_t> sizes;
  for (const auto& [id, raft] : groups.all()) sizes.push_back(size(raft.log()));
  for (const auto& [key, slot] : eras.slots()) {
    for (const auto& [origin, log] : slot.era.logs().all()) sizes.push_back(size(log));
  }
  return sizes;
}

std::uint64_t SumOf(const std::vector<std::uint64_t>& sizes) {
  return std::accumulate(sizes.begin(), sizes.end(), std::uint64_t{0});
}

}  // namespace

std::uint64_t FairShare(std::vector<std::uint64_t> sizes, std::uint64_t total) {
  if (SumOf(sizes) <= total) return kNoByteLimit;
  std::sort(sizes.begin(), sizes.end());
  std::size_t capped = sizes.size();
  for (const std::uint64_t size : sizes) {
    if (size > total / capped) break;
    total -= size;
    --capped;
  }
  return total / capped;
}

void LogBudget::Recover(const Recovered& recovered, GroupSet& groups, EraTable& eras) {
  for (const RecoveredSizes& log : recovered.sizes) {
    if (log.origin == WriterId()) {
      groups.at(log.group).SetLogSizes(LogSizes(log.bytes));
    } else if (EraSlot* slot = eras.Find({log.group, log.era})) {
      slot->era.core().logs.at(log.origin).SetSizes(LogSizes(log.bytes));
    }
  }
}

void LogBudget::OnWrite(const Persist& persist) {
  const auto add = [this](const auto& entries) {
    for (const auto& entry : entries) written_ += entry.payload.size() + LogSizes::kOverhead;
  };
  for (const LogRecord& record : persist.records) {
    if (const auto* append = std::get_if<AppendEntries>(&record)) add(append->entries);
    if (const auto* append = std::get_if<AppendOrigin>(&record)) add(append->entries);
  }
}

void LogBudget::SweepIfDue(ReplicaContext& context, EraTable& eras) {
  const Options& options = context.step.options;
  const std::uint64_t interval =
      std::min(options.log_budget_bytes / 32, options.log_cache_budget_bytes / 8);
  if (written_ <= interval && !is_requested_ && context.step.now.mono < trim_at_) return;
  written_since_timer_ += std::exchange(written_, 0);
  is_requested_ = false;
  TrimCaches(context, eras);
  TrimLogs(context, eras);
}

void LogBudget::TrimCaches(ReplicaContext& context, EraTable& eras) {
  const auto cached = [](const auto& log) { return log.memory_bytes(); };
  const std::uint64_t target = context.step.options.log_cache_budget_bytes / 4 * 3;
  const std::uint64_t share = FairShare(MeasureLogs(context.groups, eras, cached), target);
  if (share == kNoByteLimit) return;
  SOMETIMES(true, "log.cache_trimmed_for_budget");
  for (auto& [id, raft] : context.groups.all()) raft.TrimCache(share);
  for (const auto& [key, slot] : eras.slots()) TrimLogCaches(eras.Find(key)->era.core(), share);
  // The rest is not durable yet.
  is_requested_ = SumOf(MeasureLogs(context.groups, eras, cached)) > target;
}

void LogBudget::TrimLogs(ReplicaContext& context, EraTable& eras) {
  const StepContext& step = context.step;
  const std::uint64_t budget = step.options.log_budget_bytes;
  const std::vector<std::uint64_t> sizes =
      MeasureLogs(context.groups, eras, [](const auto& log) { return log.bytes(); });
  const std::uint64_t total = SumOf(sizes);
  const bool is_due = step.now.mono >= trim_at_;
  const bool is_large = total > budget / 4;
  const bool is_idle = is_due && written_since_timer_ <= budget / 1024;
  const bool lacks_space = step.space != Space::kEnough;
  const bool is_urgent = total > (lacks_space ? budget / 32 : budget / 4 * 3);
  if (is_due || trim_at_ == kNever) {
    trim_at_ = total > budget / 512 ? step.now.mono + step.options.era.collect_every : kNever;
    written_since_timer_ = 0;
  }
  if (trim_at_ == kNever || !(is_urgent || is_idle || (is_due && is_large))) return;

  LogLimit limit{.bytes = FairShare(sizes, is_idle ? budget / 1024 : budget / 64)};
  if (is_urgent) limit.lagging_bytes = FairShare(sizes, lacks_space ? budget / 8 : budget / 2);
  for (auto& [id, raft] : context.groups.all()) {
    if (raft.log().bytes() <= limit.bytes) continue;
    raft.TrimLog(limit);
    context.groups.Touch(id);
  }
  for (const auto& [key, slot] : eras.slots()) {
    // The origin logs must continue a snapshot that is on its way.
    const Raft& raft = context.groups.at(slot.group);
    if (raft.incoming() || raft.needs_state()) continue;
    eras.Run(context, *eras.Find(key),
             [&](Era& era, EraContext& in) { era.trimmer().TrimByBytes(in, era.core(), limit); });
  }
}

}  // namespace quorate
