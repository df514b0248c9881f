// engine/eventual/log_trimmer.h — decides which origin entries are compacted, and which the leader releases.
//
// Model: an entry is compacted once the Raft log has released it (collect.h), and a flush has made it durable in this node's
//   state. The leader logs a `Release` for what every member holds. If a member is unreachable for too long, one majority is
//   enough, and that member will need a snapshot.
//   A sealed log (log_sealer.h) is deleted after the next flush.
// Invariants: a log is compacted no further than it was merged when a flush began, and not while it is known to have forked.
#pragma once
#include <cstdint>
#include <map>

#include "engine/eventual/era_core.h"

namespace quorate {

class LogTrimmer {
 public:
  // Every few seconds, in this order. The second asks for a flush, and for a release.
  void FollowMembers(const EraCore& core);
  void TrimByCount(EraContext& context, const EraCore& core) const;
  // For the node's byte budget (engine/replica/log_budget.h). The limit is for each origin's log.
  void TrimByBytes(EraContext& context, EraCore& core, LogLimit limit);
  // Compacts as far as a peer has, if the state holds that much.
  void TrimTo(EraContext& context, const LogSet& logs, WriterId origin, const OriginPlace& place);

  // At the end of each step: asks for a flush if a sealed log waits for one.
  void FlushSealed(EraContext& context, const LogSet& logs) const;

  // A flush of the state store has begun, or ended.
  void OnFlushStarted(const EraCore& core);
  void OnFlushed(EraContext& context, EraCore& core);
  // The flush in flight is of a state that was replaced or discarded.
  void CancelFlush();

  // A place up to which every member holds this origin's log, as of `FollowMembers`.
  OriginPlace StablePlace(WriterId origin) const;
  friend bool operator==(const LogTrimmer&, const LogTrimmer&) = default;

 private:
  // Reports give only sequence numbers, and old entries are not cached. So this remembers the log's end, and waits until
  // the reports have reached it.
  struct Watermark {
    OriginPlace reached;
    OriginPlace next;
    void Follow(OriginSeq reported, const OriginPlace& end);
    friend bool operator==(const Watermark&, const Watermark&) = default;
  };
  struct Origin {
    Watermark stable;      // every member holds it durably
    Watermark released;    // this node does, and the Raft log says that a majority does
    OriginPlace urgent;    // to be compacted at the next flush, however few entries it is
    OriginPlace flushing;  // to be compacted when the flush in flight ends
    friend bool operator==(const Origin&, const Origin&) = default;
  };

  std::map<WriterId, Origin> origins_;
  WriterList deleting_;  // the logs that were sealed when the flush in flight began
};

// Whether a log is long enough to be released or compacted.
bool HasLogToCompact(const EraContext& context, const EraCore& core);

// Limits the cached entries of each log to `bytes`.
void TrimLogCaches(EraCore& core, std::uint64_t bytes);

}  // namespace quorate
