// engine/repair/log_repair.h — finds the unreadable entries of this node's logs, and fetches them from peers.
//
// Model: damage destroys the content of entries, never the knowledge that they exist: the store keeps terms, votes
//   and the extent of each log twice. Raft therefore votes and appends as usual, and only reads wait. A *pass* reads a
//   log from its start. At an unreadable entry, a *hole*, it asks all members and acts on their replies:
//     one has the entry                     rewrite it, if it is of this branch (origin_gap.h)
//     no quorum can have it, this node leads  it was never committed: step down and truncate
//     it is an origin's, and has to spread  recover it from its rows (entry_recovery.h)
//     this node's state store has it        compact the log past it
//     a peer's state store has it           request a snapshot
//     all have replied, none of the above   stop: no intact copy is left
//   Passes repeat until one finds nothing.
// Invariants: one read is in flight, whatever the number of logs.
// Source: docs/internals/adr/0019-damage-repair.md.
#pragma once
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "engine/repair/entry_recovery.h"
#include "engine/repair/logs.h"

namespace quorate {

class LogRepair {
 public:
  // Whether peers could repair the log. If not, a hole stops the node.
  static bool IsPossible(const Logs& logs, const LogId& log);

  // The store has found damage, and does not know in which entries.
  void VerifyAll(const Logs& logs);
  // Another reader has failed, and waits for `Logs::RetryReads`. Requires: the log exists.
  void OnUnreadable(const LogId& log);
  // false: the read was not part of a pass.
  bool OnRead(const Logs& logs, const BatchRead& read);
  void OnReply(const Logs& logs, NodeId from, GroupId group, const RepairReply& reply);
  // false: the step was not the log repair's.
  bool OnStepDone(const Logs& logs, const RebuildStepDone& done);
  // Ends the passes that are complete. In each step, before the groups finish theirs.
  void EndPasses(const Logs& logs);
  // Starts the next read. Once, at the end of a step.
  void Finish(const Logs& logs);

  MonoTime NextWakeup() const;
  bool is_active() const { return !passes_.empty(); }
  bool is_active(GroupId group) const {
    const auto first = passes_.lower_bound({group});
    return first != passes_.end() && first->first.group == group;
  }
  std::vector<GroupId> GroupsWithHoles() const;
  // The entries of the group for which a round has found no copy.
  std::vector<LogPosition> HopelessHoles(GroupId group) const;

 private:
  struct Hole {
    LogPosition position;
    MonoTime found_at;
    Duration pause = {};  // until the next request
    std::map<NodeId, RepairReply> replies = {};
    int hopeless_rounds = 0;  // in which every member has replied that it has no copy
    MonoTime stop_at = kNever;
  };
  struct Pass {
    std::uint64_t next = 0;            // the entry to read
    std::optional<std::uint64_t> end;  // the log's last entry when the pass began
    MonoTime read_at = {};
    std::optional<Hole> hole;
    bool repeats = false;
    bool has_waiting_reader = false;
    // Of an origin's log:
    OriginPlace read_upto;
    std::uint64_t unreadable = 0;  // entries from `next` on, while the end of their gap is unknown
    std::optional<OriginGap> gap;
    std::set<std::uint64_t> not_in_rows;  // holes whose recovery has failed, also in earlier passes
  };
  struct Recovery {
    LogId log;
    std::uint64_t hole = 0;
    EntryRecovery entries;
    PortRequest step = {};
  };

  void OnHole(const Logs& logs, const LogId& log, Pass& pass);
  bool Rewrite(const Logs& logs, const LogId& log, Pass& pass, LogBatch batch);
  // false: more of the log has to be read.
  bool FindGap(const Logs& logs, const BatchRead& read, Pass& pass) const;
  // false: the batch is of another branch.
  static bool FillGap(const Logs& logs, const LogId& log, Pass& pass, LogBatch batch);
  // false: the rows cannot help.
  bool RecoverFromRows(const Logs& logs, const LogId& log, const Pass& pass);
  void ReadRows(const Logs& logs);
  void Decide(const Logs& logs, const LogId& log, Pass& pass);
  static bool IsUncommitted(const Raft& raft, const Hole& hole);
  static void CountHopelessRound(const Logs& logs, const LogId& log, Hole& hole);
  static void ContinueAt(Pass& pass, std::uint64_t number);
  static void WakeReader(const Logs& logs, const LogId& log, Pass& pass);

  std::map<LogId, Pass> passes_;
  PortRequest reading_;  // 0: none
  LogId last_read_;
  std::uint64_t read_from_ = 0;
  OriginPlace end_when_read_;  // of an origin's log
  std::optional<Recovery> recovery_;
};

}  // namespace quorate
