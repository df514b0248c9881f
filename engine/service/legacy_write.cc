#include "engine/service/legacy_write.h"

#include <algorithm>
#include <limits>
#include <utility>

#include <map>
#include "engine/kv/txn_evaluator.h"
#include "engine/kv/v1/translate.h"

namespace quorate::service {
namespace {

bool IsOnlyDeletes(const Txn& txn) {
  return txn.compares.empty() && std::all_of(txn.then.begin(), txn.then.end(), [](const TxnOp& op) {
           return std::holds_alternative<DeleteOp>(op);
         });
}

// The version of a transaction's writes while it is evaluated on this node.
constexpr Version kNotCommitted{.era = std::numeric_limits<std::uint32_t>::max()};

void SetWrittenVersion(const Version& version, TxnResult& result) {
  for (OpResult& op : result.results) {
    if (op.version == kNotCommitted) op.version = version;
  }
}

// The rows that were read. Any other key is only overwritten, so it counts as absent.
class CopiedRows final : public TxnSource {
 public:
  void Add(std::string_view key, const OpResult& row) { rows_.emplace(key, &row); }

  absl::StatusOr<TxnRow> Find(std::string_view key) override {
    const auto found = rows_.find(key);
    if (found == rows_.end() || found->second->status != OpStatus::kOk) return TxnRow{};
    const OpResult& row = *found->second;
    return TxnRow{row.value ? std::string_view(*row.value) : "", row.version, row.expiry_ms};
  }
  absl::StatusOr<std::optional<std::string_view>> FirstKey(std::string_view /*from*/,
                                                           std::string_view /*to*/) override {
    UNREACHABLE("ranges were refused");
  }
  std::uint64_t StoredKeys() const override { UNREACHABLE("counts were refused"); }

 private:
  std::map<std::string_view, const OpResult*> rows_;
};

}  // namespace

bool IsOnlyPuts(const Txn& txn) {
  return txn.compares.empty() && std::all_of(txn.then.begin(), txn.then.end(), AsPlainPut);
}

bool HasLegacyCommand(const Txn& txn) { return CommandFor(txn, {}).has_value(); }

std::optional<TxnResult> ResultOfRetry(const Txn& txn, std::string_view reply) {
  const absl::StatusOr<KvReply> decoded = DecodeReply(reply);
  REQUIRE(decoded.ok());
  return ResultFromReply(txn, *decoded, ReplySource::kAny);
}

bool LegacyWrite::IsDirect(const Context& context) const {
  return !Summarize(whole_).Exceeds(context.options.kv.sizes()) && HasLegacyCommand(whole_);
}

ClientRequest LegacyWrite::StrongRequest(RequestKind kind, std::string payload) const {
  return RequestIn({.group = group_, .required_mode = Mode::kStrong}, kind, std::move(payload));
}

LegacyWrite::Step LegacyWrite::Start(const Context& context) {
  clock_ = context.clock;
  if (const std::optional<Command> command = CommandFor(whole_, clock_))
    return StrongRequest(RequestKind::kWrite, EncodeCommand(*command));
  const TxnSummary summary = Summarize(whole_);
  const auto has_lease = [](const TxnOp& op) { return std::holds_alternative<LeasedPutOp>(op); };
  // A conflict would use up the request ID.
  if (has_request_id_ || std::ranges::any_of(whole_.then, has_lease) ||
      std::ranges::any_of(whole_.otherwise, has_lease))
    return NotApplied(Refusal::kTimeout, Failure::kNeedsVersion4);
  if (summary.has_range || summary.is_history) return NotApplied(Refusal::kMalformed);
  return ReadKeys(context);
}

LegacyWrite::Step LegacyWrite::ReadKeys(const Context& context) {
  if (++attempts_ > context.limits.max_optimistic_attempts)
    return NotApplied(Refusal::kBusy, Failure::kContention);
  if (IsOnlyDeletes(whole_)) {
    const std::size_t done = finished_parts_.results.size();
    const std::size_t count =
        std::min(whole_.then.size() - done, context.options.kv.max_batch_operations);
    part_.then.assign(whole_.then.data() + done, whole_.then.data() + done + count);
  } else {
    part_ = whole_;
  }
  needs_value_.clear();
  const auto add = [this](const TxnOp& op) {
    if (AsPlainPut(op) != nullptr) return;
    const TxnSummary summary = Summarize({.compares = {}, .then = {op}, .otherwise = {}});
    for (const std::string_view key : summary.keys) needs_value_[key] |= !summary.is_blind;
  };
  for (const TxnCompare& compare : part_.compares)
    needs_value_[compare.key] |= compare.test == TxnCompare::Test::kValue;
  std::for_each(part_.then.begin(), part_.then.end(), add);
  std::for_each(part_.otherwise.begin(), part_.otherwise.end(), add);
  Txn gets;
  for (const auto& [key, with_value] : needs_value_) gets.then.emplace_back(GetOp{key, with_value});
  phase_ = Phase::kReading;
  return StrongRequest(RequestKind::kRead, BatchOf({}, gets));
}

LegacyWrite::Step LegacyWrite::OnReply(const Context& context, const Outcome& outcome) {
  if (phase_ == Phase::kReading) return Commit(context, outcome);
  const absl::StatusOr<KvReply> reply = DecodeReply(outcome.result.bytes());
  REQUIRE(reply.ok());
  if (reply->status >= ReplyStatus::kTooBig)
    return Finished(outcome, {.status = reply->status, .revision = reply->revision});
  if (phase_ == Phase::kDirect) {
    const ReplySource source = has_request_id_ ? ReplySource::kAny : ReplySource::kCommand;
    if (std::optional<TxnResult> result = ResultFromReply(whole_, *reply, source))
      return Finished(outcome, *std::move(result));
    return Result{.outcome = {}, .failure = Failure::kResultLost};
  }
  SOMETIMES(reply->status == ReplyStatus::kConditionFailed, "service.optimistic_conflict");
  if (reply->status == ReplyStatus::kConditionFailed) return ReadKeys(context);
  // Only the reply's rows have the new version, and a retry may be answered without them.
  if (needs_written_version_ && reply->rows.empty())
    return Result{.outcome = {}, .failure = Failure::kResultLost};
  evaluated_.revision = reply->revision;
  SetWrittenVersion(VersionWrittenBy(*reply), evaluated_);
  return FinishPart(context, outcome, std::move(evaluated_));
}

LegacyWrite::Step LegacyWrite::Commit(const Context& context, const Outcome& read) {
  std::vector<TxnResult> results;
  const bool has_results = DecodeTxnResults(ResultsOf(read.result.bytes()), results);
  REQUIRE(has_results && results.size() == 1);
  const TxnResult& copies = results.front();
  if (copies.status != ReplyStatus::kOk) return Finished(read, copies);

  CopiedRows rows;
  Batch batch;
  for (const auto& [key, with_value] : needs_value_) {
    const OpResult& row = copies.results[batch.conditions.size()];
    rows.Add(key, row);
    Condition& unchanged = batch.conditions.emplace_back();
    unchanged.key = key;
    if (row.status == OpStatus::kOk) unchanged.must_be = row.version;
  }
  clock_ = context.clock;
  const KvLimits& limits = context.options.kv;
  TxnEffect effect;
  const absl::Status evaluated =
      Evaluate(part_, ContextOf(clock_, kNotCommitted, limits.txn_sizes(), limits), rows, effect);
  REQUIRE(evaluated.ok());
  for (const auto& [key, write] : effect.writes) {
    const bool was_absent = needs_value_.contains(key) && !rows.Find(key)->value;
    if (!write.value() && was_absent) continue;
    batch.writes.push_back(
        {std::string(key), std::optional<std::string>(write.value()), write.expiry_ms});
  }
  evaluated_ = std::move(effect.result);
  evaluated_.revision = copies.revision;
  if (batch.writes.empty()) {
    SetWrittenVersion({}, evaluated_);
    return FinishPart(context, read, std::move(evaluated_));
  }
  needs_written_version_ =
      std::ranges::any_of(batch.writes,
                          [](const BatchWrite& write) { return write.value.has_value(); }) &&
      std::ranges::any_of(evaluated_.results,
                          [](const OpResult& op) { return op.version == kNotCommitted; });
  phase_ = Phase::kCommitting;
  return StrongRequest(RequestKind::kWrite, EncodeCommand(batch));
}

LegacyWrite::Step LegacyWrite::FinishPart(const Context& context, const Outcome& outcome,
                                          TxnResult part) {
  if (part_.then.size() == whole_.then.size() || part.status != ReplyStatus::kOk)
    return Finished(outcome, std::move(part));
  SOMETIMES(true, "service.delete_in_parts");
  finished_parts_.revision = part.revision;
  for (OpResult& result : part.results) finished_parts_.results.push_back(std::move(result));
  attempts_ = 0;
  if (finished_parts_.results.size() < whole_.then.size()) return ReadKeys(context);
  return Finished(outcome, std::exchange(finished_parts_, {}));
}

Result LegacyWrite::Finished(const Outcome& outcome, TxnResult result) const {
  Result finished = ResultOf({}, outcome);
  finished.body = std::move(result);
  finished.started_ms = clock_.now_ms;
  return finished;
}

}  // namespace quorate::service
