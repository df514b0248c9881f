#include "engine/service/connection.h"

#include <algorithm>
#include <utility>

#include "engine/service/consistency.h"

namespace quorate::service {
namespace {

std::size_t BytesOf(const std::vector<ReplyRow>& rows) {
  std::size_t bytes = 0;
  for (const ReplyRow& row : rows)
    bytes += sizeof(row) + row.key.size() + (row.value ? row.value->size() : 0);
  return bytes;
}

std::size_t BytesOf(const Result& result) {
  if (const auto* const reply = std::get_if<KvReply>(&result.body)) return BytesOf(reply->rows);
  std::size_t bytes = result.outcome.result.size();
  if (const auto* const txn = std::get_if<TxnResult>(&result.body)) {
    for (const OpResult& op : txn->results)
      bytes += sizeof(op) + (op.value ? op.value->size() : 0) + BytesOf(op.rows);
  }
  return bytes;
}

std::size_t BytesOf(const Request& request) {
  if (const auto* const execute = std::get_if<Execute>(&request)) return execute->txn.size();
  if (const auto* const run = std::get_if<RunProcedure>(&request))
    return run->procedure->request_bytes();
  if (const auto* const read = std::get_if<Read>(&request)) return EncodeQuery(read->query).size();
  if (const auto* const write = std::get_if<Write>(&request))
    return EncodeCommand(write->command).size();
  if (const auto* const raw = std::get_if<Passthrough>(&request))
    return raw->request.payload.size();
  std::size_t bytes = 0;
  if (const auto* const watch = std::get_if<Watch>(&request)) {
    for (const std::string& key : watch->keys) bytes += sizeof(std::string) + key.size();
  }
  return bytes;
}

// Management requests apply to the group that they name, whatever the connection has selected.
Scope ScopeOf(const Request& request, const Scope& selected) {
  if (std::holds_alternative<Execute>(request)) return selected;
  // Procedures that may be stale have a queue of their own, which never goes through the log.
  if (const auto* const run = std::get_if<RunProcedure>(&request))
    return {selected.group, selected.required_mode,
            selected.reads_stale && !run->procedure->footprint().writes};
  if (std::holds_alternative<ChangeCatalogue>(request)) return {kSystemGroup};
  if (const auto* const raw = std::get_if<Passthrough>(&request)) return {raw->request.group};
  return std::visit(
      [&selected](const auto& one) -> Scope {
        if constexpr (requires { one.group; }) return {one.group};
        return selected;
      },
      request);
}

// A stale read of a history still shows every write that this node has acknowledged. After a restart, the node may not even
// have replayed the entry that turned the history on.
bool LacksHistory(const Context& context, GroupId group) {
  const StateMachine* const machine = context.host.machine(group);
  return machine == nullptr || machine->history() == nullptr ||
         machine->applied().index < context.acknowledged.Of(group);
}

bool UsesWatches(const Request& request) {
  if (const auto* const execute = std::get_if<Execute>(&request)) return execute->uses_watches;
  if (const auto* const run = std::get_if<RunProcedure>(&request)) return run->uses_watches;
  return std::holds_alternative<Watch>(request) || std::holds_alternative<Unwatch>(request);
}

Footprint FootprintOfKey(std::string_view key, bool writes) {
  return Footprint::Of({&key, 1}, writes);
}

Footprint FootprintOf(const Request& request) {
  if (const auto* const read = std::get_if<Read>(&request)) {
    const auto* const get = std::get_if<Get>(&read->query);
    return get != nullptr ? FootprintOfKey(get->key, false) : Footprint::OfAllKeys(false);
  }
  if (const auto* const write = std::get_if<Write>(&request)) {
    return std::visit(
        [](const auto& command) {
          if constexpr (requires { command.key; }) return FootprintOfKey(command.key, true);
          return Footprint::OfAllKeys(true);
        },
        write->command);
  }
  if (const auto* const watch = std::get_if<Watch>(&request)) {
    const std::vector<std::string_view> keys(watch->keys.begin(), watch->keys.end());
    return Footprint::Of(keys, false);
  }
  return Footprint::OfAllKeys(!std::holds_alternative<InspectNamespace>(request));
}

}  // namespace

bool Connection::is_full() const {
  return slots_.size() >= limits_.max_pipeline || request_bytes_ >= limits_.max_buffered_bytes ||
         result_bytes_ >= limits_.max_buffered_bytes;
}

std::size_t Connection::FreeResultBytes() const {
  return limits_.max_buffered_bytes - std::min(result_bytes_, limits_.max_buffered_bytes);
}

Payload Connection::TokenOf(GroupId group) const {
  const auto found = tokens_.find(group);
  return found == tokens_.end() ? Payload() : found->second;
}

void Connection::Submit(Request&& request) {
  if (UsesWatches(request)) is_watching_ = std::holds_alternative<Watch>(request);
  const std::size_t bytes = BytesOf(request);
  request_bytes_ += bytes;
  queued_bytes_ += bytes;
  const Scope scope = ScopeOf(request, scope_);
  slots_.emplace_back(std::move(request), scope, bytes);
}

std::optional<Result> Connection::TakeResult() {
  std::optional<Result> result = has_result() ? std::move(slots_.front().result) : std::nullopt;
  if (!result) return result;
  result_bytes_ -= slots_.front().result_bytes;
  slots_.pop_front();
  ++first_;
  return result;
}

// ---- starting requests ---------------------------------------------------------------------------------

void Connection::Start(const Context& context, SharedParts& parts) {
  claimed_until_ = kNever;
  for (const std::uint64_t end = first_ + slots_.size(); next_ < end; ++next_) {
    Slot& slot = SlotOf(next_);
    if (!TryStart(context, parts, slot)) break;
    queued_bytes_ -= slot.request_bytes;
  }
  batching_in_.reset();
  queuing_in_.reset();
  SendReads(context, parts.reads);
}

bool Connection::TryStart(const Context& context, SharedParts& parts, Slot& slot) {
  if (!slot.is_analyzed) {
    if (UsesWatches(slot.request) && watches_.is_reading()) return false;
    slot.is_analyzed = true;
    if (!Analyze(context, slot)) return true;
  }
  if (slot.write.operations > 0) return TryStartWrite(context, parts, slot);
  if (std::holds_alternative<RunProcedure>(slot.request))
    return TryStartProcedure(context, parts, slot);
  if (slot.footprint.writes || unlocked_write_) LockStarted();
  if (!IsUnblocked(slot)) return false;
  Dispatch(context, parts, slot);
  return true;
}

bool Connection::TryStartWrite(const Context& context, SharedParts& parts, Slot& slot) {
  const bool extends_batch =
      batching_in_ == slot.scope && parts.writes.JoinsOpenBatch(context, slot.scope, slot.write);
  if (!extends_batch) LockStarted();
  const std::size_t values = slot.write.values_returned;
  const std::size_t value_bytes = typical_value_bytes_.value_or(context.options.kv.max_value_bytes);
  if (!HasSpaceForValues(values, value_bytes) || !IsUnblocked(slot)) return false;
  claimed_until_ =
      slot.claim_wait.Until(context, slot.scope.group, slot.footprint).value_or(kNever);
  SOMETIMES(claimed_until_ != kNever, "service.waited_for_claim");
  if (claimed_until_ != kNever) return false;
  SOMETIMES(extends_batch, "service.pipeline_in_one_batch");
  returned_values_ += values;
  batching_in_ = slot.scope;
  PendingWrite write = std::exchange(slot.write, {});
  slot.write.values_returned = values;
  write.expected_bytes = values * value_bytes;
  parts.writes.Add(context, slot.scope, std::move(write));
  return true;
}

bool Connection::TryStartProcedure(const Context& context, SharedParts& parts, Slot& slot) {
  if (queuing_in_ != slot.scope) LockStarted();
  const std::size_t reply_bytes = typical_value_bytes_.value_or(context.options.kv.max_value_bytes);
  if (!HasSpaceForValues(1, reply_bytes) || !IsUnblocked(slot)) return false;
  returned_values_ += slot.write.values_returned = 1;
  queuing_in_ = slot.scope;
  const GroupId group = slot.scope.group;
  parts.procedures.Add(slot.scope, {.ticket = {id_, next_},
                                    .procedure = std::get<RunProcedure>(slot.request).procedure,
                                    .compares = std::move(slot.write.txn),
                                    .token = TokenOf(group),
                                    .since = context.now.mono,
                                    .acknowledged = context.acknowledged.Of(group)});
  return true;
}

// A write cannot be deferred once it is sent, so the space for its values is checked before.
bool Connection::HasSpaceForValues(std::size_t values, std::size_t value_bytes) const {
  return values == 0 || next_ == first_ ||
         (returned_values_ + values <= limits_.max_returned_values &&
          returned_values_ * value_bytes < FreeResultBytes());
}

bool Connection::IsUnblocked(const Slot& slot) {
  const bool is_allowed = locks_.Allows(slot.footprint);
  SOMETIMES(!is_allowed, "service.waited_for_key");
  unlocked_write_ |= is_allowed && slot.footprint.writes;
  return is_allowed;
}

void Connection::LockStarted() {
  for (unlocked_ = std::max(unlocked_, first_); unlocked_ < next_; ++unlocked_) {
    Slot& slot = SlotOf(unlocked_);
    if (slot.result) continue;
    locks_.Add(slot.footprint);
    slot.holds_locks = true;
  }
  unlocked_write_ = false;
  batching_in_.reset();
  queuing_in_.reset();
}

bool Connection::Analyze(const Context& context, Slot& slot) {
  if (std::holds_alternative<Unwatch>(slot.request)) {
    watches_ = {};
    context.Finish({id_, next_}, Done());
    return false;
  }
  if (UsesWatches(slot.request) && !std::holds_alternative<Watch>(slot.request)) {
    const Watches watches = std::exchange(watches_, {});
    if (watches.has_failed()) {
      context.Finish({id_, next_}, NotApplied(Refusal::kNone, Failure::kWatchFailed));
      return false;
    }
    slot.write.txn = watches.Compares();
  }
  if (auto* const execute = std::get_if<Execute>(&slot.request))
    return AnalyzeTxn(context, slot, *execute);
  slot.footprint = FootprintOf(slot.request);
  return true;
}

bool Connection::AnalyzeTxn(const Context& context, Slot& slot, Execute& execute) {
  const auto finish = [&](Result result) {
    context.Finish({id_, next_}, std::move(result));
    return false;
  };
  if (execute.uses_watches) execute.txn.insert(0, std::exchange(slot.write.txn, {}));
  Txn txn;
  if (!DecodeTxn(execute.txn, txn)) return finish(NotApplied(Refusal::kMalformed));
  const TxnSummary summary = Summarize(txn);
  if (summary.Exceeds(context.options.kv.txn_sizes())) return finish(NotApplied(Refusal::kTooBig));
  if (summary.operations == 0) return finish({.outcome = Done().outcome, .body = TxnResult{}});
  slot.footprint.writes = summary.writes;
  if (summary.is_history && slot.scope.required_mode != Mode::kStrong)
    return finish(NotApplied(Refusal::kWrongMode, Failure::kOptionsNeedMode));
  slot.is_history = summary.is_history;
  slot.footprint.covers_all_keys = summary.has_range || summary.is_history;
  slot.footprint.Add(summary.keys);
  if (!summary.writes) return true;
  PendingWrite& write = slot.write;
  write.ticket = {id_, next_};
  write.operations = summary.operations;
  write.values_returned = summary.values_returned + (summary.has_range ? 2 : 0);
  write.refreshes = summary.refreshes;
  write.is_mergeable = summary.is_mergeable;
  write.is_only_puts = summary.is_blind && IsOnlyPuts(txn);
  write.has_range = summary.has_range;
  write.txn = std::move(execute.txn);
  return true;
}

void Connection::Dispatch(const Context& context, SharedParts& parts, Slot& slot) {
  const Ticket ticket{id_, next_};
  const Scope& scope = slot.scope;
  if (auto* const execute = std::get_if<Execute>(&slot.request)) {
    const bool is_behind =
        slot.is_history && scope.reads_stale && LacksHistory(context, scope.group);
    const RequestKind kind =
        scope.reads_stale && !is_behind ? RequestKind::kStaleRead : RequestKind::kRead;
    reads_.push_back({ticket,
                      {.scope = scope, .kind = kind, .required_mode = scope.required_mode},
                      std::move(execute->txn)});
  } else if (auto* const watch = std::get_if<Watch>(&slot.request)) {
    std::optional<std::string> gets =
        watches_.Begin(std::exchange(watch->keys, {}), context.options.kv.txn_sizes());
    if (!gets || gets->empty())
      return context.Finish(ticket, gets ? Done() : NotApplied(Refusal::kTooBig));
    reads_.push_back(
        {ticket, {.scope = scope, .required_mode = scope.required_mode}, *std::move(gets)});
  } else if (const auto* const read = std::get_if<Read>(&slot.request)) {
    std::variant<PendingRead, Result> planned = Plan(context, ticket, scope, *read);
    if (auto* const result = std::get_if<Result>(&planned))
      return context.Finish(ticket, std::move(*result));
    reads_.push_back(std::get<PendingRead>(std::move(planned)));
  } else if (const auto* const wait = std::get_if<AwaitReplicas>(&slot.request)) {
    parts.waits.ForReplicas(context, ticket, *wait, scope.group, TokenOf(scope.group));
    if (wait_limit_) parts.waits.Shorten(id_, context.now.mono + *wait_limit_);
  } else {
    parts.calls.Start(context, ticket, scope, std::move(slot.request));
  }
}

// The oldest request is always served, so that its connection can make progress.
void Connection::SendReads(const Context& context, Reads& reads) {
  if (reads_in_flight_ > 0 || reads_.empty()) return;
  const PendingRead& first = reads_.front();
  const std::size_t space = FreeResultBytes();
  if (space == 0 && first.ticket.number != first_) return;
  // An unfinished read before this one is a long one. Its result may take all the space.
  for (std::uint64_t number = first_; number < first.ticket.number; ++number) {
    const Slot& earlier = SlotOf(number);
    if (earlier.is_history && !earlier.footprint.writes && !earlier.result) return;
  }
  reads_in_flight_ = reads.Add(context, reads_, space / typical_read_bytes_,
                               TokenOf(first.options.scope.group), typical_read_bytes_);
}

// ---- results -------------------------------------------------------------------------------------------

void Connection::DeferRead() {
  if (--reads_in_flight_ == 0)
    typical_read_bytes_ = std::min(2 * typical_read_bytes_, limits_.max_buffered_bytes);
}

std::optional<GroupId> Connection::HandOverHistoryRead(std::uint64_t number) {
  const Slot& slot = SlotOf(number);
  if (!slot.is_history) return std::nullopt;
  reads_.pop_front();
  --reads_in_flight_;
  return slot.scope.group;
}

void Connection::FinishRead(const Slot& slot, Result& result) {
  reads_.pop_front();
  --reads_in_flight_;
  typical_read_bytes_ =
      std::max({slot.result_bytes, typical_read_bytes_ - typical_read_bytes_ / 8, std::size_t{1}});
  if (std::holds_alternative<Watch>(slot.request)) {
    if (!result.is_done()) return watches_.Fail();
    watches_.Complete(std::get<TxnResult>(result.body));
  } else if (const auto* const read = std::get_if<Read>(&slot.request);
             read != nullptr && result.is_done()) {
    CompleteRead(*read, result);
  }
}

void Connection::Finish(std::uint64_t number, Result&& result) {
  Slot& slot = SlotOf(number);
  REQUIRE(!slot.result);
  if (slot.holds_locks) locks_.Remove(slot.footprint);
  request_bytes_ -= slot.request_bytes;
  returned_values_ -= slot.write.values_returned;
  slot.result_bytes = BytesOf(result);
  if (const auto* const run = std::get_if<RunProcedure>(&slot.request))
    slot.result_bytes += run->procedure->reply_bytes();
  result_bytes_ += slot.result_bytes;
  if (slot.write.values_returned > 0)
    typical_value_bytes_ = std::max(slot.result_bytes / slot.write.values_returned,
                                    typical_value_bytes_.value_or(0) / 2);
  if (!result.outcome.token.empty()) {
    Payload& token = tokens_[slot.scope.group];
    token = MergeTokens(token, result.outcome.token);
  }
  if (reads_in_flight_ > 0 && reads_.front().ticket.number == number) FinishRead(slot, result);
  result.group = slot.scope.group;
  slot.result.emplace(std::move(result));
}

}  // namespace quorate::service
