#include "engine/service/reads.h"

#include <algorithm>
#include <utility>

#include "engine/kv/needed_rows.h"
#include "engine/kv/txn_batch.h"
#include "engine/service/fallback_gate.h"

namespace quorate::service {

bool Reads::HasRoom(const Context& context, const ReadBatch& batch, const PendingRead& read) {
  const KvLimits& kv = context.options.kv;
  return read.is_batchable() && read.options == batch.options &&
         batch.txns + read.txns <= context.limits.max_batch_txns &&
         batch.expected_bytes < QueryBudget(kv.max_range_bytes) &&
         batch.query.size() + read.bytes <=
             std::min(context.limits.max_batch_bytes, kv.max_txn_bytes);
}

std::uint64_t Reads::StartLoad(const Context& context, const PendingReads& reads,
                               std::size_t max_count) {
  if (loader_ == nullptr) return RowLoader::kNoLoad;
  const PendingRead& first = reads.front();
  const StateMachine* const machine = context.host.machine(first.options.scope.group);
  if (machine == nullptr) return RowLoader::kNoLoad;
  if (keys_since_miss_ >= context.options.kv.min_examined_keys &&
      FitsIntoCache(machine->meta(), *loader_) &&
      std::ranges::none_of(reads, &PendingRead::reads_range))
    return RowLoader::kNoLoad;
  absl::InlinedVector<std::string_view, 64> keys;
  NeededRows ranges(context.options.kv);
  std::size_t count = 0;
  for (const PendingRead& read : reads) {
    if (read.options != first.options) break;
    const TxnSummary summary = Summarize(*read.txn);
    keys.insert(keys.end(), summary.keys.begin(), summary.keys.end());
    if (summary.has_range) ranges.AddRangesOf(*read.txn);
    count += read.txns;
    if (count >= max_count || count >= context.limits.max_batch_txns || !read.is_batchable()) break;
  }
  const std::uint64_t load = loader_->Load(machine->space(), keys, ReadNeed::kValue);
  keys_since_miss_ = load == RowLoader::kNoLoad ? keys_since_miss_ + keys.size() : 0;
  return std::max(load, ranges.Load(*loader_, machine->space()));
}

std::size_t Reads::Add(const Context& context, const PendingReads& reads, std::size_t max_count,
                       const Payload& token, std::size_t result_bytes,
                       std::span<const Payload> replaced) {
  const PendingRead& first = reads.front();
  const std::uint64_t load = StartLoad(context, reads, max_count);
  auto open = std::find_if(open_.begin(), open_.end(), [&](const ReadBatch& batch) {
    return batch.options == first.options && batch.load == load;
  });
  if (open == open_.end()) {
    open = open_.insert(open, {first.options, load});
  } else if (!HasRoom(context, *open, first)) {
    Close(context, std::exchange(*open, {first.options, load}));
  }
  ReadBatch& batch = *open;
  batch.tries_left = context.options.max_load_tries;
  SOMETIMES(!batch.members.empty(), "service.reads_of_connections");
  // Connections' tokens come from this node, so the batch waits at most for this node's own writes to be merged.
  batch.seen = MergeTokens(batch.seen, token);
  // A node drains its eras in order, so the last one stands for all.
  for (const Payload& earlier : replaced) batch.replaced = MergeTokens(batch.replaced, earlier);
  batch.at_least = first.at_least;
  std::size_t count = 0;
  std::size_t txns = 0;
  for (const PendingRead& read : reads) {
    if (count > 0 && (txns >= max_count || !first.is_batchable() || !HasRoom(context, batch, read)))
      break;
    batch.query.Add(*read.txn, read.bytes, read.txns);
    batch.members.push_back({read.ticket, read.txns});
    batch.txns += read.txns;
    batch.expected_bytes += read.txns * result_bytes;
    txns += read.txns;
    ++count;
  }
  if (first.is_batchable()) return count;
  Close(context, std::move(batch));
  open_.erase(open);
  return count;
}

void Reads::Flush(const Context& context) {
  for (ReadBatch& batch : open_) Close(context, std::move(batch));
  open_.clear();
  if (loading_.empty()) return;
  if (std::exchange(last_finished_, loader_->last_finished()) != loader_->last_finished())
    hung_at_ = context.now.mono + context.options.election_timeout_max;
  while (HasWork() || NextWakeup() <= context.now.mono) {
    Send(context, std::move(loading_.begin()->second));
    loading_.erase(loading_.begin());
  }
}

void Reads::Close(const Context& context, ReadBatch batch) {
  batch.closed_at = context.now.mono;
  const std::uint64_t load = batch.load;
  if (load == RowLoader::kNoLoad) return Send(context, std::move(batch));
  SOMETIMES(true, "service.read_waited_for_load");
  if (loading_.empty()) hung_at_ = context.now.mono + context.options.election_timeout_max;
  loading_.emplace(load, std::move(batch));
}

// A token of a later era does not cover the late writes of an earlier one. The era can change, so each attempt chooses.
Payload Reads::TokenOf(const Replica& replica, const ReadBatch& batch) {
  if (batch.at_least.empty() && batch.replaced.empty()) return batch.seen;
  const GroupId group = batch.options.scope.group;
  Payload merged = MergeTokens(batch.seen, batch.at_least);
  if (!MayAwaitLateWrites(replica, group)) return merged;
  const auto is_late = [&](const Payload& token) { return NamesLateWrites(replica, group, token); };
  // Fallback always shows the connection's own writes.
  if (batch.options.kind == RequestKind::kFallbackRead)
    return is_late(batch.at_least) ? batch.at_least : merged;
  for (const Payload& token : {merged, batch.at_least, batch.seen, batch.replaced}) {
    if (is_late(token)) return token;
  }
  return merged;
}

void Reads::Send(const Context& context, ReadBatch batch) {
  ClientRequest& request = batch.request;
  request.token = TokenOf(context.replica(), batch);
  request.group = batch.options.scope.group;
  request.kind = batch.options.kind;
  request.read_level = batch.options.level;
  request.max_lag = batch.options.max_lag;
  request.require_mode = batch.options.required_mode;
  if (request.payload.empty()) request.payload = std::move(batch.query).FinishPayload();
  if (loader_ != nullptr && batch.load > loader_->last_finished()) batch.tries_left = 0;
  const Ticket ticket = batch.members.front().ticket;
  context.engine.Send(Part::kReads, ticket, request, batch.closed_at);
  sent_.emplace(ticket, std::move(batch));
}

bool Reads::MayAwaitLoad(Ticket batch) const {
  return loader_ != nullptr && sent_.at(batch).tries_left > 0;
}

void Reads::AwaitLoad(Ticket batch, std::uint64_t load) {
  ReadBatch& sent = sent_.at(batch);
  sent.load = load;
  sent.awaits_load = true;
  --sent.tries_left;
  keys_since_miss_ = 0;
}

void Reads::OnWakeup(const Context& context, Ticket batch) {
  ReadBatch& sent = sent_.at(batch);
  sent.request.token = TokenOf(context.replica(), sent);
  context.engine.Send(Part::kReads, batch, sent.request, context.now.mono);
}

void Reads::OnOutcome(const Context& context, Ticket batch, const Outcome& outcome) {
  const auto sent = sent_.find(batch);
  REQUIRE(sent != sent_.end());
  if (std::exchange(sent->second.awaits_load, false) && outcome.kind == OutcomeKind::kDone &&
      outcome.result.empty())
    return Close(context, std::move(sent_.extract(sent).mapped()));
  if (const auto at = sent->second.retries.Next(context, sent->second.options.scope, outcome))
    return context.engine.Sleep(Part::kReads, batch, *at);
  Finish(context, sent->second, outcome);
  sent_.erase(sent);
}

void Reads::Finish(const Context& context, const ReadBatch& batch, const Outcome& outcome) {
  const Scope& scope = batch.options.scope;
  if (outcome.kind != OutcomeKind::kDone) {
    for (const auto& [ticket, txns] : batch.members)
      context.Finish(ticket, ResultOf(scope, outcome), txns);
    return;
  }
  ResultReader results(ResultsOf(outcome.result.bytes()));
  REQUIRE(results.at_end() == outcome.result.empty());
  for (const auto& [ticket, txns] : batch.members) {
    std::size_t left = txns;
    while (left > 0 && !results.at_end()) {
      Result result = ResultOf(scope, outcome);
      const std::size_t answered = results.Next(left, result.body.emplace<TxnResult>());
      left -= answered;
      context.Finish(ticket, std::move(result), answered);
    }
    SOMETIMES(left > 0, "service.read_deferred");
    if (left > 0) context.sink.Defer(ticket);
  }
}

}  // namespace quorate::service
