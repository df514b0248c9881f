// engine/request/forwarding.h — routes each request that a node has received, and decides its outcome.
//
// Model: the node keeps a request until it can reply. A write is numbered (write_numbers.h) and sent to the group's
//   leader. An inspection travels like a write, but the leader replies without a log entry. A read joins a batch
//   (read_batches.h). A request to an eventual namespace is handed to its era (eventual_requests.h). A request to a
//   namespace that is not known here yet is parked. A request for fallback queries this node's state, and fallback.h completes it.
// Retries: at once for a new leader, term or link; after `Options::resend` if the leader refused; and with a pause that
//   doubles up to `election_timeout_max` if it does not reply.
// Mode switches: waiting requests are refused. A write that was sent is still retried, because only the log can tell
//   its outcome.
// Without a leader: requests wait during an election. If the node hears no majority, they are refused, so that their
//   clients can try another node.
// Cluster time: a write that sets an expiry time waits until the clock is verified, and is refused if the estimate that
//   it was computed from proves wrong.
// Outcomes: *done*; *certainly not applied*, only if no copy reached a log or left the node; otherwise *unknown*.
// Invariants: every request is answered exactly once, and every queue has a limit.
// Source: Raft dissertation 6.2–6.4.
#pragma once
#include <vector>

#include "engine/replica/context.h"
#include "engine/request/fallback.h"
#include "engine/request/read_batches.h"
#include "engine/request/request_table.h"
#include "engine/request/write_numbers.h"

namespace quorate {

class Forwarding {
 public:
  // The requests of one event-loop iteration. Consecutive reads of a group share a batch, and see the same state.
  void OnRequests(ReplicaContext& context, const std::vector<ClientRequest>& requests);
  void OnTimer(ReplicaContext& context);
  // The group is new, has another leader or none, or the link to its leader came up.
  void OnLeaderChanged(ReplicaContext& context, GroupId group);
  // Routes the group's parked requests and numbered writes again.
  void RouteWaiting(ReplicaContext& context, GroupId group);
  void OnResolved(ReplicaContext& context, const RaftEvents::Resolved& resolved);
  void OnAnswered(ReplicaContext& context, const RaftEvents::Answered& answered);
  // `inspection` is empty if the node that was asked is not the leader.
  void OnInspected(ReplicaContext& context, RequestId id, const Payload& inspection);
  void OnConfirmed(ReplicaContext& context, const RaftEvents::Confirmed& confirmed);
  void OnQueryAnswered(ReplicaContext& context, const Answered& answered, Fallback& fallback);
  // The disk is nearly full, so reads that wait for entries which this node lacks are refused.
  void OnSpaceLow(ReplicaContext& context);
  // The namespace is in another era, or the replay of its log has ended.
  void OnModeChanged(ReplicaContext& context, GroupId group);
  // The group's applied index may have risen.
  void OnApplied(ReplicaContext& context, GroupId group);
  // The clock is verified now, or may no longer be expected to be soon.
  void OnClockChanged(ReplicaContext& context);
  // Ends the requests of dropped namespaces.
  void OnCatalogueChanged(ReplicaContext& context);
  // The node has stopped, or was removed.
  void EndAll(ReplicaContext& context, Refusal refusal);

  MonoTime NextWakeup() const { return table_.NextWakeup(); }
  // The pending requests of clients. The node's own session openings, at most one per group, do not count.
  std::size_t size() const { return table_.of_clients(); }
  const WriteNumbers& numbers() const { return numbers_; }
  // Whether any state is kept for requests of this group.
  bool Keeps(GroupId group) const { return reads_.Keeps(group) || numbers_.Keeps(group); }

 private:
  void OnRequest(ReplicaContext& context, const ClientRequest& request);
  void Route(ReplicaContext& context, PendingRequest& pending);
  // These three return false if they have answered, parked or passed on the request.
  bool CheckMode(ReplicaContext& context, const Raft& raft, PendingRequest& pending);
  bool CheckToken(ReplicaContext& context, const Raft& raft, PendingRequest& pending);
  bool NeedsReadIndex(ReplicaContext& context, const Raft& raft, PendingRequest& pending);
  void EndTokenCheck(ReplicaContext& context, PendingRequest& pending, TokenCheck result);

  bool TakeNumber(ReplicaContext& context, PendingRequest& pending);
  void WaitForNumber(ReplicaContext& context, PendingRequest& pending);
  void ServeQueues(ReplicaContext& context, GroupId group);
  void ServeQueue(ReplicaContext& context, GroupId group, WriteNumbers::Queue queue);
  void SendIfNewRoute(ReplicaContext& context, Raft& raft, PendingRequest& pending);
  void SendToLeader(ReplicaContext& context, Raft& raft, PendingRequest& pending);
  void RetrySoon(const StepContext& step, PendingRequest& pending);

  // Returns false if the request's timer needs no further attention.
  bool Retry(ReplicaContext& context, PendingRequest& pending);
  void OnDeadline(ReplicaContext& context, PendingRequest& pending);
  // Wakes the request as soon as the node can know whether it is partitioned.
  void WakeWhenKnown(const ReplicaContext& context, PendingRequest& pending);
  void WakeIfNotKnownYet(const ReplicaContext& context, PendingRequest& pending);

  void FinishWrite(ReplicaContext& context, RequestId id, Index took_effect, const Payload& result);
  void RefuseUnlessExposed(ReplicaContext& context, PendingRequest& pending, Refusal refusal);
  void GiveUp(ReplicaContext& context, PendingRequest& pending, Refusal refusal);
  void Finish(ReplicaContext& context, PendingRequest& pending, Outcome outcome,
              PersistSeq after = {});
  void Remove(PendingRequest& pending);

  RequestTable table_;
  WriteNumbers numbers_;
  ReadBatches reads_;
  bool gathers_reads_ = false;  // within OnRequests: the next read joins the same batch
};

}  // namespace quorate
