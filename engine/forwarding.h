// engine/forwarding.h — the client requests that a node took and has to answer.
//
// Model: the node that took a request keeps it until it can answer. A write goes to the group's leader, and
//   again to the next one; what makes repeating safe is its number: (session, seq) of the client or of a session
//   that the node lends, or a nonce where there is no session (openings, the catalogue). A read asks the
//   leader for an index, waits until this node has applied it, and is evaluated here. That also tells how old this node's
//   state is at most: a stale read with a limit is answered at once if that is within it, and else asks like any other. Requests of a namespace
//   that is not known here yet are parked.
// Inspections go the way of writes, but nothing comes of them: whoever leads answers at once, without an entry.
// Eventual namespaces: who has the request answers it, with the era's help (replica_eras.cc): it is handed over as soon
//   as its namespace is known.
// Switches of the mode: what waits here is refused; a write of which a copy has left goes on being sent, since the log
//   alone can tell what became of it.
// Resending: to another leader, or over another link to it, or in its next term, at once; after it was refused,
//   after `Options::resend`; to a leader that says nothing, after a pause that doubles from there up to
//   `election_timeout_max`.
// Without a leader: who has heard no majority either for two election timeouts is cut off, or the majority is gone. What waits
//   is refused then, and what comes later at once: its client had better ask another node. While an election goes on it waits.
// Cluster time: a write that sets an expiry time waits until the node is verified, and is refused if the estimate that it
//   was computed from proves wrong. A linearizable read waits until the log has expired the keys that were due.
// Outcomes: *done*; *certainly not applied*, only if no copy ever reached a log or left the node; else
//   *unknown*, at the deadline, or when the namespace is dropped.
// Invariants: every request is answered exactly once; every queue has a limit; of a session's numbers, and of
//   nonces, no more are under way than the state machine's window holds.
// Source: Raft dissertation 6.2–6.4.
#pragma once
#include <deque>
#include <optional>
#include <vector>

#include "absl/container/btree_map.h"
#include "engine/catalogue.h"
#include "engine/input.h"
#include "engine/raft/outbox.h"
#include "engine/raft/raft.h"

namespace quorate {

// Requests that the node makes itself (sessions to lend) have numbers that no client's has.
inline constexpr RequestId kFirstOwnRequest{std::uint64_t{1} << 63};
constexpr bool IsOwn(RequestId id) { return id >= kFirstOwnRequest; }

// Numbers given out in order and returned in any: those from the oldest one that is out to the newest.
class NumberWindow {
 public:
  bool HasRoom(std::size_t window) const { return returned_.size() < window; }
  SessionSeq Take();
  void Return(SessionSeq seq);  // requires: it is out

 private:
  SessionSeq oldest_{1};
  std::vector<bool> returned_;  // of oldest_, oldest_ + 1, …
};

struct LentSession {
  SessionId id;  // 0: being opened
  NumberWindow numbers;
};

// What the writes of one group at this node share.
struct GroupWrites {
  std::vector<LentSession> sessions;
  NumberWindow nonces;
  std::deque<RequestId> waiting_for_session;  // some may have their number by now
  std::deque<RequestId> waiting_for_nonce;
  MonoTime no_space_until;  // no session was opened for that reason, and none is waited for
};

enum class RequestStage : std::uint8_t {
  kParked,  // its namespace is not known here yet, or its state is not what it was before a restart
  kUnsent,  // a write without its number
  kReady,   // a write that may be sent
  kAsking,  // a read that waits for its index
  kEvaluated  // a read that is being answered
};

struct PendingRequest {
  ClientRequest request;
  std::uint32_t slot = 0;  // its own place
  EntryKind kind = EntryKind::kCommand;
  RequestStage stage = RequestStage::kUnsent;
  bool queued = false;   // in one of the queues of GroupWrites
  bool exposed = false;  // a copy reached the own log or left for a leader
  Payload payload;       // what stands in the entry; from kReady on
  SessionId session;     // lent; 0: the client brought one, or needs none
  SessionSeq number;     // lent, or of the nonce; 0: none
  // Where the last copy went; term 0: nowhere yet, or it was refused.
  NodeId sent_to;
  LinkSession sent_over;
  Term sent_in;
  Duration pause;  // the next one, without a word from the leader
  MonoTime deadline;
  MonoTime wake_at;  // to be sent again, or the deadline
  // Of a write with an expiry time that came before the node was verified: estimated minus monotonic time.
  std::optional<Duration> estimate;
};

struct ReadBatch {
  std::uint64_t id = 0;
  MonoTime asked_at;
  std::vector<RequestId> requests;
  Index index;  // once confirmed
};

// Reads of one group at this node, whatever its role.
struct GroupReads {
  std::vector<RequestId> waiting;   // for the next batch
  std::optional<ReadBatch> asked;   // at most one is asked about at a time
  std::deque<ReadBatch> confirmed;  // wait until applied >= index
  Duration pause;                   // until `asked` is asked again
  // What is applied here shows everything that was acknowledged before that.
  std::optional<MonoTime> complete_at;
};

class Forwarding {
 public:
  struct Context {
    StepContext& step;
    GroupMap& groups;
    const Catalogue& catalogue;
    const Identity& identity;
    BootNumber boot;
    bool gathers_reads = false;  // another one follows in this step, which asks for both
  };

  void OnRequest(Context& context, const ClientRequest& request);
  // Those of one turn. Reads of a group that follow each other share one question, and are answered from one state.
  void OnRequests(Context& context, const std::vector<ClientRequest>& requests);
  void OnTimer(Context& context);
  // The group has another leader, or none, or the link to it came up, or the group was born: what is waiting is
  // sent, but not where it was sent already.
  void OnLeaderChanged(Context& context, GroupId group);
  // The same of what waits for the namespace's state or a number only.
  void RouteWaiting(Context& context, GroupId group);
  void OnResolved(Context& context, const RaftEvents::Resolved& resolved);
  void OnAnswered(Context& context, const RaftEvents::Answered& answered);
  // `inspection` is empty if whoever was asked does not lead the namespace's log.
  void OnInspected(Context& context, RequestId id, const Payload& inspection);
  void OnConfirmed(Context& context, const RaftEvents::Confirmed& confirmed);
  // The disk is nearly full: this node takes nothing that it lacks, and whoever would wait for it is told.
  void OnSpaceLow(Context& context);
  void OnQueryAnswered(Context& context, const Answered& answered);
  // The namespace is in another era. Or it has got again to where it was before a restart.
  void OnModeChanged(Context& context, GroupId group);
  // The group's applied index has risen.
  void OnApplied(Context& context, GroupId group);
  // The node is verified now, or may have stopped expecting to be.
  void OnClockChanged(Context& context);
  // Namespaces may be gone: whoever asked something of them is told.
  void OnCatalogueChanged(Context& context);
  // Nothing will be served any more: whoever waits is told the truth.
  void OnStop(Context& context);

  MonoTime NextWakeup() const { return timers_.empty() ? kNever : timers_.front().at; }
  // Of clients. The node's own openings of sessions come on top, at most one a group.
  std::size_t size() const { return by_id_.size() - own_under_way_; }
  // Whether anything is kept for requests of this group.
  bool Keeps(GroupId group) const { return reads_.contains(group) || writes_.contains(group); }

 private:
  using Slot = std::uint32_t;
  struct Timer {
    MonoTime at;
    RequestId id;
    Slot slot;
  };

  static bool IsRead(const PendingRequest& pending);
  // A stale read whose limit the own state keeps, as far as it is known.
  bool IsRecent(const Context& context, const ClientRequest& request) const;
  static bool GoesByTheLog(const ClientRequest& request);
  // That the request is made in. Requires: its namespace is known.
  static std::uint32_t EraOf(const Context& context, const PendingRequest& pending);
  std::optional<Refusal> WhyRefused(const Context& context, const ClientRequest& request) const;
  PendingRequest* Find(RequestId id);
  static bool WaitsForClock(const Context& context, const Raft& raft,
                            const PendingRequest& pending);
  static bool WaitsForExpiry(const Context& context, const Raft& raft, const ReadBatch& batch);
  void Route(Context& context, PendingRequest& pending);
  void Send(Context& context, Raft& raft, PendingRequest& pending);
  void Push(Context& context, Raft& raft, PendingRequest& pending);
  void TryAgain(Context& context, PendingRequest& pending);
  void OnOwnRefusal(Context& context, PendingRequest& pending, Refusal refusal);
  // No leader is known, nor a majority heard that could elect one; and no copy of it is out.
  static bool IsCutOff(const Context& context, GroupId group);
  // It is looked at as soon as it can be known whether anybody is there.
  void WakeWhenKnown(const Context& context, PendingRequest& pending);
  void WakeIfNotKnownYet(const Context& context, PendingRequest& pending);
  void GiveUp(Context& context, PendingRequest& pending, Refusal refusal);
  void SetStage(PendingRequest& pending, RequestStage stage);

  bool TakeNumber(Context& context, PendingRequest& pending);
  static void Enclose(const Context& context, PendingRequest& pending, SessionId session,
                      SessionSeq seq);
  bool TakeNonce(Context& context, PendingRequest& pending);
  bool Lend(Context& context, PendingRequest& pending);
  void ReturnNumber(PendingRequest& pending);
  std::deque<RequestId>& QueueOf(const PendingRequest& pending);
  void WaitForNumber(Context& context, PendingRequest& pending);
  void OpenLentSession(Context& context, GroupId group);
  void ForgetOpening(GroupId group);
  void ServeWaiting(Context& context, GroupId group);
  void ServeWaiting(Context& context, GroupId group, std::deque<RequestId> GroupWrites::*queue);

  void AskReads(Context& context, GroupId group);
  void AskReadsAgain(Context& context, GroupId group);
  void EmitQuery(Context& context, GroupId group, const std::vector<RequestId>& requests,
                 Index index);
  void LeaveReads(const PendingRequest& pending);
  // Those that have no index yet.
  void RefuseReads(Context& context, GroupId group);

  void FinishWrite(Context& context, RequestId id, Index took_effect, const Payload& result);
  void HandOver(Context& context, PendingRequest& pending);
  void Forget(PendingRequest& pending);
  static void Answer(Context& context, RequestId id, GroupId group, Outcome outcome,
                     PersistSeq after = {});
  void Finish(Context& context, PendingRequest& pending, Outcome outcome);
  void OnDeadline(Context& context, PendingRequest& pending);
  void Schedule(PendingRequest& pending, MonoTime at);
  void DropStaleTimers();
  bool IsStale(const Timer& timer) const;

  absl::btree_map<RequestId, Slot> by_id_;
  std::deque<PendingRequest> slots_;  // a deque: they stay where they are while others come
  std::vector<Slot> free_;
  std::vector<Timer>
      timers_;  // a heap, the first one in front; some are overtaken, never the front one
  absl::btree_map<GroupId, GroupReads> reads_;
  absl::btree_map<GroupId, GroupWrites> writes_;
  std::uint64_t last_batch_ = 0;
  std::size_t parked_ = 0;
  std::uint64_t own_requests_ = 0;  // made in this boot
  std::size_t own_under_way_ = 0;
};

}  // namespace quorate
