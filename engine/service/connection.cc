#include "engine/service/connection.h"

#include <algorithm>
#include <utility>

#include "engine/service/consistency.h"

namespace quorate::service {
namespace {

// Parsing a large write has held the event loop, and encoding it will. Other clients are served in between.
constexpr Duration kBreakBeforeLargeWrite = Milliseconds(1);

std::size_t BytesOf(const std::vector<ReplyRow>& rows) {
  std::size_t bytes = 0;
  for (const ReplyRow& row : rows)
    bytes += sizeof(row) + row.key.size() + (row.value ? row.value->size() : 0);
  return bytes;
}

std::size_t BytesOf(const Result& result) {
  std::size_t bytes = 0;
  if (const auto* const txn = std::get_if<TxnResult>(&result.body)) {
    for (const OpResult& op : txn->results)
      bytes += sizeof(op) + (op.value ? op.value->size() : 0) + BytesOf(op.rows);
  }
  return bytes;
}

std::size_t BytesOf(const Request& request) {
  if (const auto* const execute = std::get_if<Execute>(&request)) return execute->txn.held_bytes();
  if (const auto* const run = std::get_if<RunProcedure>(&request))
    return run->procedure->request_bytes();
  std::size_t bytes = 0;
  if (const auto* const watch = std::get_if<Watch>(&request)) {
    for (const std::string& key : watch->keys) bytes += sizeof(std::string) + key.size();
  }
  return bytes;
}

// Management requests apply to the group that they name, whatever the connection has selected.
Scope ScopeOf(const Request& request, const Scope& selected) {
  if (const auto* const execute = std::get_if<Execute>(&request))
    return execute->scope.value_or(selected);
  // Procedures that may be stale have a queue of their own, which never goes through the log.
  if (const auto* const run = std::get_if<RunProcedure>(&request))
    return {selected.group, selected.required_mode,
            selected.reads_stale && !run->procedure->footprint().writes};
  if (std::holds_alternative<ChangeCatalogue>(request) ||
      std::holds_alternative<AwaitCatalogue>(request))
    return {kSystemGroup};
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

bool UsesKeys(const Request& request) {
  return std::holds_alternative<Execute>(request) ||
         std::holds_alternative<RunProcedure>(request) || std::holds_alternative<Watch>(request);
}

std::optional<GroupId> NamespaceChangedBy(const Request& request) {
  if (const auto* const mode = std::get_if<SwitchNamespace>(&request)) return mode->group;
  if (const auto* const quota = std::get_if<LimitNamespace>(&request)) return quota->group;
  const auto* const change = std::get_if<ChangeCatalogue>(&request);
  const auto* const drop =
      change == nullptr ? nullptr : std::get_if<DropNamespace>(&change->command);
  return drop == nullptr ? std::nullopt : std::optional(drop->number);
}

// Requires: it is not an Execute.
Footprint FootprintOf(const Request& request) {
  if (const auto* const watch = std::get_if<Watch>(&request)) {
    const std::vector<std::string_view> keys(watch->keys.begin(), watch->keys.end());
    return Footprint::Of(keys, false);
  }
  return Footprint::OfAllKeys(!std::holds_alternative<InspectNamespace>(request) &&
                              !std::holds_alternative<ListConflicts>(request));
}

// The operations of a run are alike in all that decides how a transaction is sent, or whether it is refused.
enum class RunKind : std::uint8_t {
  kNone,
  kGets,
  kFieldGets,
  kPuts,
  kExpiringPuts,
  kDeletes,
  kFieldChanges
};
struct RunMember {
  RunKind kind = RunKind::kNone;
  std::string_view key = {};
  std::size_t value_bytes = 0;
  bool returns_value = false;
  std::size_t field_bytes = 0;
};

RunMember RunMemberOf(const TxnOp& op) {
  if (const auto* const get = std::get_if<GetOp>(&op))
    return {get->needs_string ? RunKind::kNone : RunKind::kGets, get->key, 0, get->with_value};
  if (const auto* const erase = std::get_if<DeleteOp>(&op))
    return {erase->needs_string ? RunKind::kNone : RunKind::kDeletes, erase->key};
  if (const auto* const get = std::get_if<GetFieldsOp>(&op))
    return {RunKind::kFieldGets, get->key, 0, !get->names.empty(), get->names.size()};
  if (const auto* const change = std::get_if<ChangeFieldsOp>(&op))
    return {RunKind::kFieldChanges, change->key, 0, false, change->fields.size()};
  const auto* const put = std::get_if<PutOp>(&op);
  if (put == nullptr || put->ttl.kind == Ttl::Kind::kKeep || put->needs_string) return {};
  return {put->ttl.has_time() ? RunKind::kExpiringPuts : RunKind::kPuts, put->key,
          put->value.size()};
}

}  // namespace

bool Connection::is_full() const {
  return untaken_txns_ >= limits_.max_pipeline || request_bytes_ >= limits_.max_buffered_bytes ||
         result_bytes_ >= limits_.max_buffered_bytes;
}

std::size_t Connection::FreeResultBytes() const {
  return limits_.max_buffered_bytes - std::min(result_bytes_, limits_.max_buffered_bytes);
}

bool Connection::IsAheadOfReplica(const Context& context, GroupId group,
                                  Index LoggedAt::*request) const {
  const auto logged = logged_at_.find(group);
  if (logged == logged_at_.end() || logged->second.*request == Index()) return false;
  const StateMachine* const machine = context.host.machine(group);
  return machine == nullptr || machine->applied().index < logged->second.*request;
}

void Connection::ForgetWrites(GroupId group) {
  if (const auto logged = logged_at_.find(group); logged != logged_at_.end())
    logged->second.any = {};
}

// Management requests are refused only to a restore that another one has replaced.
bool Connection::IsLockedOut(const Catalogue& catalogue, const Slot& slot) const {
  if (catalogue.restores().empty() && restore_ == RestoreId()) return false;
  const std::optional<GroupId> managed = NamespaceChangedBy(slot.request);
  if (!UsesKeys(slot.request) && (!managed || restore_ == RestoreId())) return false;
  const auto reserved = catalogue.restores().find(managed.value_or(slot.scope.group));
  return restore_ != (reserved == catalogue.restores().end() ? RestoreId() : reserved->second);
}

Result Connection::LockedOut() const {
  return NotApplied(Refusal::kLoading,
                    restore_ == RestoreId() ? Failure::kRestoring : Failure::kRestoreEnded);
}

void Connection::Submit(Request&& request) {
  if (UsesWatches(request)) is_watching_ = std::holds_alternative<Watch>(request);
  const Scope scope = ScopeOf(request, scope_);
  Slot& slot = slots_.emplace_back(std::move(request), scope);
  slot.request_bytes = BytesOf(slot.request);
  request_bytes_ += slot.request_bytes;
  queued_bytes_ += slot.request_bytes;
  ++untaken_txns_;
  Analyze(slot);
  may_extend_ = slot.may_be_in_sequence && slot.summary.operations == 1;
}

// A run fits into any batch, and none of its transactions exceeds a limit.
bool Connection::Extend(const TxnOp& op, const Options& options) {
  constexpr std::size_t kBytesPerTxn = 24;  // besides its strings
  if (!may_extend_) return false;
  Slot& slot = slots_.back();
  auto& execute = std::get<Execute>(slot.request);
  const RunMember member = RunMemberOf(op);
  if (member.kind == RunKind::kNone || execute.txn->then.empty() ||
      member.kind != RunMemberOf(execute.txn->then.front()).kind || execute.shows_versions ||
      slot.scope != scope_)
    return false;
  TxnSummary& summary = slot.summary;
  const SizeLimits sizes = options.kv.txn_sizes();
  const std::size_t bytes = member.key.size() + member.value_bytes + member.field_bytes;
  const std::size_t longest_key = std::max(summary.longest_key, member.key.size());
  const std::size_t longest_value = std::max(summary.longest_value, member.value_bytes);
  if (slot.txns >= std::min({Footprint::kMaxKeys, limits_.max_batch_txns,
                             options.max_batched_operations, sizes.max_batch_operations}) ||
      summary.bytes + bytes + kBytesPerTxn * (slot.txns + 1) >
          std::min({limits_.max_batch_bytes, options.large_write_bytes, sizes.max_batch_bytes}) ||
      longest_key > sizes.max_key_bytes || longest_value > sizes.max_value_bytes)
    return false;
  if (member.kind == RunKind::kFieldChanges) {
    // An origin entry has the whole value of each key.
    const bool is_new_key = member.key != RunMemberOf(execute.txn->then.back()).key;
    if (is_new_key && summary.refreshes >= sizes.max_batch_bytes / sizes.max_value_bytes)
      return false;
    summary.refreshes += is_new_key ? 1 : 0;
    ++summary.hash_writes;
  }
  execute.txn.AddOneOfMany(op, bytes);
  summary.operations = ++slot.txns;
  summary.bytes += bytes;
  summary.longest_key = longest_key;
  summary.longest_value = longest_value;
  summary.values_returned += member.returns_value ? 1 : 0;
  slot.footprint.keys.push_back(Crc32c(member.key));
  const std::size_t added_bytes = execute.txn.held_bytes() - slot.request_bytes;
  slot.request_bytes += added_bytes;
  request_bytes_ += added_bytes;
  queued_bytes_ += added_bytes;
  ++untaken_txns_;
  SOMETIMES(true, "service.run");
  return true;
}

void Connection::Analyze(Slot& slot) {
  const auto* const execute = std::get_if<Execute>(&slot.request);
  if (execute == nullptr) {
    slot.footprint = FootprintOf(slot.request);
    return;
  }
  TxnSummary& summary = slot.summary = Summarize(*execute->txn);
  slot.footprint = {.writes = summary.writes};
  slot.footprint.covers_all_keys = summary.has_range || summary.is_namespace_wide;
  slot.footprint.Add(std::exchange(summary.keys, {}));
  slot.may_be_in_sequence = Sequence::MayContain(*execute, summary);
}

std::optional<Result> Connection::TakeResult() {
  std::optional<Result> result;
  if (!has_result()) return result;
  Slot& slot = slots_.front();
  HeldResult& held = slot.results[slot.taken++];
  result_bytes_ -= held.bytes;
  untaken_txns_ -= result.emplace(std::move(held.result)).txns;
  if (!slot.is_finished() || slot.taken < slot.results.size()) return result;
  slots_.pop_front();
  ++first_;
  return result;
}

// ---- starting requests ---------------------------------------------------------------------------------

void Connection::Start(const Context& context, SharedParts& parts) {
  claimed_until_ = kNever;
  may_extend_ = false;
  const std::uint64_t first_started = next_;
  for (; next_ < first_ + slots_.size(); ++next_) {
    if (finished_ < std::max(sequence_end_, ahead_from_) ||
        StartsSequence(context, parts.sequences))
      break;
    // Whether a transaction waits for a drain depends on its own key.
    if (SlotOf(next_).txns > 1 && KeyPathOf(context, SlotOf(next_)).kind == KeyPath::Kind::kWait)
      SplitNextRun();
    Slot& slot = SlotOf(next_);
    if (!TryStart(context, parts, slot)) break;
    queued_bytes_ -= slot.request_bytes;
  }
  if (next_ > first_started && std::holds_alternative<RunProcedure>(SlotOf(next_ - 1).request) &&
      !SlotOf(next_ - 1).is_finished())
    StartAhead(context, parts.procedures);
  batching_in_.reset();
  queuing_in_.reset();
  SendReads(context, parts.reads);
}

void Connection::SplitNextRun() {
  Slot& first = SlotOf(next_);
  Slot rest(Request(first.request), first.scope);
  rest.txns = std::exchange(first.txns, 1) - 1;
  rest.request_bytes = std::exchange(first.request_bytes, 0);
  OwnedTxn& ops = std::get<Execute>(rest.request).txn;
  std::get<Execute>(first.request).txn = OwnedTxn{ops->then.front()};
  ops.KeepLast(rest.txns);
  Analyze(first);
  Analyze(rest);
  slots_.insert(slots_.begin() + static_cast<std::ptrdiff_t>(next_ - first_ + 1), std::move(rest));
}

bool Connection::StartsSequence(const Context& context, Sequences& sequences) {
  Slot& first = SlotOf(next_);
  has_dependent_requests_ &=
      first.may_be_in_sequence && !IsLockedOut(context.replica().catalogue(), first);
  if (!has_dependent_requests_ || KeyPathOf(context, first).kind != KeyPath::Kind::kUsual)
    return false;
  if (finished_ < next_ || (FreeResultBytes() == 0 && !IsAwaited(next_))) return true;
  Sequence sequence(context, first.scope, FreeResultBytes(), typical_read_bytes_);
  for (std::uint64_t number = next_; number < first_ + slots_.size(); ++number) {
    const Slot& slot = SlotOf(number);
    if (!slot.may_be_in_sequence || slot.scope != first.scope ||
        KeyPathOf(context, slot).kind != KeyPath::Kind::kUsual ||
        !sequence.TryAdd(context, std::get<Execute>(slot.request), slot.summary, slot.footprint,
                         slot.txns))
      break;
  }
  has_dependent_requests_ = sequence.has_dependency();
  if (!has_dependent_requests_) return false;
  claimed_until_ =
      first.claim_wait.Until(context, first.scope.group, sequence.written()).value_or(kNever);
  if (claimed_until_ != kNever) return true;
  const Ticket ticket{id_, next_};
  for (sequence_end_ = next_ + sequence.size(); next_ < sequence_end_; ++next_)
    queued_bytes_ -= SlotOf(next_).request_bytes;
  sequences.Start(context, ticket, std::move(sequence));
  return true;
}

void Connection::Rewind(std::uint64_t number, ResultSink::Restart restart) {
  for (; next_ > number; --next_) {
    Slot& slot = SlotOf(next_ - 1);
    queued_bytes_ += slot.request_bytes;
    if (!slot.results.empty()) {
      SOMETIMES(true, "service.run_continued");
      std::get<Execute>(slot.request).txn.KeepLast(slot.txns);
      Analyze(slot);
    }
    slot.may_be_in_sequence = restart == ResultSink::Restart::kAsBefore;
  }
  sequence_end_ = number;
}

bool Connection::TryStart(const Context& context, SharedParts& parts, Slot& slot) {
  if (std::exchange(slot.is_ahead, false) && slot.early_result != nullptr) {
    SOMETIMES(true, "procedure.finished_ahead");
    FinishNext(context, std::move(*std::exchange(slot.early_result, nullptr)));
    return true;
  }
  if (!slot.is_checked && UsesWatches(slot.request) && watches_.is_reading()) return false;
  // The restore may just have ended at another node, so the first such request waits a little.
  if (IsLockedOut(context.replica().catalogue(), slot)) {
    awaits_restore_until_ =
        std::min(awaits_restore_until_, context.now.mono + context.options.election_timeout_min);
    if (context.now.mono < awaits_restore_until_) {
      claimed_until_ = awaits_restore_until_;
      return false;
    }
    if (UsesWatches(slot.request)) watches_ = {};
    if (std::holds_alternative<Watch>(slot.request)) watches_.Fail();
    FinishNext(context, LockedOut());
    return true;
  }
  if (context.replica().catalogue().restores().empty()) awaits_restore_until_ = kNever;
  if (!slot.is_checked) {
    slot.is_checked = true;
    if (std::optional<Result> result = ResultWithoutEngine(context, slot)) {
      FinishNext(context, *std::move(result));
      return true;
    }
    if (slot.summary.writes && slot.request_bytes >= context.options.large_write_bytes) {
      claimed_until_ = context.now.mono + kBreakBeforeLargeWrite;
      return false;
    }
  }
  const KeyPath path = KeyPathOf(context, slot);
  if (path.kind != KeyPath::Kind::kWait) awaits_drain_until_ = kNever;
  if (path.refusal != Refusal::kNone) return TryRefuse(context, slot, path);
  slot.uses_fallback = path.kind == KeyPath::Kind::kFallback;
  if (slot.summary.writes) return TryStartWrite(context, parts, slot);
  if (std::holds_alternative<RunProcedure>(slot.request))
    return TryStartProcedure(context, parts, slot);
  if (slot.footprint.writes || unlocked_write_) LockStarted();
  if (!IsUnblocked(slot)) return false;
  Dispatch(context, parts, slot);
  return true;
}

KeyPath Connection::KeyPathOf(const Context& context, const Slot& slot) const {
  if (!UsesKeys(slot.request)) return {};
  const GroupId group = slot.scope.group;
  const KeyPath path = ChooseKeyPath(context, slot.scope, slot.request, restore_ == RestoreId(),
                                     tokens_.ToAwaitIfStrong(context.replica(), slot.scope));
  // A read would miss the connection's own write, and a write would lose to it.
  if (path.kind == KeyPath::Kind::kFallback && IsAheadOfReplica(context, group, &LoggedAt::any))
    return {KeyPath::Kind::kRefused, Refusal::kBehind};
  return path;
}

// The requests of a pipeline share one timeout.
bool Connection::TryRefuse(const Context& context, const Slot& slot, KeyPath path) {
  const MonoTime now = context.now.mono;
  if (path.kind == KeyPath::Kind::kWait) {
    awaits_drain_until_ = std::min(awaits_drain_until_, now + context.options.request_timeout);
    if (now < awaits_drain_until_) {
      claimed_until_ = std::min(awaits_drain_until_, now + context.options.heartbeat);
      return false;
    }
    if (&slot == &slots_.back()) awaits_drain_until_ = kNever;
  }
  if (std::holds_alternative<Watch>(slot.request)) watches_.Fail();
  FinishNext(context, NotApplied(path.refusal));
  return true;
}

bool Connection::TryStartWrite(const Context& context, SharedParts& parts, Slot& slot) {
  auto& execute = std::get<Execute>(slot.request);
  const WriteOptions options{slot.scope, execute.copies, slot.uses_fallback};
  const std::size_t values = ValuesReturnedBy(slot.summary);
  const std::size_t value_bytes = typical_value_bytes_.value_or(context.options.kv.max_value_bytes);
  PendingWrite write{.ticket = {id_, next_},
                     .txn = {},
                     .txns = slot.txns,
                     .summary = slot.summary,
                     .bytes = EncodedSize(*execute.txn),
                     .expected_bytes = values * value_bytes,
                     .request_id = execute.request_id,
                     .is_alone = execute.request_id || execute.at_least};
  const bool extends_batch = batching_in_ == options &&
                             parts.writes.JoinsOpenBatch(context, options, write, slot.footprint);
  if (!extends_batch) LockStarted();
  if (!HasSpaceForValues(values, value_bytes) || !IsUnblocked(slot)) return false;
  claimed_until_ =
      slot.claim_wait.Until(context, slot.scope.group, slot.footprint).value_or(kNever);
  SOMETIMES(claimed_until_ != kNever, "service.waited_for_claim");
  if (claimed_until_ != kNever) return false;
  SOMETIMES(extends_batch, "service.pipeline_in_one_batch");
  returned_values_ += slot.values_returned = values;
  batching_in_ = options;
  write.txn = std::move(execute.txn);
  write.seen = tokens_.ToAwait(context.replica(), slot.scope);
  write.replaced = tokens_.ReplacedOf(slot.scope.group);
  if (execute.at_least) write.at_least = Payload(Encode(*execute.at_least));
  parts.writes.Add(context, options, std::move(write), slot.footprint);
  if (execute.shows_versions && !slot.uses_fallback)
    parts.writes.ShowVersions(options, slot.footprint);
  return true;
}

bool Connection::TryStartProcedure(const Context& context, SharedParts& parts, Slot& slot) {
  if (IsAheadOfReplica(context, slot.scope.group)) slot.scope.reads_stale = false;
  if (queuing_in_ != slot.scope) LockStarted();
  const std::size_t reply_bytes = typical_value_bytes_.value_or(context.options.kv.max_value_bytes);
  if (!HasSpaceForValues(1, reply_bytes) || !IsUnblocked(slot)) return false;
  returned_values_ += slot.values_returned = 1;
  queuing_in_ = slot.scope;
  AddProcedure(context, parts.procedures, next_, std::nullopt);
  return true;
}

// They need no space for their replies: all that finish are in one round, which is limited in bytes.
void Connection::StartAhead(const Context& context, Procedures& procedures) {
  const Scope& scope = SlotOf(next_ - 1).scope;
  if (scope.reads_stale) return;
  const std::uint64_t end = first_ + slots_.size();
  KeyLocks all_passed;
  PassedRequests passed;
  std::size_t started = 0;
  for (std::uint64_t number = next_; number < end && started < limits_.max_batch_txns; ++number) {
    Slot& slot = SlotOf(number);
    if (slot.scope.group != scope.group || UsesWatches(slot.request)) return;
    if (const auto* const run = std::get_if<RunProcedure>(&slot.request)) {
      if (slot.scope != scope || slot.early_result != nullptr ||
          KeyPathOf(context, slot).kind != KeyPath::Kind::kUsual ||
          !all_passed.Allows(run->procedure->footprint()))
        return;
      slot.is_ahead = true;
      ahead_from_ = next_;
      ++started;
      AddProcedure(context, procedures, number, std::exchange(passed, {}));
    } else if (std::holds_alternative<Execute>(slot.request) && !slot.footprint.covers_all_keys) {
      all_passed.Add({.writes = true, .keys = slot.footprint.keys});
      passed.keys.Join(slot.footprint);
      passed.has_read |= !slot.footprint.writes;
    } else {
      return;
    }
  }
}

void Connection::AddProcedure(const Context& context, Procedures& procedures, std::uint64_t number,
                              std::optional<PassedRequests> passed) {
  Slot& slot = SlotOf(number);
  const GroupId group = slot.scope.group;
  procedures.Add(slot.scope,
                 {.ticket = {id_, number},
                  .procedure = std::get<RunProcedure>(slot.request).procedure,
                  .compares = std::move(slot.compares),
                  .since = context.now.mono,
                  .acknowledged = context.acknowledged.Of(group),
                  .passed = std::move(passed)},
                 tokens_.LatestOf(group));
}

// A write cannot be deferred once it is sent, so the space for its values is checked before.
bool Connection::HasSpaceForValues(std::size_t values, std::size_t value_bytes) const {
  return values == 0 || IsAwaited(next_) ||
         (returned_values_ + values <= limits_.max_returned_values &&
          returned_values_ * value_bytes < FreeResultBytes());
}

bool Connection::IsUnblocked(const Slot& slot) {
  const bool is_allowed = locks_.Allows(slot.footprint);
  SOMETIMES(!is_allowed, "service.waited_for_key");
  has_dependent_requests_ |= !is_allowed && (!slot.footprint.writes || !reads_.empty());
  unlocked_write_ |= is_allowed && slot.footprint.writes;
  return is_allowed;
}

void Connection::LockStarted() {
  for (unlocked_ = std::max(unlocked_, first_); unlocked_ < next_; ++unlocked_) {
    Slot& slot = SlotOf(unlocked_);
    if (slot.is_finished()) continue;
    locks_.Add(slot.footprint);
    slot.holds_locks = true;
  }
  unlocked_write_ = false;
  batching_in_.reset();
  queuing_in_.reset();
}

std::optional<Result> Connection::ResultWithoutEngine(const Context& context, Slot& slot) {
  auto* const execute = std::get_if<Execute>(&slot.request);
  if (UsesWatches(slot.request) && !std::holds_alternative<Watch>(slot.request)) {
    const Watches watches = std::exchange(watches_, {});
    if (std::holds_alternative<Unwatch>(slot.request)) return Done();
    if (watches.has_failed()) return NotApplied(Refusal::kNone, Failure::kWatchFailed);
    watches.AddCompares(execute == nullptr ? slot.compares : execute->txn);
    Analyze(slot);
  }
  if (execute == nullptr) return std::nullopt;
  const TxnSummary& summary = slot.summary;
  if (summary.Exceeds(context.options.kv.txn_sizes())) return NotApplied(Refusal::kTooBig);
  if (summary.operations == 0) return Result{.outcome = Done().outcome, .body = TxnResult{}};
  if (summary.is_history && slot.scope.required_mode != Mode::kStrong)
    return NotApplied(Refusal::kWrongMode, Failure::kOptionsNeedMode);
  if (summary.writes && !MayLog(context, summary)) return NotApplied(Refusal::kMalformed);
  return summary.writes ? CheckWrite(context, slot.scope, *execute) : std::nullopt;
}

void Connection::AddRead(const Context& context, Slot& slot, Execute& execute) {
  const Ticket ticket{id_, next_};
  std::variant<ReadOptions, Result> planned = PlanRead(context, slot.scope, execute);
  if (auto* const result = std::get_if<Result>(&planned))
    return FinishNext(context, std::move(*result));
  auto& options = std::get<ReadOptions>(planned);
  const bool is_history = slot.summary.is_history;
  const GroupId group = slot.scope.group;
  if (IsAheadOfReplica(context, group) || (is_history && LacksHistory(context, group)))
    options.kind = RequestKind::kRead;
  if (slot.uses_fallback) options.kind = RequestKind::kFallbackRead;
  reads_.push_back({ticket, options, std::move(execute.txn),
                    execute.at_least ? Payload(Encode(*execute.at_least)) : Payload(),
                    slot.summary.has_range && !is_history, slot.txns, slot.summary.has_range});
}

void Connection::Dispatch(const Context& context, SharedParts& parts, Slot& slot) {
  const Ticket ticket{id_, next_};
  const Scope& scope = slot.scope;
  if (auto* const execute = std::get_if<Execute>(&slot.request)) {
    AddRead(context, slot, *execute);
  } else if (auto* const watch = std::get_if<Watch>(&slot.request)) {
    std::optional<OwnedTxn> gets =
        watches_.Begin(std::exchange(watch->keys, {}), context.options.kv.txn_sizes());
    if (!gets || (*gets)->then.empty())
      return context.Finish(ticket, gets ? Done() : NotApplied(Refusal::kTooBig));
    reads_.push_back(
        {ticket, {.scope = scope, .required_mode = scope.required_mode}, *std::move(gets)});
  } else if (const auto* const wait = std::get_if<AwaitReplicas>(&slot.request)) {
    const auto logged = logged_at_.find(scope.group);
    parts.waits.ForReplicas(context, ticket, *wait, scope.group, tokens_.LatestOf(scope.group),
                            logged == logged_at_.end() ? Index() : logged->second.to_replicate);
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
  if (space == 0 && !IsAwaited(first.ticket.number)) return;
  // An unfinished read before this one is a long one. Its result may take all the space.
  for (std::uint64_t number = first_; number < first.ticket.number; ++number) {
    const Slot& earlier = SlotOf(number);
    if (earlier.summary.is_history && !earlier.footprint.writes && !earlier.is_finished()) return;
  }
  reads_in_flight_ = reads.Add(context, reads_, space / typical_read_bytes_,
                               tokens_.ToAwait(context.replica(), first.options.scope),
                               typical_read_bytes_, tokens_.ReplacedOf(first.options.scope.group));
}

// ---- results -------------------------------------------------------------------------------------------

void Connection::DeferRead() {
  if (--reads_in_flight_ == 0)
    typical_read_bytes_ = std::min(2 * typical_read_bytes_, limits_.max_buffered_bytes);
}

std::optional<GroupId> Connection::HandOverHistoryRead(std::uint64_t number) {
  const Slot& slot = SlotOf(number);
  if (!slot.summary.is_history || std::get<Execute>(slot.request).returns_page) return std::nullopt;
  reads_.pop_front();
  --reads_in_flight_;
  return slot.scope.group;
}

void Connection::FinishRead(const Slot& slot, const Result& result) {
  if (!slot.is_finished()) {
    SOMETIMES(true, "service.run_continued");
    return reads_.front().KeepLast(slot.txns);
  }
  reads_.pop_front();
  --reads_in_flight_;
  if (!std::holds_alternative<Watch>(slot.request)) return;
  if (!result.is_done()) return watches_.Fail();
  watches_.Complete(std::get<TxnResult>(result.body));
}

void Connection::Finish(const Replica& replica, std::uint64_t number, Result&& result) {
  const Catalogue& catalogue = replica.catalogue();
  Slot& slot = SlotOf(number);
  const std::size_t txns = result.txns;
  REQUIRE(txns >= 1 && txns <= slot.txns);
  if (slot.is_ahead) {
    INVARIANT(slot.early_result == nullptr);
    slot.early_result = std::make_unique<Result>(std::move(result));
    return;
  }
  // This node may have learned of the restore only while the read waited for the replica.
  if (!slot.footprint.writes && IsLockedOut(catalogue, slot)) result = LockedOut();
  result.txns = txns;
  slot.txns -= txns;
  if (slot.is_finished()) {
    if (slot.holds_locks) locks_.Remove(slot.footprint);
    request_bytes_ -= slot.request_bytes;
    returned_values_ -= slot.values_returned;
    ++finished_;
  }
  std::size_t bytes = BytesOf(result);
  if (const auto* const run = std::get_if<RunProcedure>(&slot.request))
    bytes += run->procedure->reply_bytes();
  result_bytes_ += bytes;
  if (slot.values_returned > 0)
    typical_value_bytes_ =
        std::max(bytes / slot.values_returned, typical_value_bytes_.value_or(0) / 2);
  if (!result.outcome.token.empty()) tokens_.Add(replica, slot.scope.group, result.outcome.token);
  if ((number < sequence_end_ || slot.footprint.writes) && UsesKeys(slot.request) &&
      result.is_done() && result.outcome.token.empty()) {
    LoggedAt& logged = logged_at_[slot.scope.group];
    logged.any = std::max(logged.any, result.outcome.serial);
    logged.to_replicate = std::max(logged.to_replicate, logged.any);
    const auto* const run = std::get_if<RunProcedure>(&slot.request);
    const bool only_reads = run != nullptr ? !run->procedure->footprint().writes
                                           : number < sequence_end_ && !slot.summary.writes;
    if (only_reads) logged.read = std::max(logged.read, result.outcome.serial);
  }
  const bool is_read = reads_in_flight_ > 0 && reads_.front().ticket.number == number;
  if (is_read || (number < sequence_end_ && slot.summary.values_returned > 0))
    typical_read_bytes_ =
        std::max({bytes / txns, typical_read_bytes_ - typical_read_bytes_ / 8, std::size_t{1}});
  if (is_read) FinishRead(slot, result);
  if (number < sequence_end_ && slot.is_finished()) std::get<Execute>(slot.request).txn = {};
  result.group = slot.scope.group;
  if (slot.results.empty()) slot.results.reserve(txns == 1 ? 1 + slot.txns : 1);
  slot.results.emplace_back(std::move(result), bytes);
}

}  // namespace quorate::service
