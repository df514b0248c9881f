// engine/late/late_logs.h — owns the origin logs that no live era does: those of ended eras, and fallback logs.
//
// Model: a log holds the entries (dropped, last]. Those up to `decided` are in the cut of their era or have a verdict in the
//   applied state, or were compacted; the others are pending. late_drain.h submits them, and advances `decided`.
// Invariants: an entry is deleted only after the state store holds its verdict durably, or later durable entries have taken its
//   place. A namespace's eras are deleted in order.
//   Only fallback logs are trimmed, because the replay of an eventual era needs all of its logs.
// Limits: only entries that are not durable stay in memory. The log budget does not apply: these may be the only copies.
// Source: docs/internals/late-writes.md.
#pragma once
#include <cstdint>
#include <map>
#include <vector>

#include "engine/late/late_reader.h"
#include "engine/replica/context.h"

namespace quorate {

struct LateLog {
  OriginLog log;
  OriginPlace decided;
  bool is_checked = true;  // false: `decided` may be too low, until a read of the log has ended
  // The log is trimmed to `trim_to` once the state store holds entry `trim_at` durably.
  OriginPlace trim_to = {};
  Index trim_at = {};

  std::uint64_t pending() const { return log.last().seq.value() - decided.seq.value(); }
};

struct LateBacklog {
  std::uint64_t entries = 0;
  std::uint64_t bytes = 0;  // as the log budget counts them
  bool has_earlier_era = false;
  bool is_checked = true;
};

class LateLogs {
 public:
  // Takes the logs on disk that are of a strong era, or of an era before that of the state store.
  void Recover(const Recovered& recovered);
  // Takes over the logs of an eventual era that has ended.
  void Retain(GroupId group, std::uint32_t era, const std::map<WriterId, OriginLog>& logs);
  // Appends to a fallback log, and returns the write that holds the entries. After a restart, the node replays at least what it
  // has applied by now. Requires: the era is current and strong; the replay has ended; timestamps ascend.
  PersistSeq Append(ReplicaContext& context, const LateLogId& id, std::vector<OriginEntry> entries);
  // Deletes the node's fallback entries of that era up to `upto`, also those of earlier boots. Requires: the durable entries
  // after it repeat or overwrite all of their writes that still matter.
  void Compact(ReplicaContext& context, const LateLogId& id, const OriginPlace& upto);
  void Forget(GroupId group);

  // Requires: the log passes through `place`, and the applied state covers it.
  void SetDecided(const LateLogId& id, const OriginPlace& place);
  void SetChecked(const LateLogId& id, bool is_checked) { logs_.at(id).is_checked = is_checked; }
  // Arranges for the group's decided entries to be deleted. Requires: its state is usable.
  void Release(ReplicaContext& context, const Raft& raft);

  void OnPersisted(GroupId group, PersistSeq upto);
  void OnMapFlushed(ReplicaContext& context, const MapFlushed& flushed);
  void OnTimer(ReplicaContext& context);
  MonoTime NextWakeup() const { return flush_at_; }

  const std::map<LateLogId, LateLog>& logs() const { return logs_; }
  // By era and writer.
  std::vector<LateLogId> IdsOf(GroupId group) const;
  // nullptr: there is no such log.
  const LateLog* Find(const LateLogId& id) const;
  LateBacklog Pending(GroupId group) const;
  // Whether any entry of this era, or of an earlier one, is not deleted yet.
  bool HoldsUpTo(GroupId group, std::uint32_t era) const;

 private:
  struct HeldEra {
    bool has_ended = false;
    Index drop_at = {};  // it is deleted once the state store holds this entry durably; 0: not yet
  };
  struct HeldGroup {
    std::map<std::uint32_t, HeldEra> eras;
    bool awaits_flush = false;
  };

  void Delete(ReplicaContext& context, const Raft& raft, const FlushedGroup& state);

  std::map<LateLogId, LateLog> logs_;
  std::map<GroupId, HeldGroup> groups_;
  MonoTime flush_at_ = kNever;
};

}  // namespace quorate
