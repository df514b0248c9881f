// node/io/transit_bytes.h — counts the bytes that one thread has handed to another, for all their connections together.
//
// Model: the sender looks at the receiver's count only when its own reaches the limit, so they rarely share a cache line.
// Threads: `Remove` on any; the rest on the sender's.
#pragma once
#include <atomic>
#include <cstddef>
#include <cstdint>

namespace quorate {

class TransitBytes {
 public:
  void Add(std::size_t bytes) { added_ += bytes; }
  void Remove(std::size_t bytes) {
    if (bytes == 0) return;
    removed_ += bytes;
    removed_.notify_one();
  }

  bool IsOverLimit() {
    if (added_ - known_removed_ > kLimit) known_removed_ = removed_;
    return added_ - known_removed_ > kLimit;
  }
  void WaitUntilWithinLimit() {
    while (IsOverLimit()) removed_.wait(known_removed_);
  }

 private:
  static constexpr std::uint64_t kLimit = std::uint64_t{4} << 20;
  static constexpr std::size_t kCacheLineBytes = 64;

  alignas(kCacheLineBytes) std::uint64_t added_ = 0;
  std::uint64_t known_removed_ = 0;
  alignas(kCacheLineBytes) std::atomic<std::uint64_t> removed_ = 0;
};

}  // namespace quorate
