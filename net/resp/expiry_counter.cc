#include "net/resp/expiry_counter.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "engine/rows/row.h"

namespace quorate {
namespace {

constexpr std::size_t kExpiryPageBytes = 256 << 10;
constexpr std::size_t kMaxRecountedGroups = 16;  // each pins a view
constexpr Duration kMinRecountInterval = Seconds(2);
constexpr std::int64_t kRecountIntervalFactor = 20;

void AddExpiries(const MapPage& page, ExpiryCount& count) {
  for (const MapRow& row : page.rows) {
    std::uint64_t expiry_ms = 0;
    std::string_view key;
    if (!DecodeExpiryKey(row.key, expiry_ms, key)) continue;
    ++count.keys;
    count.expiry_sum_ms += static_cast<double>(expiry_ms);
  }
}

// Starting here skips the deleted rows that the store has not compacted yet.
std::string FirstExpiryKey(const StateSummary& state) {
  return ExpiryKey(state.next_expiry_ms, {});
}

}  // namespace

std::vector<ExpiryCount> ExpiryCounter::Count(const NodeContext& node,
                                              std::span<const GroupId> groups) {
  const MonoTime now = node.now.mono;
  const bool has_jobs = node.run_in_background != nullptr;
  std::erase_if(counted_, [&node](const auto& one) { return !node.view.StateOf(one.first); });
  std::vector<ExpiryCount> counts;
  std::vector<GroupId> stale;
  std::size_t budget = has_jobs ? kMaxRowsAtOnce : SIZE_MAX / 2;
  for (const GroupId group : groups) {
    const StateSummary state = node.view.StateOf(group).value();
    Counted& counted = counted_[group];
    if (state.next_expiry_ms == 0) counted = {{}, state.row_digest, now};
    const bool may_fit = budget > 0 && std::min(counted.count.keys, state.size.rows) <= budget;
    if (counted.rows != state.row_digest && may_fit) {
      const absl::StatusOr<MapPage> page =
          node.view.Scan(group, Table::kExpiry, FirstExpiryKey(state),
                         {budget, has_jobs ? kExpiryPageBytes : budget});
      ExpiryCount count;
      if (page.ok()) AddExpiries(*page, count);
      if (page.ok() && !page->more) counted = {count, state.row_digest, now};
      if (count.keys > counted.count.keys) counted = {count, {}, counted.at};
      budget -= std::min<std::size_t>(count.keys + 1, budget);
    }
    if (counted.rows != state.row_digest) stale.push_back(group);
    counts.push_back(counted.count);
  }
  if (has_jobs && !stale.empty() && recounts_.empty() && recount_at_ <= now)
    StartRecount(node, std::move(stale));
  return counts;
}

void ExpiryCounter::StartRecount(const NodeContext& node, std::vector<GroupId> groups) {
  std::sort(groups.begin(), groups.end(),
            [this](GroupId a, GroupId b) { return counted_.at(a).at < counted_.at(b).at; });
  groups.resize(std::min(groups.size(), kMaxRecountedGroups));
  for (const GroupId group : groups) {
    const StateSummary state = node.view.StateOf(group).value();
    absl::StatusOr<std::unique_ptr<MapReader>> reader = node.view.Pin(group);
    if (!reader.ok()) continue;
    recounts_.push_back(
        {group, {{}, state.row_digest, node.now.mono}, FirstExpiryKey(state), *std::move(reader)});
  }
  recount_at_ = node.now.mono + kMinRecountInterval;
  if (!recounts_.empty()) RequestPage(node);
}

void ExpiryCounter::RequestPage(const NodeContext& node) {
  node.run_in_background([this, &node, recount = recounts_.back()] {
    absl::StatusOr<MapPage> page = recount.reader->Scan(Table::kExpiry, recount.from, std::nullopt,
                                                        {kMaxRowsAtOnce, kExpiryPageBytes});
    return [this, &node, read = std::move(page)] { OnPage(node, read); };
  });
}

void ExpiryCounter::OnPage(const NodeContext& node, const absl::StatusOr<MapPage>& page) {
  Recount& recount = recounts_.back();
  const MonoTime started = recount.counted.at;
  if (page.ok()) AddExpiries(*page, recount.counted.count);
  if (page.ok() && page->more) {
    recount.from = page->rows.back().key + '\0';
  } else {
    if (page.ok() && counted_[recount.group].at <= started)
      counted_[recount.group] = recount.counted;
    recounts_.pop_back();
  }
  if (!recounts_.empty()) return RequestPage(node);
  recount_at_ = recount_at_ + (node.now.mono - started) * kRecountIntervalFactor;
}

}  // namespace quorate
