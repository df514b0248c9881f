// node/flush_trigger.h — decides when the state store is flushed although its write buffer is not full.
//
// Model: deletions take little room in the buffer, but free no disk space until they are flushed. A flush is due after
//   many deletes, a dropped namespace or a large fall in the stored bytes: once the deleting pauses, or after
//   `kMaxDelay`. It is also due after many pinned views, because each adds a layer that reads have to search.
// Limits: sixteen flushes, however small, make RocksDB rewrite its first level (compaction_shape.h). So flushes that free
//   only a small part of the data are spaced in proportion to its size, unless the disk is short of space.
// Threads: one.
#pragma once
#include <algorithm>
#include <cstdint>
#include <optional>

#include "engine/host.h"
#include "storage/compaction_shape.h"
#include "storage/gap_cache.h"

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
  bool OnTimer(MonoTime now, const GapCache::Counts& counts, std::uint64_t bytes,
               bool is_disk_low) {
    next_ = now + kInterval;
    const bool is_deleting = counts.deletes != last_deletes_ || bytes < last_bytes_;
    last_deletes_ = counts.deletes;
    last_bytes_ = bytes;
    peak_bytes_ = std::max(peak_bytes_, bytes);
    if (counts.deletes - flushed_.deletes >= kMinDeletes || peak_bytes_ - bytes >= kMinFreedBytes ||
        counts.range_deletes != flushed_.range_deletes)
      deadline_ = std::min(deadline_, is_deleting ? now + kMaxDelay : now);
    const bool is_urgent = is_disk_low || counts.range_deletes != flushed_.range_deletes ||
                           peak_bytes_ - bytes >= bytes / kMaxLevel0Files;
    const bool is_due =
        deadline_ <= now && (is_urgent || !flushed_at_ || *flushed_at_ + SpacingFor(bytes) <= now);
    if (!is_due && counts.pins - flushed_.pins < kMaxPins) return false;
    flushed_at_ = now;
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

  // The compactions that these flushes cause then average about 1 MiB a second.
  static Duration SpacingFor(std::uint64_t bytes) {
    const auto mib = static_cast<std::int64_t>(std::min(bytes, kMaxFirstLevelBytes) >> 20);
    return Seconds(mib / kMaxLevel0Files);
  }

  MonoTime next_{};
  MonoTime deadline_ = kNever;
  std::optional<MonoTime> flushed_at_;
  GapCache::Counts flushed_;      // at the last flush that it asked for
  std::uint64_t peak_bytes_ = 0;  // since then
  std::uint64_t last_deletes_ = 0;
  std::uint64_t last_bytes_ = 0;
};

}  // namespace quorate
