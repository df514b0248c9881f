// engine/service/procedures.h — procedures, from their queue to their results.
//
// Model: each scope has a queue and at most one round in flight. After a round has run, its workspace is committed
//   through the log if it has writes, and otherwise validated by a read. If a compare fails, the round runs again.
//   A failed commit claims its keys (engine/kv/claims.h), so nodes that contend for a key take turns. A failed read
//   returns the current rows, and a second run that needs no others is final.
//   If a round is refused for a reason that may concern only some of its procedures, each runs again alone.
// Invariants: a procedure runs again only after an outcome that says that its writes were not applied. The procedures of
//   a scope finish in order.
// Limits: a procedure that has waited for the request timeout is refused.
#pragma once
#include <cstddef>
#include <cstdint>
#include <deque>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "engine/service/claim_wait.h"
#include "engine/service/procedure.h"
#include "engine/service/reads.h"
#include "engine/service/writes.h"

namespace quorate::service {

struct PendingProcedure {
  Ticket ticket;
  std::shared_ptr<Procedure> procedure;
  OwnedTxn compares;  // of watched keys
  Payload token;      // what its connection has seen
  MonoTime since;
  Index acknowledged;  // by this node, when it started
  bool runs_alone = false;
  bool has_conflicted = false;
  bool is_closed = false;
};

// The procedures of one scope.
class ProcedureQueue {
 public:
  // What the queues of a node share.
  struct Outlets {
    Reads& reads;
    Writes& writes;
    std::vector<std::shared_ptr<Round>>& rounds;  // for the driver to run
    std::uint64_t& last_id;
  };

  explicit ProcedureQueue(const Scope& scope) : scope_(scope) {}

  const Scope& scope() const { return scope_; }
  // Of the round or the request in flight.
  std::uint64_t id() const { return id_; }
  bool is_empty() const { return pending_.empty() && phase_ == Phase::kIdle; }
  bool is_waiting() const { return phase_ == Phase::kIdle; }
  MonoTime wakeup() const { return wakeup_; }

  void Add(PendingProcedure pending) { pending_.push_back(std::move(pending)); }
  void Close(ConnectionId connection);
  void OnRoundRun() { phase_ = Phase::kRun; }
  // nullopt: the read was deferred.
  void OnResult(std::optional<Result> result);
  void Advance(const Context& context, const Outlets& outlets);

 private:
  enum class Phase : std::uint8_t { kIdle, kRunning, kRun, kSent, kAnswered };
  enum class Purpose : std::uint8_t { kCatchUp, kValidate, kCommit };

  void StartIfReady(const Context& context, const Outlets& outlets);
  std::optional<MonoTime> WaitsUntil(const Context& context);
  void StartRound(const Context& context, const Outlets& outlets, std::optional<Result> read);
  void ConcludeRun(const Context& context, const Outlets& outlets);
  void SendCommit(const Context& context, const Outlets& outlets);
  void SendRead(const Context& context, const Outlets& outlets, Purpose purpose, OwnedTxn txn);
  void ConcludeRequest(const Context& context, const Outlets& outlets);
  void Refuse(const Context& context, const Result& result);
  // Finishes the procedures in flight.
  void Finish(const Context& context, const Result& result);
  void EndAttempt();

  const Scope scope_;
  std::deque<PendingProcedure> pending_;
  std::size_t in_flight_ = 0;  // the first of them
  Phase phase_ = Phase::kIdle;
  std::uint64_t id_ = 0;
  MonoTime wakeup_ = kNever;
  // Before a round:
  Index last_commit_;  // the replica should have applied it
  MonoTime behind_since_ = kNever;
  bool is_caught_up_ = false;
  bool must_catch_up_ = false;
  bool needs_clock_ = false;
  bool has_claim_ = false;
  ClaimWait claim_wait_;
  // Of the attempt in flight:
  std::shared_ptr<Round> round_;
  MonoTime started_at_;
  bool was_clock_verified_ = false;
  Purpose purpose_ = Purpose::kCatchUp;
  OwnedTxn gets_;
  std::optional<Result>
      result_;  // of the request; during a run, of the read that its rows are from
};

class Procedures {
 public:
  // The connection in the tickets of its own reads and writes.
  static constexpr ConnectionId kConnection{0};

  void Add(const Scope& scope, PendingProcedure pending);
  void Close(ConnectionId connection);
  void OnRoundRun(const Round& round);
  // nullopt: the read was deferred.
  void OnResult(std::uint64_t id, std::optional<Result> result);
  void OnStateChanged(GroupId group);
  void Advance(const Context& context, Reads& reads, Writes& writes);
  std::vector<std::shared_ptr<Round>> TakeRounds() { return std::exchange(rounds_, {}); }

  bool HasWork() const { return has_news_ || !rounds_.empty(); }
  bool empty() const { return queues_.empty(); }
  MonoTime NextWakeup() const;

 private:
  ProcedureQueue& QueueOf(std::uint64_t id);

  std::list<ProcedureQueue> queues_;
  std::vector<std::shared_ptr<Round>> rounds_;
  std::uint64_t last_id_ = 0;
  bool has_news_ = false;
};

}  // namespace quorate::service
