#include "engine/service/procedures.h"

#include <algorithm>
#include <utility>

namespace quorate::service {

void Procedures::Add(const Scope& scope, PendingProcedure pending, const Payload& token) {
  auto queue = std::ranges::find(queues_, scope, &ProcedureQueue::scope);
  if (queue == queues_.end()) queue = queues_.emplace(queue, scope);
  queue->Add(std::move(pending), token);
  may_start_ = true;
}

void Procedures::Close(ConnectionId connection) {
  for (ProcedureQueue& queue : queues_) queue.Close(connection);
  may_start_ |= !queues_.empty();
}

std::shared_ptr<Round> Procedures::TakeRound(const Context& context, Reads& reads, Writes& writes) {
  if (is_running_) return nullptr;
  may_start_ = false;
  started_at_ = context.now.mono;
  retry_at_ = kNever;
  std::size_t lanes = 0;
  for (const ProcedureQueue& queue : queues_) lanes += queue.lanes().size();
  std::shared_ptr<Round> round;
  const auto starts = [&](ProcedureQueue& queue, Pace pace) {
    if (queue.is_idle())
      round = queue.StartRound(context, {reads, writes, last_id_}, pace, lanes, retry_at_);
    is_running_ = round != nullptr;
    return is_running_;
  };
  const auto starts_quick = [&](MonoTime waiting_since) {
    for (auto queue = queues_.begin(); queue != queues_.end(); ++queue) {
      const PendingProcedure* const first = queue->lanes().First(Pace::kQuick);
      if (first == nullptr || first->since >= waiting_since || !starts(*queue, Pace::kQuick))
        continue;
      queues_.splice(queues_.end(), queues_, queue);
      return true;
    }
    return false;
  };
  if (starts_quick(slow_ended_at_)) return round;
  for (ProcedureQueue* const queue : QueuesWithSlowTurn(context)) {
    if (starts(*queue, Pace::kSlow)) return round;
  }
  starts_quick(kNever);
  return round;
}

// The oldest one's queue may have a request in flight. The others give that a heartbeat to end.
std::vector<ProcedureQueue*> Procedures::QueuesWithSlowTurn(const Context& context) {
  std::vector<ProcedureQueue*> queues;
  for (ProcedureQueue& queue : queues_) {
    if (queue.lanes().First(Pace::kSlow) != nullptr) queues.push_back(&queue);
  }
  std::ranges::stable_sort(queues, {},
                           [](auto* one) { return one->lanes().First(Pace::kSlow)->since; });
  MonoTime turn_at = slow_turn_at_;
  std::erase_if(queues, [&](const ProcedureQueue* queue) {
    const MonoTime at = std::exchange(turn_at, slow_turn_at_ + context.options.heartbeat);
    const bool waits = context.now.mono < at && queue->lanes().First(Pace::kSlow)->conflicts != 1;
    if (waits) retry_at_ = std::min(retry_at_, at);
    return waits;
  });
  return queues;
}

ProcedureQueue* Procedures::QueueOf(std::uint64_t id) {
  const auto queue = std::ranges::find(queues_, id, &ProcedureQueue::id);
  if (queue == queues_.end()) return nullptr;
  has_results_ = may_start_ = true;
  return &*queue;
}

void Procedures::OnRoundRun(const Round& round, MonoTime now) {
  ProcedureQueue* const queue = QueueOf(round.id());
  REQUIRE(queue != nullptr);
  queue->OnRoundRun();
  is_running_ = false;
  if (now - started_at_ < Round::kTimeSlice) return;
  slow_ended_at_ = now;
  slow_turn_at_ = std::max(slow_turn_at_, now + (now - started_at_) / 4);
}

void Procedures::OnResult(std::uint64_t id, std::optional<Result> result) {
  if (ProcedureQueue* const queue = QueueOf(id)) queue->OnResult(std::move(result));
}

void Procedures::OnStateChanged(GroupId group) {
  for (const ProcedureQueue& queue : queues_)
    may_start_ |= queue.is_idle() && queue.scope().group == group;
}

void Procedures::Advance(const Context& context, Reads& reads, Writes& writes) {
  may_start_ |= std::exchange(has_results_, false);
  // Numbers that differ between boots keep traces unambiguous.
  if (last_id_ == 0) last_id_ = context.replica().boot().value() << 20;
  for (ProcedureQueue& queue : queues_) queue.Advance(context, {reads, writes, last_id_});
  queues_.remove_if([](const ProcedureQueue& queue) { return queue.is_empty(); });
  may_start_ &= !queues_.empty();
}

MonoTime Procedures::NextWakeup() const {
  MonoTime at = is_running_ || queues_.empty() ? kNever : retry_at_;
  for (const ProcedureQueue& queue : queues_) at = std::min(at, queue.NextTimeout());
  return at;
}

}  // namespace quorate::service
