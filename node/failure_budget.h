// node/failure_budget.h — a token bucket for each key, in fixed memory.
//
// Model: a key may fail `burst` times at once, and then once per `interval`. Keys are hashed to a fixed number of buckets, so
//   two keys may share one. A bucket stores the time at which it is full again.
// Threads: one.
#pragma once
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "engine/base/time.h"

namespace quorate {

class FailureBudget {
 public:
  FailureBudget(std::int64_t burst, Duration interval) : burst_(burst), interval_(interval) {}

  // The earliest time at which the key has a token.
  MonoTime AllowedAt(std::size_t key) const {
    return full_at_[key % kBuckets] - interval_ * (burst_ - 1);
  }
  // Grows with the key's recent failures.
  Duration Debt(std::size_t key, MonoTime now) const {
    return std::max(full_at_[key % kBuckets], now) - now;
  }
  void Charge(std::size_t key, MonoTime now) {
    full_at_[key % kBuckets] = now + Debt(key, now) + interval_;
  }

 private:
  static constexpr std::size_t kBuckets = 8192;

  const std::int64_t burst_;
  const Duration interval_;
  std::vector<MonoTime> full_at_ = std::vector<MonoTime>(kBuckets);
};

}  // namespace quorate
