// engine/service/procedure_queue.h — the procedures of one scope, from their arrival to their results.
//
// Model: at most one round is in flight. If it has writes, it is committed through the log, and runs again if a compare
//   fails. A failed commit claims its keys (engine/kv/claims.h), so nodes that contend for a key take turns.
//   A round without writes is validated by a read. That read is also a *barrier* for every procedure that had arrived
//   before it: such a procedure needs no compares if it only reads, and sees one state that is at least as new.
//   If a round is refused for a reason that may concern only some of its procedures, each runs again alone.
// Invariants: a procedure runs again only after an outcome that says that its writes were not applied.
// Limits: a procedure that has waited for the request timeout is refused. The time starts again when the one before it
//   on its connection is done.
#pragma once
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "engine/service/procedure_lanes.h"
#include "engine/service/reads.h"
#include "engine/service/writes.h"

namespace quorate::service {

// The connection in the tickets of the queues' own reads and writes.
inline constexpr ConnectionId kProcedureConnection{0};

class ProcedureQueue {
 public:
  // What the queues of a node share.
  struct Outlets {
    Reads& reads;
    Writes& writes;
    std::uint64_t& last_id;
  };

  explicit ProcedureQueue(const Scope& scope) : scope_(scope) {}

  const Scope& scope() const { return scope_; }
  const ProcedureLanes& lanes() const { return lanes_; }
  // Of the round or the request in flight.
  std::uint64_t id() const { return id_; }
  bool is_idle() const { return phase_ == Phase::kIdle; }
  bool is_empty() const { return lanes_.size() == 0 && is_idle(); }

  // `token`: what its connection has seen.
  void Add(PendingProcedure pending, const Payload& token);
  void Close(ConnectionId connection);
  // nullptr: none can run now; `retry_at` is then lowered to when one may. `node_lanes`: of all queues together.
  // Requires: is_idle().
  std::shared_ptr<Round> StartRound(const Context& context, const Outlets& outlets, Pace pace,
                                    std::size_t node_lanes, MonoTime& retry_at);
  void OnRoundRun();
  // nullopt: the read was deferred.
  void OnResult(std::optional<Result> result);
  // Acts on those two, and on timeouts.
  void Advance(const Context& context, const Outlets& outlets);
  MonoTime NextTimeout() const { return is_idle() ? timeout_at_ : kNever; }

 private:
  enum class Phase : std::uint8_t { kIdle, kRunning, kRun, kSent, kAnswered };
  enum class Purpose : std::uint8_t { kCatchUp, kCompare, kBarrier, kCommit };
  struct Barrier {
    std::uint64_t last_arrival = 0;
    Outcome outcome = {};
  };

  struct Claim {  // that this node has logged
    Ticket claimant;
    std::string keys;
    MonoTime until;
  };

  void RefuseLate(const Context& context);
  // nullopt: it need not wait.
  std::optional<MonoTime> WaitsUntil(const Context& context, PendingProcedure& pending) const;
  std::optional<MonoTime> WaitsForReplicaUntil(const Context& context,
                                               const PendingProcedure& first);
  void ConcludeRun(const Context& context, const Outlets& outlets);
  // Whether the run counts for nothing. Notes what its procedures need next time.
  bool IsVoid(const Context& context);
  bool IsPastBarrier() const;
  // Whether the claim is still needed for a procedure that is not in this round.
  bool KeepsClaim(const Context& context) const;
  void SendWrite(const Context& context, const Outlets& outlets, std::uint64_t id, OwnedTxn txn);
  void SendCommit(const Context& context, const Outlets& outlets);
  void SendRead(const Context& context, const Outlets& outlets, Purpose purpose);
  void ConcludeRead(const Context& context, const Result& result);
  void ConcludeCommit(const Context& context, const Result& result);
  void Refuse(const Context& context, const Result& result);
  void FinishFromView(const Context& context);
  // Finishes the procedures in flight.
  void Finish(const Context& context, const Result& result);
  void EndAttempt();

  const Scope scope_;
  ProcedureLanes lanes_;
  std::uint64_t last_arrival_ = 0;
  Payload token_;  // covers those of all procedures
  MonoTime timeout_at_ = kNever;
  Barrier barrier_;
  Phase phase_ = Phase::kIdle;
  std::uint64_t id_ = 0;
  // Before a round:
  Index last_commit_;  // the replica should have applied it
  MonoTime behind_since_ = kNever;
  bool is_caught_up_ = false;
  bool must_catch_up_ = false;
  std::size_t max_members_ = SIZE_MAX;  // those before the one that made the last run void
  std::optional<Claim> claim_;
  // Of the attempt in flight:
  std::shared_ptr<Round> round_;
  ProcedureLanes::Members members_;
  std::vector<ConnectionId> closed_;  // of those
  MonoTime started_at_;
  bool was_clock_verified_ = false;
  bool was_past_barrier_ = false;
  Claim claim_on_conflict_;
  Purpose purpose_ = Purpose::kCatchUp;
  std::uint64_t read_after_ = 0;  // the last arrival before the read
  std::optional<Result> result_;
};

}  // namespace quorate::service
