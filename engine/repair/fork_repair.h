// engine/repair/fork_repair.h — makes the branches of a forked origin log one again, and keeps the writes of both.
//
// Model: a node that has lost entries of its origin gets a new origin from the catalogue. Of two nodes with different
//   branches, one *yields*. It compares the logs to find the fork, republishes its entries after the fork under a new
//   origin of its own, adopts the peer's branch, and receives a snapshot. Any step can be repeated after a crash.
// Invariants: one fork is repaired at a time. A branch is given up only after the write that republishes its last entry.
// Source: docs/internals/adr/0020-forked-origins.md.
#pragma once
#include <optional>

#include "engine/repair/logs.h"

namespace quorate {

class ForkRepair {
 public:
  // An era has found a fork, or a loss of its own entries.
  void OnFork(MonoTime now);
  void OnTimer(const Logs& logs);
  // These return false if the input is not for this repair.
  bool OnRead(const Logs& logs, const BatchRead& read);
  bool OnReply(const Logs& logs, NodeId from, GroupId group, const RepairReply& reply);
  static void OnOriginRequest(ReplicaContext& context, NodeId from, const OriginRequest& request);

  MonoTime NextWakeup() const { return wakeup_; }
  // It stays on for a while after the last detection, because a repair may take less time than any monitor needs to notice it.
  bool is_alarm_on() const { return wakeup_ != kNever; }

 private:
  struct Job {
    LogId log;
    NodeId peer;
    OriginPlace peers_last;
    bool is_own_branch = false;             // this node has made its entries
    std::uint64_t next = 0;                 // the entry to compare or to republish
    std::optional<RepairReply> peers = {};  // the peer's entries from `next` on
    std::optional<Stamp> last_common = {};  // known once the fork is found
    std::optional<Stamp> last_republished = {};
    std::optional<OriginId> unusable = {};  // an own origin that cannot take the entries
    std::uint64_t unreadable = 0;           // entries from `next` on that only the peer's state has
    MonoTime unreadable_since = kNever;
  };

  static bool Yields(const Logs& logs, const Era& era, NodeId peer, const OriginTip& tip);
  void StartJob(const Logs& logs, EraSlot& slot);
  void EndJob(const Logs& logs);
  // Ends the job if its fork or its log is gone. nullptr: there is no job.
  EraSlot* SlotOfJob(const Logs& logs);
  void Continue(const Logs& logs, EraSlot& slot);
  void SkipUnreadable(const Logs& logs, EraSlot& slot, const RepairReply& reply);
  void Compare(const Logs& logs, EraSlot& slot, const LogBatch& own);
  // false: the job has to wait.
  bool Republish(const Logs& logs, EraSlot& slot, const LogBatch& own);
  static void RequestOrigin(const Logs& logs, OriginId retired);

  std::optional<Job> job_;
  PortRequest reading_;  // 0: none
  MonoTime found_at_;
  MonoTime wakeup_ = kNever;
};

}  // namespace quorate
