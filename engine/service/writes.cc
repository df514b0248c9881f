#include "engine/service/writes.h"

#include <algorithm>
#include <utility>

#include <map>
#include "engine/full_disk.h"
#include "engine/kv/txn_evaluator.h"
#include "engine/kv/v1/command.h"
#include "engine/service/consistency.h"
#include "engine/service/fallback_gate.h"
#include "engine/service/write_budget.h"

namespace quorate::service {
namespace {

constexpr std::size_t kTypicalWrites = 16;
constexpr std::size_t kLengthBytes = 4;  // in front of each transaction of a batch

// Whether it can share a batch without causing the refusal of the others.
bool IsBatchable(const Context& context, const WriteOptions& options, WritePath path,
                 const PendingWrite& write) {
  if (write.is_alone) return false;
  if (path == WritePath::kLog) return !write.summary.has_range;
  return write.summary.is_mergeable &&
         (write.summary.hash_writes == 0 ||
          context.replica().catalogue().HasLwwHashes(options.scope.group));
}

bool BecomesOriginEntry(const WriteOptions& options, WritePath path) {
  return path == WritePath::kEventual || options.uses_fallback;
}

auto FindOpenBatch(auto& batches, const WriteOptions& options) {
  return std::ranges::find_if(batches, [&](const auto& batch) { return batch.options == options; });
}

}  // namespace

WritePath PathOf(const Context& context, const WriteOptions& options) {
  if (options.uses_fallback) return WritePath::kLog;  // it is batched alike
  const Replica& replica = context.replica();
  const Scope& scope = options.scope;
  const Raft* const raft = replica.group(scope.group);
  const Mode mode =
      scope.required_mode.value_or(raft == nullptr ? Mode::kStrong : raft->mode().mode);
  const bool is_eventual =
      mode == Mode::kEventual || NeedsEventualMode(replica, scope.group, options.copies);
  return is_eventual ? WritePath::kEventual : WritePath::kLog;
}

void Writes::WriteBatch::Append(PendingWrite&& write) {
  txns += write.txns;
  bytes += write.bytes + kLengthBytes * write.txns;
  operations += write.summary.operations;
  values_returned += ValuesReturnedBy(write.summary);
  expected_bytes += write.expected_bytes;
  writes.push_back(std::move(write));
}

std::size_t Writes::WriteBatch::NewRefreshesOf(const PendingWrite& write,
                                               const Footprint& footprint) const {
  if (write.summary.refreshes == 0 || footprint.covers_all_keys) return write.summary.refreshes;
  const auto is_new = [this](std::uint32_t key) { return !std::ranges::contains(open_keys, key); };
  return std::min(write.summary.refreshes,
                  static_cast<std::size_t>(std::ranges::count_if(footprint.keys, is_new)));
}

void Writes::WriteBatch::CountRefreshes(const PendingWrite& write, const Footprint& footprint) {
  refreshes += NewRefreshesOf(write, footprint);
  const auto changes_fields = [](const TxnOp& op) {
    return std::holds_alternative<ChangeFieldsOp>(op);
  };
  if (!std::ranges::all_of(write.txn->then, changes_fields)) return;
  for (const std::uint32_t key : footprint.keys) {
    if (!std::ranges::contains(open_keys, key)) open_keys.push_back(key);
  }
}

void Writes::WriteBatch::DissolveRuns() {
  if (txns == writes.size()) return;
  SOMETIMES(true, "service.run_dissolved");
  for (PendingWrite& write : std::exchange(writes, {})) {
    if (write.txns == 1) {
      writes.push_back(std::move(write));
      continue;
    }
    const OwnedTxn run = std::move(write.txn);
    write.txn = {};
    write.txns = 1;
    for (const TxnOp& op : run->then) {
      PendingWrite& one = writes.emplace_back(write);
      one.txn = {op};
      one.summary = Summarize(*one.txn);
      one.bytes = EncodedSize(*one.txn);
      write.starts_version = false;
    }
  }
}

bool Writes::JoinsOpenBatch(const Context& context, const WriteOptions& options,
                            const PendingWrite& write, const Footprint& footprint) const {
  const auto open = FindOpenBatch(open_, options);
  if (open == open_.end()) return false;
  const bool starts_version = open->shown != nullptr && open->shown->NeedsNewVersion(footprint);
  const WritePath path = PathOf(context, options);
  if (!IsBatchable(context, options, path, write) ||
      !IsBatchable(context, options, path, open->writes.front()) ||
      (starts_version && path != WritePath::kLog))
    return false;
  const KvLimits& kv = context.options.kv;
  const SizeLimits sizes = kv.txn_sizes();
  const std::size_t max_bytes = std::min(context.limits.max_batch_bytes, sizes.max_batch_bytes);
  const std::size_t max_values = kTxnReplyFactor * sizes.max_batch_bytes / kv.max_value_bytes;
  // An origin entry repeats each value that it refreshes.
  const std::size_t refreshes = BecomesOriginEntry(options, path)
                                    ? open->refreshes + open->NewRefreshesOf(write, footprint)
                                    : 0;
  return refreshes <= sizes.max_batch_bytes / kv.max_value_bytes &&
         open->txns + write.txns <= context.limits.max_batch_txns &&
         open->bytes + write.bytes + kLengthBytes * (write.txns - 1) <= max_bytes &&
         open->operations + write.summary.operations <=
             std::min(sizes.max_batch_operations, context.options.max_batched_operations) &&
         open->values_returned + ValuesReturnedBy(write.summary) <= max_values;
}

void Writes::Add(const Context& context, const WriteOptions& options, PendingWrite&& write,
                 const Footprint& footprint) {
  const bool joins = JoinsOpenBatch(context, options, write, footprint);
  auto open = FindOpenBatch(open_, options);
  if (open == open_.end()) {
    open = open_.insert(open, {.options = options, .since = context.now.mono});
    open->writes.reserve(kTypicalWrites);
  } else if (!joins) {
    Send(context, std::exchange(*open, {.options = options, .since = context.now.mono}));
  }
  SOMETIMES(joins && open->writes.back().ticket.connection != write.ticket.connection,
            "service.batch_of_connections");
  write.starts_version = open->shown != nullptr && open->shown->NeedsNewVersion(footprint);
  SOMETIMES(write.starts_version, "service.new_version_in_batch");
  if (write.starts_version) open->shown.reset();
  if (write.summary.refreshes > 0 && BecomesOriginEntry(options, PathOf(context, options)))
    open->CountRefreshes(write, footprint);
  open->Append(std::move(write));
}

void Writes::ShowVersions(const WriteOptions& options, const Footprint& footprint) {
  std::unique_ptr<ShownVersions>& shown = FindOpenBatch(open_, options)->shown;
  if (shown == nullptr) shown = std::make_unique<ShownVersions>();
  shown->Add(footprint);
}

void Writes::Flush(const Context& context) {
  for (WriteBatch& batch : open_) Send(context, std::move(batch));
  open_.clear();
}

void Writes::Send(const Context& context, WriteBatch batch) {
  const Ticket ticket = batch.writes.front().ticket;
  const WriteBudget::Claim claim{Part::kWrites, ticket, batch.bytes, batch.expected_bytes,
                                 batch.since};
  switch (context.budget.Request(context, claim)) {
    case WriteBudget::Verdict::kGranted:
      return SendNow(context, std::move(batch));
    case WriteBudget::Verdict::kQueued:
      sent_.emplace(ticket, std::move(batch));
      return;
    case WriteBudget::Verdict::kRefused:
      return FinishAll(context, std::move(batch), NotApplied(Refusal::kBusy));
  }
}

void Writes::OnBudget(const Context& context, Ticket batch, bool is_granted) {
  if (is_granted) return SendNow(context, Take(batch));
  FinishAll(context, Take(batch), NotApplied(Refusal::kBusy));
}

// A switch without this node may have made a connection's earlier writes late since the batch was formed.
Payload Writes::TokenFor(const Context& context, const WriteBatch& batch) {
  const GroupId group = batch.options.scope.group;
  const Payload& brought = batch.writes.front().at_least;
  if (batch.options.uses_fallback || !MayAwaitLateWrites(context.replica(), group)) return brought;
  // A node drains its eras in order, so the last such era stands for all.
  Payload late;
  const auto note = [&](const Payload& token) {
    if (NamesLateWrites(context.replica(), group, token)) late = MergeTokens(late, token);
  };
  note(brought);
  for (const PendingWrite& write : batch.writes) {
    std::ranges::for_each(write.replaced, note);
    note(write.seen);
  }
  return late.empty() ? brought : late;
}

void Writes::SendNow(const Context& context, WriteBatch batch) {
  const auto& [scope, copies, uses_fallback] = batch.options;
  const bool has_versions = std::ranges::any_of(batch.writes, &PendingWrite::starts_version);
  // The mode has switched since the batch was formed, and an eventual entry has one version.
  if (has_versions && PathOf(context, batch.options) == WritePath::kEventual)
    return Split(context, std::move(batch));
  TxnBatchWriter command(context.clock, batch.bytes + batch.txns);
  for (const PendingWrite& write : batch.writes) {
    if (write.starts_version) command.Add(BatchOp{.starts_version = true});
    command.Add(*write.txn, write.bytes, write.txns);
  }
  ClientRequest request =
      RequestIn(scope, uses_fallback ? RequestKind::kFallbackWrite : RequestKind::kWrite, {});
  request.payload = std::move(command).FinishPayload();
  request.copies = copies;
  request.token = TokenFor(context, batch);
  if (has_versions) request.require_mode = Mode::kStrong;
  if (const std::optional<WriteId>& id = batch.writes.front().request_id) {
    request.session = id->session;
    request.seq = id->seq;
  }
  batch.started_ms = context.clock.now_ms;
  batch.assumed_mode = request.require_mode;
  if (NeedsEventualMode(context.replica(), scope.group, copies)) {
    request.require_mode = Mode::kEventual;
    batch.assumed_mode.reset();
  }
  const Ticket ticket = batch.writes.front().ticket;
  context.engine.Send(Part::kWrites, ticket, std::move(request), context.now.mono);
  sent_.emplace(ticket, std::move(batch));
}

Writes::WriteBatch Writes::Take(Ticket batch) { return std::move(sent_.extract(batch).mapped()); }

void Writes::OnWakeup(const Context& context, Ticket batch) { Send(context, Take(batch)); }

void Writes::OnOutcome(const Context& context, Ticket batch, const Outcome& outcome) {
  if (outcome.kind != OutcomeKind::kDone) return OnRefused(context, Take(batch), outcome);
  OnDone(context, Take(batch), outcome);
}

void Writes::OnRefused(const Context& context, WriteBatch batch, const Outcome& outcome) {
  Result result = ResultOf(batch.options.scope, outcome);
  // A write has used up its request ID when the log refuses it.
  if (outcome.kind == OutcomeKind::kUnknown || batch.writes.front().request_id)
    return FinishAll(context, std::move(batch), result);
  Refusal& refusal = result.outcome.refusal;
  if (refusal == Refusal::kWrongMode && batch.assumed_mode && outcome.standing &&
      outcome.standing->mode != *batch.assumed_mode)
    refusal = Refusal::kWrongEpoch;
  if (const std::optional<MonoTime> at =
          batch.retries.Next(context, batch.options.scope, result.outcome))
    return Sleep(context, std::move(batch), *at);
  const auto deletes = [](const PendingWrite& write) { return OnlyDeletes(*write.txn); };
  const bool may_concern_some = refusal == Refusal::kWrongMode || refusal == Refusal::kOverQuota ||
                                refusal == Refusal::kTooBig || refusal == Refusal::kClockSkewed ||
                                (refusal == Refusal::kNoSpace &&
                                 std::any_of(batch.writes.begin(), batch.writes.end(), deletes));
  if (may_concern_some && batch.txns > 1) return Split(context, std::move(batch));
  FinishAll(context, std::move(batch), result);
}

void Writes::OnDone(const Context& context, WriteBatch batch, const Outcome& outcome) {
  context.budget.Release(context, batch.writes.front().ticket);
  const std::string_view reply = outcome.result.bytes();
  ReplyHead head;
  const bool is_reply = DecodeReplyHead(reply, head);
  REQUIRE(is_reply);
  ResultReader logged(ResultsOf(reply));
  const bool has_id = batch.writes.front().request_id.has_value();
  const bool has_results = !has_id && !logged.at_end();
  if (!has_results) batch.DissolveRuns();
  for (const PendingWrite& write : batch.writes) {
    if (TxnResult of_version; has_results && write.starts_version) logged.Next(1, of_version);
    for (std::size_t left = write.txns, answered = 1; left > 0; left -= answered) {
      Result result = ResultOf(batch.options.scope, outcome);
      result.started_ms = batch.started_ms;
      if (has_results) {
        answered = logged.Next(left, result.body.emplace<TxnResult>());
      } else if (std::optional<TxnResult> own = has_id || head.status == ReplyStatus::kOk
                                                    ? v1::ResultOfStoredReply(*write.txn, reply)
                                                    : std::nullopt) {
        result.body.emplace<TxnResult>(*std::move(own));
      } else {
        SOMETIMES(true, "service.result_lost");
        result.outcome.kind = OutcomeKind::kUnknown;
        result.failure = Failure::kResultLost;
      }
      context.Finish(write.ticket, std::move(result), answered);
    }
  }
  SendNextQueued(context, batch.options, std::move(batch.queued));
}

void Writes::Split(const Context& context, WriteBatch batch) {
  SOMETIMES(true, "service.batch_split");
  context.budget.Release(context, batch.writes.front().ticket);
  batch.DissolveRuns();
  std::map<ConnectionId, std::vector<PendingWrite>> by_connection;
  for (auto write = batch.writes.rbegin(); write != batch.writes.rend(); ++write)
    by_connection[write->ticket.connection].push_back(std::move(*write));
  for (auto& [connection, queued] : by_connection)
    SendNextQueued(context, batch.options, std::move(queued));
}

void Writes::FinishAll(const Context& context, WriteBatch batch, const Result& result) {
  context.budget.Release(context, batch.writes.front().ticket);
  for (const PendingWrite& write : batch.writes) context.Finish(write.ticket, result, write.txns);
  SendNextQueued(context, batch.options, std::move(batch.queued));
}

void Writes::SendNextQueued(const Context& context, const WriteOptions& options,
                            std::vector<PendingWrite> queued) {
  if (queued.empty()) return;
  WriteBatch next{.options = options, .since = context.now.mono};
  queued.back().starts_version = false;
  next.Append(std::move(queued.back()));
  queued.pop_back();
  next.queued = std::move(queued);
  Send(context, std::move(next));
}

void Writes::Sleep(const Context& context, WriteBatch batch, MonoTime until) {
  const Ticket ticket = batch.writes.front().ticket;
  context.budget.Release(context, ticket);
  context.engine.Sleep(Part::kWrites, ticket, until);
  sent_.emplace(ticket, std::move(batch));
}

}  // namespace quorate::service
