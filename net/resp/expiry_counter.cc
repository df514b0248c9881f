#include "net/resp/expiry_counter.h"

#include <algorithm>
#include <chrono>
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
std::string FirstExpiryKey(const StateMachine& machine) {
  return ExpiryKey(machine.next_expiry_ms(), {});
}

// nullopt: it failed or was stopped.
std::optional<ExpiryCount> CountAllExpiries(const MapReader& view, std::string from,
                                            const std::atomic<bool>& is_stopping) {
  ExpiryCount count;
  while (!is_stopping) {
    const absl::StatusOr<MapPage> page = view.Scan(
        Table::kExpiry, from, std::nullopt, {ExpiryCounter::kMaxRowsAtOnce, kExpiryPageBytes});
    if (!page.ok()) break;
    AddExpiries(*page, count);
    if (!page->more) return count;
    from = page->rows.back().key + '\0';
  }
  return std::nullopt;
}

}  // namespace

std::vector<ExpiryCount> ExpiryCounter::Count(const Host& host, std::span<const GroupId> groups,
                                              MonoTime now) {
  TakeRecount();
  absl::erase_if(counted_, [&host](const auto& one) { return host.machine(one.first) == nullptr; });
  std::vector<ExpiryCount> counts;
  std::vector<GroupId> stale;
  std::size_t budget = has_thread_ ? kMaxRowsAtOnce : SIZE_MAX / 2;
  for (const GroupId group : groups) {
    const StateMachine& machine = *host.machine(group);
    Counted& counted = counted_[group];
    if (machine.next_expiry_ms() == 0) counted = {{}, machine.row_digest(), now};
    const bool may_fit = budget > 0 && std::min(counted.count.keys, machine.size().rows) <= budget;
    if (counted.rows != machine.row_digest() && may_fit) {
      const history::StoredState state = machine.stored();
      const absl::StatusOr<MapPage> page =
          state.map.Scan(state.space, Table::kExpiry, FirstExpiryKey(machine), std::nullopt,
                         {budget, has_thread_ ? kExpiryPageBytes : budget});
      ExpiryCount count;
      if (page.ok()) AddExpiries(*page, count);
      if (page.ok() && !page->more) counted = {count, machine.row_digest(), now};
      if (count.keys > counted.count.keys) counted = {count, {}, counted.at};
      budget -= std::min<std::size_t>(count.keys + 1, budget);
    }
    if (counted.rows != machine.row_digest()) stale.push_back(group);
    counts.push_back(counted.count);
  }
  if (has_thread_ && !stale.empty() && !recount_.valid() && recount_at_ <= now)
    StartRecount(host, std::move(stale), now);
  return counts;
}

void ExpiryCounter::TakeRecount() {
  if (!recount_.valid() || recount_.wait_for(std::chrono::seconds(0)) != std::future_status::ready)
    return;
  const Recount recount = recount_.get();
  recount_at_ = recount_at_ + recount.took * kRecountIntervalFactor;
  for (const auto& [group, counted] : recount.counted) {
    if (counted_[group].at <= counted.at) counted_[group] = counted;
  }
}

void ExpiryCounter::StartRecount(const Host& host, std::vector<GroupId> groups, MonoTime now) {
  struct View {
    GroupId group;
    Digest rows;
    std::string from;
    std::unique_ptr<MapReader> reader;
  };
  std::sort(groups.begin(), groups.end(),
            [this](GroupId a, GroupId b) { return counted_.at(a).at < counted_.at(b).at; });
  groups.resize(std::min(groups.size(), kMaxRecountedGroups));
  std::vector<View> views;
  for (const GroupId group : groups) {
    const StateMachine& machine = *host.machine(group);
    absl::StatusOr<std::unique_ptr<MapReader>> reader = machine.stored().map.Pin(machine.space());
    if (reader.ok())
      views.push_back({group, machine.row_digest(), FirstExpiryKey(machine), *std::move(reader)});
  }
  recount_at_ = now + kMinRecountInterval;
  recount_ = std::async(std::launch::async, [this, now, pinned = std::move(views)]() mutable {
    const auto start = std::chrono::steady_clock::now();
    Recount recount;
    for (View& view : pinned) {
      if (const auto count = CountAllExpiries(*view.reader, view.from, is_stopping_))
        recount.counted[view.group] = {*count, view.rows, now};
      view.reader.reset();  // the result may not be taken for a long time
    }
    recount.took = {std::chrono::nanoseconds(std::chrono::steady_clock::now() - start).count()};
    return recount;
  });
}

}  // namespace quorate
