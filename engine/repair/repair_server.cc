#include "engine/repair/repair_server.h"

#include <algorithm>
#include <limits>
#include <utility>

namespace quorate {
namespace {

constexpr std::uint64_t kWholeLog = std::numeric_limits<std::uint64_t>::max() - 1;

bool HoldsEntry(const Logs& logs, const LogId& log, const LogPosition& wanted) {
  const std::optional<LogBounds> bounds = logs.BoundsOf(log);
  return bounds && bounds->Contains(wanted.number) && logs.PositionOf(log, wanted.number) == wanted;
}

// Why this node cannot send the entry.
RepairReply ReplyWithoutEntry(const Logs& logs, const LogId& log, const LogPosition& wanted) {
  const Raft& raft = logs.raft(log);
  RepairReply reply{wanted, RepairVerdict::kAbsent, raft.term()};
  std::optional<LogBounds> bounds = logs.BoundsOf(log);
  if (bounds) reply.batch.before = logs.StartOf(log);
  if (!bounds && log.era < raft.mode().era) {
    bounds = {kWholeLog, kWholeLog, raft.state_fault() == StateFault::kNone ? kWholeLog : 0};
  }
  const EraSlot* const slot = bounds ? nullptr : logs.eras().Find({log.group, log.era});
  if (slot != nullptr) {  // the log may have been sealed and deleted
    reply.batch.before = slot->era.logs().have().SealedEndOf(log.origin);
    const std::uint64_t end = std::min(reply.batch.before.seq.value(), kWholeLog);
    bounds = {end, end, raft.state_fault() == StateFault::kNone ? end : 0};
  }
  // A node with an old disk may have held the entry, and acknowledged it.
  if (log.is_raft() && raft.recovery().is_recovering()) reply.verdict = RepairVerdict::kDamaged;
  if (!bounds || (wanted.number > bounds->start && !HoldsEntry(logs, log, wanted))) return reply;
  reply.in_state = bounds->in_state;
  reply.verdict =
      wanted.number <= bounds->in_state ? RepairVerdict::kInState : RepairVerdict::kDamaged;
  // With kDamaged, this tells that a rebuild of the state may still bring the entry's effect back.
  if (raft.state_fault() == StateFault::kLost)
    reply.in_state = std::max(reply.in_state, wanted.number);
  return reply;
}

}  // namespace

void RepairServer::OnRequest(const Logs& logs, NodeId from, GroupId group,
                             const RepairRequest& request) {
  const Queued queued{from, {group, request.wanted.era, request.wanted.origin}, request.wanted};
  if (!HoldsEntry(logs, queued.log, queued.wanted)) return Reply(logs, queued, {});
  const auto is_same_log = [&](const Queued& other) {
    return other.from == from && other.log == queued.log;
  };
  if (std::none_of(queue_.begin(), queue_.end(), is_same_log)) queue_.push_back(queued);
}

bool RepairServer::OnRead(const Logs& logs, const BatchRead& read) {
  if (read.id != reading_) return false;
  reading_ = PortRequest();
  INVARIANT(!queue_.empty());
  const auto repeats_first = [this](const Queued& other) {
    return other.from == queue_.front().from && other.log == queue_.front().log;
  };
  INVARIANT(std::none_of(queue_.begin() + 1, queue_.end(), repeats_first));
  Reply(logs, queue_.front(), read.batch.value_or(LogBatch()));
  queue_.pop_front();
  return true;
}

void RepairServer::Finish(const Logs& logs) {
  while (reading_ == PortRequest() && !queue_.empty()) {
    const Queued& next = queue_.front();
    if (HoldsEntry(logs, next.log, next.wanted)) {
      reading_ = logs.Read(next.log, next.wanted.number);
    } else {
      Reply(logs, next, {});
      queue_.pop_front();
    }
  }
  INVARIANT(queue_.empty() == (reading_ == PortRequest()));
}

void RepairServer::Reply(const Logs& logs, const Queued& request, LogBatch batch) {
  if (!logs.BoundsOf({request.log.group})) return;  // the namespace was dropped
  Raft& raft = logs.raft(request.log);
  const std::optional<LogBounds> bounds = logs.BoundsOf(request.log);
  const std::uint64_t last = request.wanted.number + batch.size() - 1;
  // An origin's log may have been deleted and continued during the read.
  if (batch.size() == 0 || !bounds || (!request.log.is_raft() && last > bounds->last)) {
    const RepairReply reply = ReplyWithoutEntry(logs, request.log, request.wanted);
    // A waiting node cannot tell yet whether it has ever held the entry. The request is repeated.
    if (request.log.is_raft() && raft.recovery().is_waiting() &&
        reply.verdict == RepairVerdict::kAbsent)
      return;
    return raft.Send(logs.step(), request.from, reply);
  }
  const PersistSeq after = logs.WriteOf(request.log, last);
  raft.Send(logs.step(), request.from,
            RepairReply{request.wanted, RepairVerdict::kEntries, raft.term(), 0, std::move(batch)},
            after);
}

}  // namespace quorate
