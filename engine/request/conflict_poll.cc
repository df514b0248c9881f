#include "engine/request/conflict_poll.h"

#include <algorithm>
#include <utility>

#include "engine/kv/own_query.h"

namespace quorate {
namespace {

MonoTime PollDeadline(const StepContext& step) {
  return step.now.mono +
         std::min(step.options.request_timeout, step.options.election_timeout_max * 2);
}

void RefusePoll(StepContext& step, RequestId request, Refusal refusal) {
  step.out.Emit(
      Reply{request,
            step.boot_write,
            {.kind = OutcomeKind::kNotApplied, .refusal = refusal, .serial = {}, .result = {}}});
}

}  // namespace

void ConflictPoll::OnClientRequest(ReplicaContext& context, const ClientRequest& request) {
  StepContext& step = context.step;
  std::optional<ConflictQuery> query = DecodeConflictQuery(request.payload.bytes());
  Raft* const raft = context.groups.Find(request.group);
  if (!query || request.group == kSystemGroup)
    return RefusePoll(step, request.id, Refusal::kMalformed);
  if (context.is_removed) return RefusePoll(step, request.id, Refusal::kRemoved);
  if (raft == nullptr) return RefusePoll(step, request.id, Refusal::kNoReplica);
  if (polls_.size() >= step.options.max_conflict_polls)
    return RefusePoll(step, request.id, Refusal::kBusy);
  Poll poll{*std::move(query), PollDeadline(step), {context.self()}};
  const ConflictsRequest message{request.id, request.payload};
  for (const NodeId member : raft->configuration().Members()) {
    poll.report.missing.push_back(member);
    if (step.peers.SessionOf(member) == LinkSession()) continue;
    Insert(poll.awaited, member);
    raft->Send(step, member, message);
  }
  polls_.emplace(request.id, std::move(poll));
  OnRequest(context, context.self(), request.group, message);
}

void ConflictPoll::OnRequest(ReplicaContext& context, NodeId from, GroupId group,
                             const ConflictsRequest& request) {
  StepContext& step = context.step;
  // A query of a state that is discarded meanwhile gets no answer.
  std::erase_if(reads_, [&](const auto& read) { return read.second.deadline <= step.now.mono; });
  const std::optional<ConflictQuery> query = DecodeConflictQuery(request.query.bytes());
  if (!query || group == kSystemGroup || reads_.size() >= step.options.max_conflict_polls ||
      context.groups.at(group).refuses_clients())
    return SendReply(context, from, group, {request.id, {}});
  const PortRequest id = step.last_port_request = Next(step.last_port_request);
  reads_.emplace(id, Read{from, step.peers.SessionOf(from), request.id, PollDeadline(step)});
  step.out.Emit(RunQuery{.id = id,
                         .group = group,
                         .after_applied = {},
                         .items = {{kOwnQuery, ConflictsQuery(*query)}}});
}

bool ConflictPoll::OnAnswered(ReplicaContext& context, const Answered& answered) {
  const auto taken = reads_.extract(answered.id);
  if (taken.empty()) return false;
  const Read& read = taken.mapped();
  // A peer that has restarted may have reused the request's ID.
  if (context.step.peers.SessionOf(read.from) == read.session)
    SendReply(context, read.from, answered.group, {read.request, answered.answers.front().reply});
  return true;
}

void ConflictPoll::SendReply(ReplicaContext& context, NodeId to, GroupId group,
                             const ConflictsReply& reply) {
  if (to == context.self()) return OnReply(context, to, reply);
  if (Raft* const raft = context.groups.Find(group)) raft->Send(context.step, to, reply);
}

void ConflictPoll::OnReply(ReplicaContext& context, NodeId from, const ConflictsReply& reply) {
  const auto found = polls_.find(reply.id);
  if (found == polls_.end() || !Contains(found->second.awaited, from))
    return context.step.out.Drop(DropReason::kStaleReply);
  Poll& poll = found->second;
  Remove(poll.awaited, from);
  std::optional<ConflictReport> page = DecodeConflictReport(reply.report.bytes());
  if (page && page->members.size() == 1) {
    page->members.front().node = from;
    poll.report.Add(*std::move(page), poll.query, context.step.options.kv);
    std::erase(poll.report.missing, from);
  }
  if (poll.awaited.empty()) Finish(context, reply.id);
}

void ConflictPoll::Finish(ReplicaContext& context, RequestId request) {
  ConflictReport report = std::move(polls_.extract(request).mapped().report);
  const auto& origins = context.catalogue.origins();
  for (Conflict& record : report.records) {
    for (ConflictWrite* const write : {&record.loser, &record.winner}) {
      if (write->is_strong) continue;
      const auto origin = origins.find(OriginId(write->version.origin));
      write->node = origin == origins.end() ? NodeId() : origin->second.node;
    }
  }
  context.step.out.Emit(
      Reply{request,
            context.step.boot_write,
            {.kind = OutcomeKind::kDone, .serial = {}, .result = Payload(Encode(report))}});
}

// Request IDs ascend, and so do the deadlines.
MonoTime ConflictPoll::NextWakeup() const {
  return polls_.empty() ? kNever : polls_.begin()->second.deadline;
}

void ConflictPoll::OnTimer(ReplicaContext& context) {
  while (NextWakeup() <= context.step.now.mono) Finish(context, polls_.begin()->first);
}

void ConflictPoll::OnStop(ReplicaContext& context) {
  for (const auto& poll : polls_) RefusePoll(context.step, poll.first, Refusal::kStopped);
  polls_.clear();
}

}  // namespace quorate
