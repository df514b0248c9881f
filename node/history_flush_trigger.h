// node/history_flush_trigger.h — decides when the state store is flushed for the sake of etcd's serializable reads.
//
// Model: after a crash, a node without a quorum cannot learn which entries are committed, and shows its last flush. So the store
//   is flushed when the revision of the etcd namespace has stopped changing, and now and then while it keeps changing.
//   After many revisions it waits longer, so that a busy store is flushed by the size of its buffer.
// Limits: after a burst, one flush for each `kInterval`. The store merges small flushes (storage/state/compaction_shape.h).
#pragma once
#include <algorithm>
#include <cstdint>

#include "engine/base/strong.h"
#include "engine/base/time.h"

namespace quorate {

class HistoryFlushTrigger {
 public:
  static constexpr Duration kQuiet = Milliseconds(100);
  static constexpr Duration kMaxDelay = Seconds(10);
  static constexpr std::uint64_t kBusyRevisions = 2'000;
  static constexpr Duration kBusyQuiet = Seconds(2);
  static constexpr Duration kBusyMaxDelay = Seconds(60);
  static constexpr Duration kInterval = Seconds(2);
  static constexpr int kBurst = 16;

  // Whether to flush now. To be called in each event-loop iteration, after the writes to the store.
  bool IsDue(MonoTime now, Revision revision) {
    if (revision != seen_) {
      const bool is_busy = revision.value() - flushed_.value() >= kBusyRevisions;
      changed_at_ = std::min(changed_at_, now);
      const MonoTime due = std::min(now + (is_busy ? kBusyQuiet : kQuiet),
                                    changed_at_ + (is_busy ? kBusyMaxDelay : kMaxDelay));
      // Until the history itself is flushed, the reads would fail.
      due_at_ = std::max(seen_ == Revision() ? now : due, allowed_at_);
      seen_ = revision;
    }
    if (now < due_at_) return false;
    allowed_at_ = std::max(allowed_at_, now - kInterval * (kBurst - 1)) + kInterval;
    flushed_ = seen_;
    OnFlush();
    return true;
  }
  // A flush has begun, for any reason, after the last call of `IsDue`. It serves this purpose too.
  void OnFlush() { due_at_ = changed_at_ = kNever; }
  MonoTime NextTimer() const { return due_at_; }

 private:
  Revision seen_;
  Revision flushed_;              // at the last flush that it asked for
  MonoTime changed_at_ = kNever;  // first, since any flush
  MonoTime due_at_ = kNever;
  MonoTime allowed_at_ = MonoTime() - kInterval * kBurst;
};

}  // namespace quorate
