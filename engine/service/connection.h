// engine/service/connection.h — one client's requests: their order, its tokens and watches, and its buffer space.
//
// Model: requests start in order, and their results are taken in order. A request waits while an earlier one that conflicts
//   with it is in flight (key_locks.h), so it sees the effects of all earlier requests and of no later one. Consecutive
//   writes that share a batch do not wait for each other, because a batch runs in order. Nor do consecutive procedures.
//   A procedure may use any key, so all else waits for it. The connection's later procedures then start *ahead* of the waiting
//   transactions. Such a run counts only if it has used none of their keys (round.h); otherwise it starts again in its turn.
//   Once a read and a write have had to wait for each other, the next transactions go as a sequence (sequences.h).
//   A run (api/service.h) is one request here. It is finished once all its transactions have a result.
// Limits: see `Limits`. The caller stops submitting while the connection is full.
#pragma once
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>

#include <map>
#include "engine/api/service.h"
#include "engine/base/block_pool.h"
#include "engine/service/calls.h"
#include "engine/service/fallback_gate.h"
#include "engine/service/key_locks.h"
#include "engine/service/procedures.h"
#include "engine/service/reads.h"
#include "engine/service/seen_tokens.h"
#include "engine/service/sequences.h"
#include "engine/service/waits.h"
#include "engine/service/watches.h"
#include "engine/service/writes.h"

namespace quorate::service {

// The parts that serve all connections.
struct SharedParts {
  Reads reads;
  Writes writes;
  Sequences sequences;
  Calls calls;
  Waits waits;
  Procedures procedures;
};

class Connection final : public ConnectionView {
 public:
  Connection(ConnectionId id, const Limits& limits, BlockPool& pool)
      : id_(id),
        limits_(limits),
        slots_(PoolAllocator<Slot>(pool)),
        reads_(PoolAllocator<PendingRead>(pool)) {}

  ConnectionId id() const { return id_; }

  const Scope& scope() const override { return scope_; }
  bool is_full() const override;
  bool has_result() const override {
    return !slots_.empty() && slots_.front().taken < slots_.front().results.size();
  }
  bool is_idle() const override { return slots_.empty(); }
  bool is_watching() const override { return is_watching_; }
  std::size_t held_bytes() const override {
    return queued_bytes_ + result_bytes_ + watches_.held_bytes();
  }

  // ---- for the service
  void SetScope(const Scope& scope) { scope_ = scope; }
  // Fallback need not show the strong writes that it has made so far.
  void ForgetWrites(GroupId group);
  // It may use the namespaces that are reserved for this restore, and no others. 0: it is an ordinary client again.
  void JoinRestore(RestoreId restore) { restore_ = restore; }
  // Waits for replicas last at most this long from now on.
  void LimitWaits(Duration limit) { wait_limit_ = limit; }
  void Submit(Request&& request);
  bool Extend(const TxnOp& op, const Options& options);
  std::optional<Result> TakeResult();
  bool has_unstarted() const {
    return next_ < first_ + slots_.size() || (reads_in_flight_ == 0 && !reads_.empty());
  }
  // Starts all requests that may start.
  void Start(const Context& context, SharedParts& parts);
  // After `Start`: its next request waits for a claim, a restore or a drain until then, or until the namespace changes.
  MonoTime claimed_until() const { return claimed_until_; }
  void Finish(const Replica& replica, std::uint64_t number, Result&& result);
  void DeferRead();
  void Rewind(std::uint64_t number, ResultSink::Restart restart);
  // If the request is a read of a history: it leaves its batch and finishes later. Returns its namespace.
  std::optional<GroupId> HandOverHistoryRead(std::uint64_t number);

 private:
  struct HeldResult {
    HeldResult(Result&& finished, std::size_t held) : result(std::move(finished)), bytes(held) {}

    Result result;
    std::size_t bytes;
  };
  struct Slot {
    Slot(Request&& submitted, const Scope& in) : request(std::move(submitted)), scope(in) {}

    Request request;  // emptied when it starts, unless in a sequence; the alternative stays
    Scope scope;
    std::size_t request_bytes = 0;
    TxnSummary summary;  // of an Execute; without its keys
    Footprint footprint;
    bool is_checked = false;
    bool may_be_in_sequence = false;
    bool uses_fallback = false;
    std::size_t values_returned = 0;  // that it counts in `returned_values_`
    OwnedTxn compares;                // of the watched keys, for a procedure
    ClaimWait claim_wait;
    bool holds_locks = false;
    bool is_ahead = false;
    std::unique_ptr<Result> early_result;  // of a start ahead; it counts once its turn has come
    std::size_t txns = 1;                  // that have no result yet
    absl::InlinedVector<HeldResult, 1> results;
    std::size_t taken = 0;  // of these

    bool is_finished() const { return txns == 0; }
  };

  // The leader answers a logged request before this node has applied it.
  struct LoggedAt {
    Index read;  // of the last read in a strong sequence, or procedure that only reads
    Index any;
    Index to_replicate;  // like `any`, but never forgotten
  };

  Slot& SlotOf(std::uint64_t number) { return slots_[static_cast<std::size_t>(number - first_)]; }
  std::size_t FreeResultBytes() const;
  // Whether the client waits for this request. It then proceeds without buffer space.
  bool IsAwaited(std::uint64_t number) const { return number == first_ && !has_result(); }
  // Answers the next request, which has not started.
  void FinishNext(const Context& context, Result&& result) {
    context.Finish({id_, next_}, std::move(result), SlotOf(next_).txns);
  }
  // Whether this node's state is older than the one that such a request has seen.
  bool IsAheadOfReplica(const Context& context, GroupId group,
                        Index LoggedAt::*request = &LoggedAt::read) const;
  bool IsLockedOut(const Catalogue& catalogue, const Slot& slot) const;
  Result LockedOut() const;
  static void Analyze(Slot& slot);
  // nullopt: it goes to the engine.
  std::optional<Result> ResultWithoutEngine(const Context& context, Slot& slot);
  // Makes the first transaction of the next request, which is a run, a request of its own.
  void SplitNextRun();
  // false: the next request is to start by itself.
  bool StartsSequence(const Context& context, Sequences& sequences);
  bool TryStart(const Context& context, SharedParts& parts, Slot& slot);
  KeyPath KeyPathOf(const Context& context, const Slot& slot) const;
  // Refuses the next request, unless it may still wait for the drain.
  bool TryRefuse(const Context& context, const Slot& slot, KeyPath path);
  bool TryStartWrite(const Context& context, SharedParts& parts, Slot& slot);
  bool TryStartProcedure(const Context& context, SharedParts& parts, Slot& slot);
  // Requires: the request before the next one is a procedure that has just started.
  void StartAhead(const Context& context, Procedures& procedures);
  void AddProcedure(const Context& context, Procedures& procedures, std::uint64_t number,
                    std::optional<PassedRequests> passed);
  bool HasSpaceForValues(std::size_t values, std::size_t value_bytes) const;
  bool IsUnblocked(const Slot& slot);
  void LockStarted();
  void Dispatch(const Context& context, SharedParts& parts, Slot& slot);
  void AddRead(const Context& context, Slot& slot, Execute& execute);
  void SendReads(const Context& context, Reads& reads);
  void FinishRead(const Slot& slot, const Result& result);

  const ConnectionId id_;
  const Limits& limits_;
  Scope scope_;
  std::optional<Duration> wait_limit_;
  RestoreId restore_;
  MonoTime awaits_restore_until_ = kNever;
  MonoTime awaits_drain_until_ = kNever;
  std::deque<Slot, PoolAllocator<Slot>> slots_;
  std::uint64_t first_ = 0;         // the number of slots_.front()
  std::uint64_t next_ = 0;          // of the first request that has not started
  std::uint64_t finished_ = 0;      // how many have a result
  std::uint64_t sequence_end_ = 0;  // after the last request that started in a sequence
  std::uint64_t ahead_from_ = 0;    // the next request when procedures last started ahead
  std::size_t untaken_txns_ = 0;
  bool may_extend_ = false;  // the last request is new, and may become a run
  bool has_dependent_requests_ = false;
  // Locks are taken only when a later request could conflict. The requests from here to `next_` hold none yet: either
  // they are all reads, or one other request, or writes of one batch.
  std::uint64_t unlocked_ = 0;
  bool unlocked_write_ = false;
  std::optional<WriteOptions> batching_in_;  // these are writes of that open batch
  std::optional<Scope> queuing_in_;          // these are procedures of the scope
  MonoTime claimed_until_ = kNever;
  KeyLocks locks_;
  PendingReads reads_;  // that have started; the first `reads_in_flight_` are in a batch
  std::size_t reads_in_flight_ = 0;
  std::size_t typical_read_bytes_ = 1024;  // of a large recent result
  Watches watches_;
  bool is_watching_ = false;
  SeenTokens tokens_;
  std::map<GroupId, LoggedAt> logged_at_;
  std::size_t request_bytes_ = 0;  // of unfinished requests
  std::size_t queued_bytes_ = 0;   // of those that have not started
  std::size_t result_bytes_ = 0;
  std::size_t returned_values_ = 0;                 // by writes in flight
  std::optional<std::size_t> typical_value_bytes_;  // of these; until it is known, the limit counts
};

}  // namespace quorate::service
