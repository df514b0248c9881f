#include "engine/kv/v1/translate.h"

#include <algorithm>
#include <string>
#include <utility>

#include "engine/kv/txn_evaluator.h"

namespace quorate {
namespace {

std::uint64_t ExpiryOfPut(const PutOp& put, const TxnClock& clock) {
  return put.ttl.has_time() ? clock.Resolve(put.ttl) : 0;
}

BatchWrite WriteOf(const PutOp& put, const TxnClock& clock) {
  const std::uint64_t expiry_ms = ExpiryOfPut(put, clock);
  if (IsOver(expiry_ms, clock.now_ms)) return {std::string(put.key), std::nullopt};
  return {std::string(put.key), std::string(put.value), expiry_ms};
}

std::optional<Condition> ConditionOf(const TxnCompare& compare) {
  const std::string key(compare.key);
  if (compare.test == TxnCompare::Test::kAbsent) return Condition{key, std::monostate()};
  if (compare.relation != Relation::kEqual) return std::nullopt;
  if (compare.test == TxnCompare::Test::kVersion) return Condition{key, compare.version};
  if (compare.test == TxnCompare::Test::kValue) return Condition{key, std::string(compare.value)};
  return std::nullopt;
}

// Puts, under at most one compare. If that fails, it may get the version of the compared key.
bool IsConditionalPut(const Txn& txn) {
  const auto puts = [](const TxnOp& op) {
    return AsPlainPut(op) != nullptr || std::holds_alternative<VersionOp>(op);
  };
  const auto gets_version = [&txn](const TxnOp& op) {
    const auto* const get = std::get_if<GetOp>(&op);
    return get != nullptr && !get->with_value && !txn.compares.empty() &&
           get->key == txn.compares.front().key;
  };
  return txn.compares.size() <= 1 && !txn.then.empty() && AsPlainPut(txn.then.front()) != nullptr &&
         std::ranges::all_of(txn.then, puts) && std::ranges::all_of(txn.otherwise, gets_version);
}

std::optional<Command> ConditionalPut(const Txn& txn, const TxnClock& clock) {
  Batch batch;
  for (const TxnCompare& compare : txn.compares) {
    std::optional<Condition> condition = ConditionOf(compare);
    if (!condition) return std::nullopt;
    batch.conditions.push_back(*std::move(condition));
  }
  for (const TxnOp& op : txn.then) {
    if (const PutOp* const put = AsPlainPut(op)) batch.writes.push_back(WriteOf(*put, clock));
  }
  return batch;
}

std::optional<Command> GuardedPut(const GuardOp& guard, const PutOp& put, const TxnClock& clock) {
  const TxnCompare& compare = guard.compare;
  const std::uint64_t expiry_ms = ExpiryOfPut(put, clock);
  if (guard.skip != 1 || compare.key != put.key || IsOver(expiry_ms, clock.now_ms))
    return std::nullopt;
  if (compare.test == TxnCompare::Test::kAbsent)
    return PutIfAbsent{std::string(put.key), std::string(put.value), expiry_ms};
  if (compare.test != TxnCompare::Test::kValue || compare.relation != Relation::kEqual)
    return std::nullopt;
  return CasValue{std::string(put.key), std::string(compare.value), std::string(put.value),
                  expiry_ms};
}

OpResult ResultOfVersionGet(const KvReply& reply) {
  if (reply.rows.empty()) return {.status = OpStatus::kSkipped};
  const ReplyRow& row = reply.rows.front();
  if (row.version == Version{}) return {.status = OpStatus::kNotFound};
  return {.number = row.value ? std::ssize(*row.value) : 0,
          .version = row.version,
          .expiry_ms = row.expiry_ms};
}

TxnResult ResultOfConditionalPut(const Txn& txn, const KvReply& reply) {
  if (reply.status != ReplyStatus::kOk) {
    return {ReplyStatus::kConditionFailed, reply.revision,
            std::vector(txn.otherwise.size(), ResultOfVersionGet(reply))};
  }
  TxnResult result{.revision = reply.revision};
  for (const TxnOp& op : txn.then) {
    OpResult& own = result.results.emplace_back();
    if (std::holds_alternative<VersionOp>(op)) own.version = VersionWrittenBy(reply);
  }
  return result;
}

// Of a guarded put, a delete or an increment.
std::optional<TxnResult> ResultOfKeyCommand(const Txn& txn, const KvReply& reply) {
  TxnResult result{.revision = reply.revision};
  result.results.resize(txn.then.size());
  OpResult& first = result.results.front();
  if (reply.status == ReplyStatus::kNotFound) first.status = OpStatus::kNotFound;
  if (reply.status == ReplyStatus::kConditionFailed) {
    first.status = OpStatus::kConditionFailed;
    result.results.back().status = OpStatus::kSkipped;
  }
  if (!std::holds_alternative<IncrementOp>(txn.then.front())) return result;
  if (reply.rows.empty()) return std::nullopt;
  const std::optional<std::int64_t> number = ParseInteger(reply.rows[0].value.value_or(""));
  if (reply.status == ReplyStatus::kNotANumber) {
    first.status = number ? OpStatus::kOverflow : OpStatus::kNotANumber;
  } else {
    first.number = number.value_or(0);
  }
  return result;
}

bool HasOneResultEach(const Txn& txn, const TxnResult& result) {
  if (result.status == ReplyStatus::kOk) return result.results.size() == txn.then.size();
  return result.status != ReplyStatus::kConditionFailed ||
         result.results.size() == txn.otherwise.size();
}

}  // namespace

const PutOp* AsPlainPut(const TxnOp& op) {
  const auto* const put = std::get_if<PutOp>(&op);
  return put != nullptr && put->ttl.kind != Ttl::Kind::kKeep ? put : nullptr;
}

std::optional<Command> CommandFor(const Txn& txn, const TxnClock& clock) {
  if (IsConditionalPut(txn)) return ConditionalPut(txn, clock);
  if (!txn.compares.empty() || txn.then.empty()) return std::nullopt;
  const TxnOp& first = txn.then.front();
  if (txn.then.size() == 2 && std::holds_alternative<GuardOp>(first) &&
      AsPlainPut(txn.then[1]) != nullptr)
    return GuardedPut(std::get<GuardOp>(first), std::get<PutOp>(txn.then[1]), clock);
  if (txn.then.size() != 1) return std::nullopt;
  if (const auto* const op = std::get_if<DeleteOp>(&first)) return Delete{std::string(op->key)};
  if (const auto* const op = std::get_if<IncrementOp>(&first))
    return Increment{std::string(op->key), op->by};
  return std::nullopt;
}

Version VersionWrittenBy(const KvReply& reply) {
  Version version;
  for (const ReplyRow& row : reply.rows) version = std::max(version, row.version);
  return version;
}

std::optional<TxnResult> ResultFromReply(const Txn& txn, const KvReply& reply, ReplySource source) {
  if (reply.status >= ReplyStatus::kTooBig) return TxnResult{reply.status, reply.revision};
  std::vector<TxnResult> results;
  if (DecodeTxnResults(reply.results, results) && results.size() == 1 &&
      HasOneResultEach(txn, results.front()))
    return std::move(results.front());
  // The head of a batch's reply tells only whether all compares held and nothing was refused.
  const bool is_of_command = source == ReplySource::kCommand || !reply.rows.empty() ||
                             reply.status == ReplyStatus::kNotFound;
  // A retry need not repeat the condition of the first attempt.
  const bool had_compare =
      !txn.compares.empty() ||
      (results.size() == 1 && results.front().status == ReplyStatus::kConditionFailed);
  if (IsConditionalPut(txn) && (is_of_command || reply.status == ReplyStatus::kOk || had_compare))
    return ResultOfConditionalPut(txn, reply);
  if (!is_of_command || !CommandFor(txn, {})) return std::nullopt;
  return ResultOfKeyCommand(txn, reply);
}

}  // namespace quorate
