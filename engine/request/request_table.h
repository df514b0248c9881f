// engine/request/request_table.h — the requests that a node has accepted and not yet answered, with their timers.
//
// Model: each request has one timer. A rescheduled timer stays in the heap as a stale entry until it reaches the front.
// Invariants: the front of the heap is never stale, and the heap is at most about twice as large as the table. A
//   reference to a request is valid until the request is removed.
#pragma once
#include <algorithm>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <vector>

#include "engine/input.h"
#include "engine/raft/outbox.h"

namespace quorate {

// The node's own requests, which open implicit sessions, have IDs that no client uses.
inline constexpr RequestId kFirstOwnRequest{std::uint64_t{1} << 63};
constexpr bool IsOwn(RequestId id) { return id >= kFirstOwnRequest; }

enum class RequestStage : std::uint8_t {
  kParked,     // waits for its namespace, for the replay of its log, or for cluster time
  kUnsent,     // a write without a sequence number
  kReady,      // a write that may be sent
  kAsking,     // a read that waits for its read index
  kEvaluated,  // a read that the state machine is answering
};

// Of a read whose token is ahead of this node: whether a read index has shown how far the cluster is.
enum class TokenCheck : std::uint8_t { kNone, kAsking, kDone };

struct PendingRequest {
  ClientRequest request;
  std::uint32_t slot = 0;  // its position in the table
  EntryKind kind = EntryKind::kCommand;
  RequestStage stage = RequestStage::kUnsent;
  TokenCheck token_check = TokenCheck::kNone;
  bool queued = false;   // it waits for a sequence number
  bool exposed = false;  // a copy has reached this node's log, or was sent to a leader
  Payload payload;       // of the log entry; set from kReady on
  SessionId session;     // an implicit session; 0: the client has its own, or needs none
  SessionSeq number;     // in the implicit session, or of the nonce; 0: none
  // Where the last copy was sent. Term 0: nowhere yet, or it was refused.
  NodeId sent_to;
  LinkSession sent_over;
  Term sent_in;
  Duration pause;  // before the next retry, if the leader does not reply
  MonoTime arrived_at;
  MonoTime deadline;
  MonoTime wake_at;  // the next retry, or the deadline
  // Of a write with an expiry time that arrived before the clock was verified: estimated minus monotonic time.
  std::optional<Duration> estimate;

  bool uses_fallback() const {
    return request.kind == RequestKind::kFallbackRead ||
           request.kind == RequestKind::kFallbackWrite;
  }
  // A fallback write is pending only during its query.
  bool is_read() const {
    return request.kind == RequestKind::kRead || request.kind == RequestKind::kStaleRead ||
           uses_fallback();
  }
};

// The pause before the next retry to a peer that does not reply.
inline Duration DoubledPause(const Options& options, Duration pause) {
  return std::min(pause * 2, std::max(options.resend, options.election_timeout_max));
}

class RequestTable {
 public:
  // The new request has no timer yet. Requires: its ID is not in the table.
  PendingRequest& Add(const StepContext& step, const ClientRequest& request);
  void Remove(PendingRequest& pending);
  void SetStage(PendingRequest& pending, RequestStage stage);

  // nullptr: it has been answered.
  PendingRequest* Find(RequestId id);
  // Requires: it is in the table.
  PendingRequest& at(RequestId id) { return slots_[by_id_.at(id)]; }
  // In ascending order. Handling one request may remove others, so callers iterate over IDs.
  std::vector<RequestId> Ids() const;
  std::vector<RequestId> IdsOf(GroupId group) const;

  void Schedule(PendingRequest& pending, MonoTime at);
  // The request with the earliest timer, if that is due. The caller must reschedule or remove it.
  PendingRequest* NextDue(MonoTime now);
  MonoTime NextWakeup() const { return timers_.empty() ? kNever : timers_.front().at; }

  std::size_t of_clients() const { return by_id_.size() - own_; }
  std::size_t parked() const { return parked_; }
  std::size_t bytes() const { return bytes_; }  // of the requests' payloads

 private:
  using Slot = std::uint32_t;
  struct Timer {
    MonoTime at;
    RequestId id;
    Slot slot;
  };

  bool IsStale(const Timer& timer) const;
  void DropStaleTimers();

  std::map<RequestId, Slot> by_id_;
  std::deque<PendingRequest> slots_;
  std::vector<Slot> free_;
  std::vector<Timer> timers_;  // a heap, the earliest in front
  std::size_t max_stale_timers_ = 0;
  std::size_t parked_ = 0;
  std::size_t own_ = 0;
  std::size_t bytes_ = 0;
};

}  // namespace quorate
