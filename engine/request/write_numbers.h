// engine/request/write_numbers.h — the sequence numbers that make it safe to retry a write.
//
// Model: a write carries a session and a sequence number: the client's, or those of an implicit session that this node
//   opens. Session openings and catalogue commands carry a nonce instead. A write that finds no free number is queued.
// Invariants: the numbers in use of one session, and the nonces in use, fit in the state machine's window. At most one
//   implicit session per group is being opened.
// Source: Raft dissertation 6.3.
#pragma once
#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include <map>
#include "engine/replica/context.h"
#include "engine/request/request_table.h"

namespace quorate {

// Numbers are taken in order and returned in any order. The window spans from the oldest one in use to the newest.
class NumberWindow {
 public:
  bool HasRoom(std::size_t window) const { return returned_.size() < window; }
  SessionSeq Take();
  void Return(SessionSeq seq);  // requires: it is in use

 private:
  SessionSeq oldest_{1};
  std::vector<bool> returned_;  // of oldest_, oldest_ + 1, …
};

class WriteNumbers {
 public:
  enum class Queue : std::uint8_t { kNonce, kSession };

  // Numbers the write, encodes its log entry and makes it kReady. false: no number is free.
  bool Take(const ReplicaContext& context, PendingRequest& pending);
  // Frees the write's number, if it has one.
  void Return(PendingRequest& pending);

  // The request that opens another implicit session. nullopt: one is being opened, or the group has the maximum.
  std::optional<ClientRequest> BeginOpening(const Options& options, GroupId group);
  void OnOpened(GroupId group, SessionId session);
  void OnOpeningFailed(GroupId group, Refusal refusal, MonoTime begun_at);
  // The state machine no longer knows the session.
  void DropSession(GroupId group, SessionId session);
  // Whether an opening that began no earlier than the write has failed for lack of disk space.
  bool LacksSpace(const PendingRequest& pending);

  // Both do nothing if that is already so.
  void Enqueue(PendingRequest& pending);
  void Dequeue(PendingRequest& pending);
  // The oldest queued write. It may have received its number meanwhile.
  std::optional<RequestId> Front(GroupId group, Queue queue) const;

  void ForgetDropped(const Catalogue& catalogue);
  bool Keeps(GroupId group) const { return groups_.contains(group); }
  // Whether some write has a number of an implicit session, or waits for one.
  bool IsInUse() const;

 private:
  struct ImplicitSession {
    SessionId id;  // 0: being opened
    NumberWindow numbers;
  };
  struct Group {
    std::vector<ImplicitSession> sessions;
    NumberWindow nonces;
    std::deque<RequestId> waiting_for_session;
    std::deque<RequestId> waiting_for_nonce;
    MonoTime no_space_until;
  };

  bool TakeNonce(const ReplicaContext& context, PendingRequest& pending);
  bool TakeFromImplicitSession(const ReplicaContext& context, PendingRequest& pending);
  std::deque<RequestId>& QueueOf(const PendingRequest& pending);

  std::map<GroupId, Group> groups_;
  std::uint64_t openings_ = 0;  // in this boot
};

}  // namespace quorate
