// node/history_flush_trigger.h — decides when the state store is flushed for the sake of etcd's serializable reads.
//
// Model: after a crash, a node without a quorum cannot learn which entries are committed, and shows its last flush. So the store
//   is flushed when the revision of the etcd namespace has stopped changing, and now and then while it keeps changing.
// Limits: after a burst, one flush for each `kInterval`. The store merges small flushes (storage/state/compaction_shape.h).
#pragma once
#include <algorithm>

#include "engine/base/strong.h"
#include "engine/base/time.h"

namespace quorate {

class HistoryFlushTrigger {
 public:
  static constexpr Duration kQuiet = Milliseconds(100);
  static constexpr Duration kMaxDelay = Seconds(10);
  static constexpr Duration kInterval = Seconds(2);
  static constexpr int kBurst = 16;

  // Whether to flush now. To be called in each event-loop iteration, after the writes to the store.
  bool IsDue(MonoTime now, Revision revision) {
    if (revision != seen_) {
      // Until the history itself is flushed, the reads would fail.
      latest_at_ = std::min(latest_at_, seen_ == Revision() ? now : now + kMaxDelay);
      due_at_ = std::max(std::min(now + kQuiet, latest_at_), allowed_at_);
      seen_ = revision;
    }
    if (now < due_at_) return false;
    allowed_at_ = std::max(allowed_at_, now - kInterval * (kBurst - 1)) + kInterval;
    due_at_ = latest_at_ = kNever;
    return true;
  }
  // A flush has begun, for any reason, after the last call of `IsDue`. It serves this purpose too.
  void OnFlush() { due_at_ = latest_at_ = kNever; }
  MonoTime NextTimer() const { return due_at_; }

 private:
  Revision seen_;
  MonoTime latest_at_ = kNever;
  MonoTime due_at_ = kNever;
  MonoTime allowed_at_ = MonoTime() - kInterval * kBurst;
};

}  // namespace quorate
