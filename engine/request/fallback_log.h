// engine/request/fallback_log.h — a node's fallback writes in one namespace and era: their origin logs, and the overlay over them.
//
// Model: each boot appends to a log of its own, and reads the undecided entries of earlier boots back into the overlay.
//   Once most of the logs is overwritten or expired, they are *compacted*: each new write also repeats some of the overlay's
//   oldest ones. When all are repeated and durable, the entries before them are deleted.
// Invariants: timestamps ascend over all logs, and exceed those of the node's decided writes.
// Limits: the logs hold at most about four times the bytes of the overlay, plus the slack.
#pragma once
#include <cstdint>
#include <optional>

#include "engine/late/late_logs.h"
#include "engine/request/fallback_overlay.h"

namespace quorate {

// The timestamp of the node's last fallback write in the current era, decided or not.
Stamp LastFallbackStamp(const ReplicaView& view, const Raft& raft);

class FallbackLog {
 public:
  // Removes what is decided from the overlay, and reads what it lacks.
  void Follow(ReplicaContext& context, const Raft& raft);
  // false: it was not this log's read.
  bool OnRead(ReplicaContext& context, const OriginRead& read);

  // Requires: `IsLoaded`.
  void Append(ReplicaContext& context, const Payload& writes);
  // Continues or starts a compaction, before a write of so many bytes. Requires: `IsLoaded`.
  void Compact(ReplicaContext& context, std::size_t written, std::size_t slack);

  // Whether a compaction has found nothing to repeat. The next write then lets it empty the overlay.
  bool AwaitsWrite() const;
  // Whether the overlay has every undecided entry of the node's logs in the current era.
  bool IsLoaded(const ReplicaView& view, const Raft& raft) const;
  // Whether the overlay lacks undecided entries that could not be read.
  bool HasGap() const { return last_unreadable_ != OriginAt{}; }
  // The undecided entries of these logs.
  LateBacklog Pending(const LateLogs& late) const;
  // Whether an append would create a log beyond `max_own_logs`.
  bool HasTooManyLogs(const ReplicaView& view) const;

  const LateLogId& id() const { return id_; }
  const FallbackOverlay& overlay() const { return overlay_; }
  FallbackOverlay& overlay() { return overlay_; }
  PersistSeq last_write() const { return last_write_; }

 private:
  struct Compaction {
    OriginPlace upto;  // of this boot's log
    OriginAt copied = {};
    std::optional<OriginSeq> last_copy = {};  // once all are made
  };

  LateLogId id_;  // that this boot appends to
  FallbackOverlay overlay_;
  LateReader reader_;
  OriginAt last_unreadable_ = {};
  PersistSeq last_write_;
  std::optional<Compaction> compaction_;
};

}  // namespace quorate
