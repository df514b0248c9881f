#include "engine/service/writes.h"

#include <algorithm>
#include <utility>

#include "engine/full_disk.h"
#include "engine/kv/command_view.h"
#include "engine/kv/txn_evaluator.h"
#include "engine/service/write_budget.h"

namespace quorate::service {
namespace {

enum class WritePath : std::uint8_t { kLog, kEventual, kLegacy };

constexpr std::size_t kTypicalWrites = 16;

WritePath PathOf(const Context& context, const Scope& scope) {
  const Replica& replica = context.replica();
  const Raft* const raft = replica.group(scope.group);
  const Mode mode =
      scope.required_mode.value_or(raft == nullptr ? Mode::kStrong : raft->mode().mode);
  if (mode == Mode::kEventual) return WritePath::kEventual;
  return replica.cluster_version() >= kClusterVersion3 ? WritePath::kLog : WritePath::kLegacy;
}

// Whether it can share a batch without causing the refusal of the others.
bool IsBatchable(WritePath path, const PendingWrite& write) {
  if (path == WritePath::kLog) return !write.has_range;
  return path == WritePath::kEventual ? write.is_mergeable : write.is_only_puts;
}

// A new cluster starts at version 1, and a restarted node learns the version by replaying its log.
bool IsVersionAboutToRise(const Replica& replica) {
  const Raft& system = *replica.group(kSystemGroup);
  const NodeSet members = system.configuration().Members();
  return system.replays() || std::all_of(members.begin(), members.end(), [&](NodeId member) {
           return replica.VersionSupportedBy(member) >= kClusterVersion3;
         });
}

TxnResult AllOk(std::size_t operations, Revision revision) {
  TxnResult result{.revision = revision};
  result.results.resize(operations);
  return result;
}

}  // namespace

void Writes::WriteBatch::Append(PendingWrite&& write) {
  constexpr std::size_t kLengthBytes = 4;
  bytes += write.txn.size() + kLengthBytes;
  operations += write.operations;
  values_returned += write.values_returned;
  expected_bytes += write.expected_bytes;
  refreshes += write.refreshes;
  writes.push_back(std::move(write));
}

bool Writes::JoinsOpenBatch(const Context& context, const Scope& scope,
                            const PendingWrite& write) const {
  const auto open = std::find_if(open_.begin(), open_.end(),
                                 [&](const WriteBatch& batch) { return batch.scope == scope; });
  const WritePath path = PathOf(context, scope);
  if (open == open_.end() || !IsBatchable(path, write) || !IsBatchable(path, open->writes.front()))
    return false;
  const KvLimits& kv = context.options.kv;
  const SizeLimits sizes = path == WritePath::kLegacy ? kv.sizes() : kv.txn_sizes();
  const std::size_t max_bytes = std::min(context.limits.max_batch_bytes, sizes.max_batch_bytes);
  const std::size_t max_values = kTxnReplyFactor * sizes.max_batch_bytes / kv.max_value_bytes;
  // The entry of an eventual era repeats each value that it refreshes.
  const std::size_t refreshes =
      path == WritePath::kEventual ? open->refreshes + write.refreshes : 0;
  return refreshes <= sizes.max_batch_bytes / kv.max_value_bytes &&
         open->writes.size() < context.limits.max_batch_txns &&
         open->bytes + write.txn.size() <= max_bytes &&
         open->operations + write.operations <= sizes.max_batch_operations &&
         open->values_returned + write.values_returned <= max_values;
}

void Writes::Add(const Context& context, const Scope& scope, PendingWrite&& write) {
  const bool joins = JoinsOpenBatch(context, scope, write);
  auto open = std::find_if(open_.begin(), open_.end(),
                           [&](const WriteBatch& batch) { return batch.scope == scope; });
  if (open == open_.end()) {
    open = open_.insert(open, {.scope = scope, .since = context.now.mono});
    open->writes.reserve(kTypicalWrites);
  } else if (!joins) {
    Send(context, std::exchange(*open, {.scope = scope, .since = context.now.mono}));
  }
  SOMETIMES(joins && open->writes.back().ticket.connection != write.ticket.connection,
            "service.batch_of_connections");
  open->Append(std::move(write));
}

void Writes::Flush(const Context& context) {
  for (WriteBatch& batch : open_) Send(context, std::move(batch));
  open_.clear();
}

void Writes::Send(const Context& context, WriteBatch batch) {
  const Ticket ticket = batch.writes.front().ticket;
  const std::size_t bytes = batch.bytes + batch.expected_bytes;
  switch (context.budget.Request(context, {Part::kWrites, ticket, bytes, batch.since})) {
    case WriteBudget::Verdict::kGranted:
      return SendNow(context, std::move(batch));
    case WriteBudget::Verdict::kQueued:
      sent_.emplace(ticket, std::move(batch));
      return;
    case WriteBudget::Verdict::kRefused:
      // The queue counts expected replies, which occupy no memory yet. On a new connection each value is expected to have
      // the maximum size, so a burst of small writes can fill it.
      if (batch.expected_bytes > batch.bytes &&
          context.now.mono - batch.since < context.options.request_timeout)
        return Sleep(context, std::move(batch), context.now.mono + context.options.heartbeat / 4);
      return FinishAll(context, std::move(batch), NotApplied(Refusal::kBusy));
  }
}

void Writes::OnBudget(const Context& context, Ticket batch, bool is_granted) {
  if (is_granted) return SendNow(context, Take(batch));
  FinishAll(context, Take(batch), NotApplied(Refusal::kBusy));
}

void Writes::SendNow(const Context& context, WriteBatch batch) {
  const WritePath path = PathOf(context, batch.scope);
  if (path == WritePath::kLegacy) return SendLegacy(context, std::move(batch));
  const TxnClock& clock = context.clock;
  std::string command = EncodeTransactions(clock, batch.writes.front().txn);
  command.reserve(command.size() + batch.bytes - batch.writes.front().txn.size());
  for (std::size_t i = 1; i < batch.writes.size(); ++i) AppendTxn(batch.writes[i].txn, command);
  ClientRequest request = RequestIn(batch.scope, RequestKind::kWrite, std::move(command));
  // Only eventual namespaces take transactions at every cluster version: they replicate the resulting writes.
  if (context.replica().cluster_version() < kClusterVersion3)
    request.require_mode = Mode::kEventual;
  batch.started_ms = clock.now_ms;
  Continue(context, std::move(batch), std::move(request));
}

void Writes::SendLegacy(const Context& context, WriteBatch batch) {
  std::string joined;
  for (const PendingWrite& write : batch.writes) {
    if (batch.writes.size() > 1 && !write.is_only_puts) return Split(context, std::move(batch));
    joined += write.txn;
  }
  auto legacy = std::make_unique<LegacyWrite>(batch.scope.group, std::move(joined));
  const bool may_wait = context.now.mono - batch.since < context.options.election_timeout_max * 2;
  if (may_wait && IsVersionAboutToRise(context.replica()) && !legacy->IsDirect(context))
    return Sleep(context, std::move(batch), context.now.mono + context.options.heartbeat / 4);
  SOMETIMES(true, "service.legacy_write");
  LegacyWrite::Step step = legacy->Start(context);
  batch.legacy = std::move(legacy);
  Continue(context, std::move(batch), std::move(step));
}

void Writes::Continue(const Context& context, WriteBatch batch, LegacyWrite::Step step) {
  if (auto* const request = std::get_if<ClientRequest>(&step)) {
    const Ticket ticket = batch.writes.front().ticket;
    batch.assumed_mode = request->require_mode;
    context.engine.Send(Part::kWrites, ticket, std::move(*request), context.now.mono);
    sent_.emplace(ticket, std::move(batch));
    return;
  }
  auto& result = std::get<Result>(step);
  const auto* const txn = std::get_if<TxnResult>(&result.body);
  if (batch.writes.size() == 1 || txn == nullptr)
    return FinishAll(context, std::move(batch), result);
  if (txn->status != ReplyStatus::kOk) return Split(context, std::move(batch));
  context.budget.Release(context, batch.writes.front().ticket);
  const Revision revision = txn->revision;
  for (const PendingWrite& write : batch.writes) {
    result.body = AllOk(write.operations, revision);
    context.Finish(write.ticket, result);
  }
}

Writes::WriteBatch Writes::Take(Ticket batch) { return std::move(sent_.extract(batch).mapped()); }

void Writes::OnWakeup(const Context& context, Ticket batch) { Send(context, Take(batch)); }

void Writes::OnOutcome(const Context& context, Ticket batch, const Outcome& outcome) {
  WriteBatch answered = Take(batch);
  if (outcome.kind != OutcomeKind::kDone) {
    OnRefused(context, std::move(answered), outcome);
  } else if (answered.legacy == nullptr) {
    OnDone(context, std::move(answered), outcome);
  } else {
    LegacyWrite::Step step = answered.legacy->OnReply(context, outcome);
    Continue(context, std::move(answered), std::move(step));
  }
}

void Writes::OnRefused(const Context& context, WriteBatch batch, const Outcome& outcome) {
  Result result = ResultOf(batch.scope, outcome);
  const bool is_partly_applied = batch.legacy != nullptr && batch.legacy->is_partly_applied();
  if (outcome.kind == OutcomeKind::kUnknown || is_partly_applied)
    return FinishAll(context, std::move(batch), result);
  Refusal& refusal = result.outcome.refusal;
  if (refusal == Refusal::kWrongMode && batch.assumed_mode && outcome.standing &&
      outcome.standing->mode != *batch.assumed_mode)
    refusal = Refusal::kWrongEpoch;
  if (const std::optional<MonoTime> at = batch.retries.Next(context, batch.scope, result.outcome))
    return Sleep(context, std::move(batch), *at);
  const auto deletes = [](const PendingWrite& write) { return TxnOnlyDeletes(write.txn); };
  const bool may_concern_some = refusal == Refusal::kWrongMode || refusal == Refusal::kOverQuota ||
                                refusal == Refusal::kTooBig || refusal == Refusal::kClockSkewed ||
                                (refusal == Refusal::kNoSpace &&
                                 std::any_of(batch.writes.begin(), batch.writes.end(), deletes));
  if (may_concern_some && batch.writes.size() > 1) return Split(context, std::move(batch));
  FinishAll(context, std::move(batch), result);
}

void Writes::OnDone(const Context& context, WriteBatch batch, const Outcome& outcome) {
  context.budget.Release(context, batch.writes.front().ticket);
  ReplyHead head;
  std::vector<TxnResult> results;
  results.reserve(batch.writes.size());
  const bool is_reply = DecodeReplyHead(outcome.result.bytes(), head) &&
                        DecodeTxnResults(ResultsOf(outcome.result.bytes()), results);
  REQUIRE(is_reply && (results.empty() || results.size() == batch.writes.size()));
  for (std::size_t i = 0; i < batch.writes.size(); ++i) {
    const PendingWrite& write = batch.writes[i];
    Result result = ResultOf(batch.scope, outcome);
    result.started_ms = batch.started_ms;
    if (!results.empty()) {
      result.body.emplace<TxnResult>(std::move(results[i]));
    } else if (head.status == ReplyStatus::kOk && write.is_only_puts) {
      result.body = AllOk(write.operations, head.revision);
    } else {
      SOMETIMES(true, "service.result_lost");
      result.outcome.kind = OutcomeKind::kUnknown;
      result.failure = Failure::kResultLost;
    }
    context.Finish(write.ticket, std::move(result));
  }
  SendNextQueued(context, batch.scope, std::move(batch.queued));
}

void Writes::Split(const Context& context, WriteBatch batch) {
  SOMETIMES(true, "service.batch_split");
  context.budget.Release(context, batch.writes.front().ticket);
  absl::btree_map<ConnectionId, std::vector<PendingWrite>> by_connection;
  for (auto write = batch.writes.rbegin(); write != batch.writes.rend(); ++write)
    by_connection[write->ticket.connection].push_back(std::move(*write));
  for (auto& [connection, queued] : by_connection)
    SendNextQueued(context, batch.scope, std::move(queued));
}

void Writes::FinishAll(const Context& context, WriteBatch batch, const Result& result) {
  context.budget.Release(context, batch.writes.front().ticket);
  if (batch.legacy != nullptr && batch.legacy->is_partly_applied()) {
    context.Finish(batch.writes.front().ticket,
                   {.outcome = {}, .failure = Failure::kPartlyApplied});
  } else {
    for (const PendingWrite& write : batch.writes) context.Finish(write.ticket, result);
  }
  SendNextQueued(context, batch.scope, std::move(batch.queued));
}

void Writes::SendNextQueued(const Context& context, const Scope& scope,
                            std::vector<PendingWrite> queued) {
  if (queued.empty()) return;
  WriteBatch next{.scope = scope, .since = context.now.mono};
  next.Append(std::move(queued.back()));
  queued.pop_back();
  next.queued = std::move(queued);
  Send(context, std::move(next));
}

void Writes::Sleep(const Context& context, WriteBatch batch, MonoTime until) {
  const Ticket ticket = batch.writes.front().ticket;
  batch.legacy.reset();
  context.budget.Release(context, ticket);
  context.engine.Sleep(Part::kWrites, ticket, until);
  sent_.emplace(ticket, std::move(batch));
}

}  // namespace quorate::service
