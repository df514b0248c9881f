#include "engine/repair/repair_server.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "engine/late/late_logs.h"
#include "engine/late/place_query.h"

namespace quorate {
namespace {

const LateLog* FindEndedLog(const Logs& logs, const LogId& log) {
  return logs.context().late.Find({log.group, log.era, log.origin});
}

bool HoldsEntry(const Logs& logs, const LogId& log, const LogPosition& wanted) {
  if (IsPlaceQuery(wanted)) {
    const LateLog* const late = FindEndedLog(logs, log);
    const OriginSeq seq(wanted.number);
    return late != nullptr && late->log.dropped().seq < seq && seq <= late->decided.seq;
  }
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
    constexpr std::uint64_t kWholeEra = std::numeric_limits<std::uint64_t>::max() - 1;
    bounds = {kWholeEra, kWholeEra, raft.state_fault() == StateFault::kNone ? kWholeEra : 0};
  }
  // A recovering node may have held the entry, and acknowledged it.
  if (log.is_raft() && raft.is_recovering()) reply.verdict = RepairVerdict::kDamaged;
  if (!bounds || (wanted.number > bounds->start && !HoldsEntry(logs, log, wanted))) return reply;
  reply.in_state = bounds->in_state;
  reply.verdict =
      wanted.number <= bounds->in_state ? RepairVerdict::kInState : RepairVerdict::kDamaged;
  return reply;
}

PortRequest ReadWanted(const Logs& logs, const LogId& log, const LogPosition& wanted) {
  if (!IsPlaceQuery(wanted)) return logs.Read(log, wanted.number);
  StepContext& step = logs.step();
  const PortRequest id = step.last_port_request = Next(step.last_port_request);
  const OriginSeq seq(wanted.number);
  step.out.Emit(
      ReadOrigin{id, log.group, log.era, log.origin, seq, seq, step.options.max_append_bytes});
  return id;
}

// A node that does not know the cut yet stays silent, and is asked again.
void ReplyWithPlace(const Logs& logs, NodeId to, const LogId& log, const LogPosition& wanted,
                    const LogBatch& read) {
  Raft& raft = logs.raft(log);
  if (log.era >= raft.mode().era || raft.replays()) return;
  RepairReply reply = ReplyWithoutEntry(logs, log, wanted);
  reply.batch.before = PlaceAfter(read);
  const LateLog* const late = FindEndedLog(logs, log);
  if (late != nullptr && late->log.dropped().seq.value() == wanted.number)
    reply.batch.before = late->log.dropped();
  raft.Send(logs.step(), to, std::move(reply));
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
      reading_ = ReadWanted(logs, next.log, next.wanted);
    } else {
      Reply(logs, next, {});
      queue_.pop_front();
    }
  }
  INVARIANT(queue_.empty() == (reading_ == PortRequest()));
}

void RepairServer::Reply(const Logs& logs, const Queued& request, LogBatch batch) {
  if (!logs.BoundsOf({request.log.group})) return;  // the namespace was dropped
  if (IsPlaceQuery(request.wanted))
    return ReplyWithPlace(logs, request.from, request.log, request.wanted, batch);
  Raft& raft = logs.raft(request.log);
  const std::optional<LogBounds> bounds = logs.BoundsOf(request.log);
  const std::uint64_t last = request.wanted.number + batch.size() - 1;
  // An origin's log may have adopted a shorter branch during the read.
  if (batch.size() == 0 || !bounds || (!request.log.is_raft() && last > bounds->last))
    return raft.Send(logs.step(), request.from,
                     ReplyWithoutEntry(logs, request.log, request.wanted));
  const PersistSeq after = logs.WriteOf(request.log, last);
  raft.Send(logs.step(), request.from,
            RepairReply{request.wanted, RepairVerdict::kEntries, raft.term(), 0, std::move(batch)},
            after);
}

}  // namespace quorate
