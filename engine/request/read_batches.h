// engine/request/read_batches.h — linearizable reads at any node, in batches that share a read index.
//
// Model: a batch requests a read index from the leader, waits until this node has applied it, and is evaluated here.
//   Reads that arrive meanwhile form the next batch. A batch also waits for a while until the log has expired the keys
//   that were due. Its start bounds the age of this node's state, which stale reads with a lag limit use.
// Invariants: at most one read index per group is requested at a time. Every read here is in the request table, and no
//   batch is empty. The timer of a batch is that of its first read.
// Source: Raft dissertation 6.4.
#pragma once
#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include <map>
#include "engine/replica/context.h"
#include "engine/request/request_table.h"

namespace quorate {

// A working leader logs an expiry within the grace period.
inline constexpr Duration kExpiryGrace = Milliseconds(100);

class ReadBatches {
 public:
  // Adds a read to the group's next batch.
  void Add(const PendingRequest& pending);
  // Removes a read that is answered before it was evaluated.
  void Remove(const PendingRequest& pending);

  // Requests a read index for the next batch, unless a request is in flight.
  void Ask(ReplicaContext& context, RequestTable& table, GroupId group);
  // Repeats the request in flight, or else acts like `Ask`.
  void AskAgain(ReplicaContext& context, RequestTable& table, GroupId group);
  void OnLeaderChanged(ReplicaContext& context, RequestTable& table, GroupId group);
  // The timer of this read has fired. false: another read's timer repeats the request.
  bool OnTimer(ReplicaContext& context, RequestTable& table, const PendingRequest& pending);
  // false: it is not the reply to the request in flight.
  bool OnConfirmed(RequestTable& table, const RaftEvents::Confirmed& confirmed);
  // Evaluates the batches whose read index is applied. Returns the reads that needed only that index: those of the system
  // group, and those that check their token.
  std::vector<RequestId> EvaluateReady(ReplicaContext& context, RequestTable& table, GroupId group);
  // Passes these reads to the state machine, to be answered once it has applied `index`.
  static void Evaluate(StepContext& step, RequestTable& table, GroupId group,
                       const std::vector<RequestId>& requests, Index index);

  // The reads whose read index is beyond this node's log.
  std::vector<RequestId> BeyondLog(const GroupSet& groups) const;
  // Gives up the group's request in flight, and returns the reads that cannot be served without a leader.
  std::vector<RequestId> Abandon(const Raft& raft);
  // Whether this node's state is known to be within the lag limit of a stale read.
  bool IsRecent(MonoTime now, const ClientRequest& request) const;
  // Whether the read gave up waiting for an expiry, and its reply would show a key that is overdue.
  static bool ShowsOverdueKey(const ReplicaContext& context, const PendingRequest& pending,
                              const Payload& reply);

  void ForgetDropped(const Catalogue& catalogue);
  bool Keeps(GroupId group) const { return groups_.contains(group); }

 private:
  struct Batch {
    std::uint64_t id = 0;
    MonoTime asked_at;
    std::vector<RequestId> requests;
    Index index;  // once confirmed
  };
  struct Group {
    std::vector<RequestId> waiting;  // the next batch
    std::optional<Batch> asked;
    std::deque<Batch> confirmed;
    Duration pause;  // until the request for `asked` is repeated
    // The applied state shows every write that was acknowledged before this time.
    std::optional<MonoTime> complete_at;
  };

  Group* Find(GroupId group);
  static void SendRequest(ReplicaContext& context, RequestTable& table, GroupId group,
                          const Group& reads);

  std::map<GroupId, Group> groups_;
  std::uint64_t last_batch_ = 0;
};

}  // namespace quorate
