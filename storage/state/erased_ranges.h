// storage/state/erased_ranges.h — range deletes that a cache has yet to apply to its entries.
//
// Model: range deletes are numbered from 1. An entry records `count()` when it is cached, and is outdated if a later range
//   delete covers its key.
#pragma once
#include <cstddef>
#include <cstdint>
#include <functional>
#include <iterator>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "storage/kv.h"

namespace quorate {

class ErasedRanges {
 public:
  // Requires: the range is not empty.
  void Add(const KvDeleteRange& range) {
    const std::uint32_t after = LastCovering(range.to);
    boundaries_.erase(boundaries_.lower_bound(range.from), boundaries_.lower_bound(range.to));
    boundaries_[range.from] = ++count_;
    boundaries_[range.to] = after;
  }
  // Once no entry is left that the first `count` range deletes have outdated.
  void ForgetFirst(std::uint32_t count) {
    std::uint32_t previous = 0;
    for (auto at = boundaries_.begin(); at != boundaries_.end();) {
      if (at->second <= count) at->second = 0;
      const bool is_redundant = std::exchange(previous, at->second) == at->second;
      at = is_redundant ? boundaries_.erase(at) : std::next(at);
    }
  }

  // The number of the latest range delete that covers the key; 0 if none does.
  std::uint32_t LastCovering(std::string_view key) const {
    const auto next = boundaries_.upper_bound(key);
    return next == boundaries_.begin() ? 0 : std::prev(next)->second;
  }
  std::uint32_t count() const { return count_; }
  bool empty() const { return boundaries_.empty(); }
  std::size_t boundaries() const { return boundaries_.size(); }

 private:
  // `LastCovering` of the keys from each boundary up to the next.
  std::map<std::string, std::uint32_t, std::less<>> boundaries_;
  std::uint32_t count_ = 0;
};

}  // namespace quorate
