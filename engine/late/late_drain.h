// engine/late/late_drain.h — submits a node's pending late writes to the leaders, and settles its debts.
//
// Model: each namespace drains one log at a time, oldest era first, with a window of pages in flight. A page counts only if it
//   names the current cursor, so any page may be lost or repeated. Replies are not needed: progress is the cursor in this
//   node's applied state, and without progress the window starts over.
//   A cursor covers entries only if the log passes through it, digest included. Otherwise all pending entries are submitted.
//   A copy that ends before the cursor is decided.
// Invariants: only durable entries leave the node. A debt is settled only once the era's entries are deleted, and no restart can
//   bring the node back to writing in that era.
// Limits: `max_late_drains` windows per node. A window grows with the round trip, up to `max_inflight_bytes` and one more page.
// Source: docs/internals/late-writes.md.
#pragma once
#include <deque>
#include <map>
#include <optional>
#include <tuple>

#include "engine/late/entry.h"
#include "engine/late/late_logs.h"

namespace quorate {

class LateDrain {
 public:
  static bool IsOwnRequest(RequestId id) { return id > kFirstRequest; }

  // Continues in the groups that the step has touched.
  void Drive(ReplicaContext& context);
  // false: the read was not the drain's.
  bool OnRead(ReplicaContext& context, const OriginRead& read);
  void OnTimer(ReplicaContext& context);
  MonoTime NextWakeup() const;
  void Forget(GroupId group) { drains_.erase(group); }

 private:
  // Beyond those of clients and of session openings.
  static constexpr RequestId kFirstRequest{std::uint64_t{3} << 62};

  struct Cursor {
    NodeId branch;
    std::optional<OriginPlace> place = {};  // when it was last compared with the log
  };
  struct SentPage {
    OriginPlace end;
    std::size_t bytes = 0;
    std::size_t writes = 0;
    MonoTime at = {};
  };
  struct Window {
    LateLogId id;
    std::deque<SentPage> sent = {};
    LateReader reader = {};
    std::optional<LatePage> next = {};
    std::optional<Duration> round_trip = {};  // the shortest time from a page to its verdicts

    bool is_idle() const { return sent.empty() && !reader.is_reading() && !next; }
    SentPage Sum() const;  // of the bytes and writes in `sent`
    bool IsFull(const Options& options) const;
    void AssertHasRoom(const Options& options) const;
  };
  struct Drain {
    std::map<LateLogId, Cursor> cursors;
    LateReader prober;  // reads the entry at `probed`
    OriginPlace probed;
    Window window;
    Index debt;             // `LateEra::since` of the debt that is being settled
    PersistSeq debt_write;  // which rests on this write
    std::tuple<NodeId, Term, LinkSession> route;
    Duration pause;
    MonoTime retry_at = kNever;

    void Restart();
  };

  void DriveGroup(ReplicaContext& context, Raft& raft);
  static void FollowCursor(ReplicaContext& context, const LateLogId& id, Drain& drain);
  static void OnCursorInLog(ReplicaContext& context, const LateLogId& id, Drain& drain,
                            const OriginPlace& place);
  static void OnFork(ReplicaContext& context, const LateLogId& id, Drain& drain,
                     const OriginPlace& place);
  void Submit(ReplicaContext& context, Raft& raft, Drain& drain);
  void SendPage(ReplicaContext& context, Raft& raft, Drain& drain, LatePage page);
  void Settle(ReplicaContext& context, Raft& raft, Drain& drain, const LateEra& era);
  void Propose(ReplicaContext& context, Raft& raft, Payload payload);
  static void ArmRetry(const StepContext& step, Drain& drain);

  std::map<GroupId, Drain> drains_;  // of the groups with a pending entry or a debt
  RequestId last_request_ = kFirstRequest;
};

}  // namespace quorate
