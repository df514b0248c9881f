// engine/service/procedures.h — shares the node's one thread for procedures among all scopes.
//
// Model: one round runs at a time, and is created when it can start, so its clock and its state are current. The queues
//   take turns. Procedures that were preempted run alone, oldest first; after each, the others have the thread for a
//   quarter of the time that it took. Quick procedures that waited for it have their turn before the next one.
#pragma once
#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <vector>

#include "engine/service/procedure_queue.h"

namespace quorate::service {

class Procedures {
 public:
  // `token`: what its connection has seen.
  void Add(const Scope& scope, PendingProcedure pending, const Payload& token);
  void Close(ConnectionId connection);
  // nullptr: one is running, or none can start.
  std::shared_ptr<Round> TakeRound(const Context& context, Reads& reads, Writes& writes);
  void OnRoundRun(const Round& round, MonoTime now);
  // nullopt: the read was deferred.
  void OnResult(std::uint64_t id, std::optional<Result> result);
  void OnStateChanged(GroupId group);
  void Advance(const Context& context, Reads& reads, Writes& writes);

  bool HasWork() const { return has_results_ || (may_start_ && !is_running_); }
  bool empty() const { return queues_.empty(); }
  MonoTime NextWakeup() const;

 private:
  // nullptr: nobody waits for it.
  ProcedureQueue* QueueOf(std::uint64_t id);
  // The queues whose slow procedure may start now, in order.
  std::vector<ProcedureQueue*> QueuesWithSlowTurn(const Context& context);

  std::list<ProcedureQueue> queues_;
  std::uint64_t last_id_ = 0;
  bool has_results_ = false;
  bool may_start_ = false;
  bool is_running_ = false;
  MonoTime retry_at_ = kNever;
  MonoTime started_at_;     // of the last round
  MonoTime slow_ended_at_;  // the last round that took a time slice or more
  MonoTime slow_turn_at_;
};

}  // namespace quorate::service
