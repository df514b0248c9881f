// node/flush_trigger.h — decides when the state store is flushed although its write buffer is not full.
//
// Model: deletions take little room in the buffer, but free no disk space until they are flushed. A flush is due after
//   many deletes, a dropped namespace or a large fall in the stored bytes: once the deleting pauses, or after
//   `kMaxDelay`. It is also due after many pinned views, because each adds a layer that reads have to search.
// Threads: one.
#pragma once
#include <algorithm>
#include <cstdint>

#include "engine/host.h"
#include "storage/state/gap_cache.h"

namespace quorate {

inline std::uint64_t LiveBytesOf(const Host& host) {
  std::uint64_t bytes = 0;
  for (const auto& [group, raft] : host.replica().groups()) {
    if (const StateMachine* const machine = host.machine(group)) bytes += machine->size().bytes;
  }
  return bytes;
}

class FlushTrigger {
 public:
  MonoTime NextTimer() const { return next_; }

  // Whether to flush now. `bytes`: of all keys and values.
  bool OnTimer(MonoTime now, const GapCache::Counts& counts, std::uint64_t bytes) {
    next_ = now + kInterval;
    const bool is_deleting = counts.deletes != last_deletes_ || bytes < last_bytes_;
    last_deletes_ = counts.deletes;
    last_bytes_ = bytes;
    peak_bytes_ = std::max(peak_bytes_, bytes);
    if (counts.deletes - flushed_.deletes >= kMinDeletes || peak_bytes_ - bytes >= kMinFreedBytes ||
        counts.range_deletes != flushed_.range_deletes)
      deadline_ = std::min(deadline_, is_deleting ? now + kMaxDelay : now);
    if (now < deadline_ && counts.pins - flushed_.pins < kMaxPins) return false;
    flushed_ = counts;
    peak_bytes_ = bytes;
    deadline_ = kNever;
    return true;
  }

 private:
  static constexpr Duration kInterval = Milliseconds(250);
  static constexpr Duration kMaxDelay = Seconds(8);
  static constexpr std::uint64_t kMinDeletes = 4096;
  static constexpr std::uint64_t kMinFreedBytes = std::uint64_t{4} << 20;
  static constexpr std::uint64_t kMaxPins = 32;

  MonoTime next_{};
  MonoTime deadline_ = kNever;
  GapCache::Counts flushed_;      // at the last flush that it asked for
  std::uint64_t peak_bytes_ = 0;  // since then
  std::uint64_t last_deletes_ = 0;
  std::uint64_t last_bytes_ = 0;
};

}  // namespace quorate
