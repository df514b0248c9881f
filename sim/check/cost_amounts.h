// sim/check/cost_amounts.h — amounts of work, for the budgets of a scenario (costs.h).
#pragma once
#include <cstdint>

namespace quorate::sim {

struct Costs {
  static constexpr std::int64_t kUnlimited = -1;
  static Costs Unlimited() {
    constexpr std::int64_t kAny = kUnlimited;
    return {kAny, kAny, kAny, kAny, kAny, kAny, kAny, kAny, kAny, kAny};
  }

  std::int64_t wakeups = 0;
  std::int64_t raft_messages = 0;
  std::int64_t eventual_messages = 0;
  std::int64_t reports = 0;
  std::int64_t notices = 0;
  std::int64_t raft_entries = 0;
  std::int64_t eventual_entries = 0;
  std::int64_t other_records = 0;
  std::int64_t flushes = 0;
  std::int64_t reads = 0;
  friend bool operator==(const Costs&, const Costs&) = default;
};

}  // namespace quorate::sim
