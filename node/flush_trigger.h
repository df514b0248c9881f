// node/flush_trigger.h — decides when the state store is flushed although its write buffer is not full.
//
// Model: deletions take little room in the buffer, but free no disk space until they are flushed. A flush is due after
//   many deletes, a dropped namespace or a large fall in the stored bytes: once the deleting pauses, or after
//   `kMaxDelay`. It is also due after many pinned views, because each adds a layer that reads have to search.
//   Writes to a few hot keys never fill the buffer, but a restart repeats them all, so the time spent on them is limited too.
// Threads: one.
#pragma once
#include <algorithm>
#include <cstdint>

#include "engine/host.h"
#include "storage/state/gap_cache.h"

namespace quorate {

struct LiveBytes {
  std::uint64_t rows = 0;  // of all keys and values
  std::uint64_t histories = 0;
};

inline LiveBytes LiveBytesOf(const Host& host) {
  LiveBytes bytes;
  for (const auto& [group, raft] : host.replica().groups()) {
    const StateMachine* const machine = host.machine(group);
    if (machine == nullptr) continue;
    bytes.rows += machine->size().bytes;
    if (const history::State* const history = machine->history()) bytes.histories += history->bytes;
  }
  return bytes;
}

class FlushTrigger {
 public:
  MonoTime NextTimer() const { return next_; }

  // Work that wrote to the store has taken this long.
  void OnApplied(Duration time) { replay_ = replay_ + time; }
  // A flush has begun, for any reason.
  void OnFlush() { replay_ = Duration(); }
  // A fuller buffer costs more to flush, and is flushed soon anyway.
  bool IsReplayLong(std::size_t buffered_bytes) const {
    return replay_ >= kMaxReplay + kReplayPerMiB * static_cast<std::int64_t>(buffered_bytes >> 20);
  }

  // Whether to flush now.
  bool OnTimer(MonoTime now, const GapCache::Counts& counts, LiveBytes live) {
    next_ = now + kInterval;
    // Histories at their retention shrink by a twentieth again and again, which is no reason to flush.
    peak_history_bytes_ = std::max(peak_history_bytes_, live.histories);
    const bool has_lost_history =
        peak_history_bytes_ - live.histories >= std::max(kMinFreedBytes, peak_history_bytes_ / 8);
    const std::uint64_t bytes = live.rows;
    const bool is_deleting = counts.deletes != last_deletes_ || bytes < last_bytes_;
    last_deletes_ = counts.deletes;
    last_bytes_ = bytes;
    peak_bytes_ = std::max(peak_bytes_, bytes);
    if (counts.deletes - flushed_.deletes >= kMinDeletes || peak_bytes_ - bytes >= kMinFreedBytes ||
        counts.range_deletes != flushed_.range_deletes || has_lost_history)
      deadline_ = std::min(deadline_, is_deleting ? now + kMaxDelay : now);
    if (now < deadline_ && counts.pins - flushed_.pins < kMaxPins) return false;
    flushed_ = counts;
    peak_bytes_ = bytes;
    peak_history_bytes_ = live.histories;
    deadline_ = kNever;
    return true;
  }

 private:
  static constexpr Duration kInterval = Milliseconds(250);
  static constexpr Duration kMaxDelay = Seconds(8);
  static constexpr Duration kMaxReplay = Milliseconds(750);
  static constexpr Duration kReplayPerMiB = Milliseconds(20);
  static constexpr std::uint64_t kMinDeletes = 4096;
  static constexpr std::uint64_t kMinFreedBytes = std::uint64_t{4} << 20;
  static constexpr std::uint64_t kMaxPins = 32;

  MonoTime next_{};
  Duration replay_;
  MonoTime deadline_ = kNever;
  GapCache::Counts flushed_;      // at the last flush that it asked for
  std::uint64_t peak_bytes_ = 0;  // since then
  std::uint64_t peak_history_bytes_ = 0;
  std::uint64_t last_deletes_ = 0;
  std::uint64_t last_bytes_ = 0;
};

}  // namespace quorate
