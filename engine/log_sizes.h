// engine/log_sizes.h — how many bytes the newest entries of a log take.
//
// Model: entries are counted from the end of the log. Those older than the first `Append` count as empty.
// Units: an entry costs its payload and `kOverhead`.
#pragma once
#include <algorithm>
#include <cstdint>
#include <deque>
#include <limits>
#include <span>

namespace quorate {

inline constexpr std::uint64_t kNoByteLimit = std::numeric_limits<std::uint64_t>::max();

// The share of the node's budget that one log gets (engine/replica/log_budget.h).
struct LogLimit {
  std::uint64_t bytes = 0;                     // of entries that every member has
  std::uint64_t lagging_bytes = kNoByteLimit;  // of entries that a member lacks
  friend bool operator==(const LogLimit&, const LogLimit&) = default;
};

class LogSizes {
 public:
  // Its key and checksums on disk, and its place in the store's index or in a cache.
  static constexpr std::uint64_t kOverhead = 128;

  LogSizes() = default;
  explicit LogSizes(std::span<const std::uint32_t> payload_bytes) {
    for (const std::uint32_t bytes : payload_bytes) Append(bytes);
  }

  void Append(std::uint64_t payload_bytes) {
    starts_.push_back(end_);
    end_ += payload_bytes + kOverhead;
  }
  void DropNewest(std::uint64_t count) {
    end_ -= OfNewest(count);
    starts_.resize(starts_.size() - Known(count));
  }
  void KeepNewest(std::uint64_t count) {
    starts_.erase(starts_.begin(), starts_.end() - static_cast<std::ptrdiff_t>(Known(count)));
  }

  std::uint64_t total() const { return OfNewest(starts_.size()); }
  std::uint64_t OfNewest(std::uint64_t count) const {
    return Known(count) == 0 ? 0 : end_ - starts_[starts_.size() - Known(count)];
  }
  // How many of the `count` newest entries fit into `bytes`.
  std::uint64_t NewestWithin(std::uint64_t bytes, std::uint64_t count) const {
    if (OfNewest(count) <= bytes) return count;
    const auto first = std::lower_bound(starts_.begin(), starts_.end(), end_ - bytes);
    return static_cast<std::uint64_t>(starts_.end() - first);
  }

  friend bool operator==(const LogSizes&, const LogSizes&) = default;

 private:
  std::uint64_t Known(std::uint64_t count) const {
    return std::min<std::uint64_t>(count, starts_.size());
  }

  std::deque<std::uint64_t> starts_;  // running sums, oldest first
  std::uint64_t end_ = 0;
};

}  // namespace quorate
