// node/flush_trigger.h — decides when the state store is flushed although its write buffer is not full.
//
// Model: deletions take little room in the buffer, but free no disk space until they are flushed. A flush is due after
//   many deletes, a dropped namespace or a large fall in the stored bytes: once the deleting pauses, or after
//   `kMaxDelay`. It is also due after many pinned views, because each adds a layer that reads have to search.
//   Writes to a few hot keys never fill the buffer, but a restart repeats them all, so their rows and bytes are limited too.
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

// Since the boot. A batch writes a row once however often it changes it, so the log entries count too.
struct AppliedWork {
  std::uint64_t rows = 0;  // written to the state store
  std::uint64_t row_bytes = 0;
  std::uint64_t entry_bytes = 0;
};

class FlushTrigger {
 public:
  MonoTime NextTimer() const { return next_; }

  // A flush has begun, for any reason.
  void OnFlush(const AppliedWork& applied) { applied_at_flush_ = applied; }
  // A fuller buffer costs more to flush, and is flushed soon anyway.
  bool IsReplayLong(const AppliedWork& applied, std::size_t buffered_bytes) const {
    const std::uint64_t bytes = std::max(applied.row_bytes - applied_at_flush_.row_bytes,
                                         applied.entry_bytes - applied_at_flush_.entry_bytes);
    return applied.rows - applied_at_flush_.rows >= kMaxReplayRows + buffered_bytes / 64 ||
           bytes >= kMaxReplayBytes + 2 * buffered_bytes;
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
  // Each takes about a second to replay.
  static constexpr std::uint64_t kMaxReplayRows = 500'000;
  static constexpr std::uint64_t kMaxReplayBytes = std::uint64_t{192} << 20;
  static constexpr std::uint64_t kMinDeletes = 4096;
  static constexpr std::uint64_t kMinFreedBytes = std::uint64_t{4} << 20;
  static constexpr std::uint64_t kMaxPins = 32;

  MonoTime next_{};
  AppliedWork applied_at_flush_;
  MonoTime deadline_ = kNever;
  GapCache::Counts flushed_;      // at the last flush that it asked for
  std::uint64_t peak_bytes_ = 0;  // since then
  std::uint64_t peak_history_bytes_ = 0;
  std::uint64_t last_deletes_ = 0;
  std::uint64_t last_bytes_ = 0;
};

}  // namespace quorate
