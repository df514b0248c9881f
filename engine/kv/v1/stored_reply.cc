#include "engine/kv/v1/command.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "engine/kv/txn_evaluator.h"

namespace quorate::v1 {
namespace {

// A put that reads nothing; nullptr for any other operation.
const PutOp* AsPlainPut(const TxnOp& op) {
  const auto* const put = std::get_if<PutOp>(&op);
  return put != nullptr && put->ttl.kind != Ttl::Kind::kKeep ? put : nullptr;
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

// A delete, an increment, or a put on the condition that its key is absent or has a value.
bool IsKeyCommand(const Txn& txn) {
  if (!txn.compares.empty() || txn.then.empty() || txn.then.size() > 2) return false;
  const TxnOp& first = txn.then.front();
  if (txn.then.size() == 1)
    return std::holds_alternative<DeleteOp>(first) || std::holds_alternative<IncrementOp>(first);
  const auto* const guard = std::get_if<GuardOp>(&first);
  const PutOp* const put = AsPlainPut(txn.then.back());
  if (guard == nullptr || put == nullptr || guard->skip != 1) return false;
  const TxnCompare& compare = guard->compare;
  return compare.key == put->key &&
         (compare.test == TxnCompare::Test::kAbsent ||
          (compare.test == TxnCompare::Test::kValue && compare.relation == Relation::kEqual));
}

Version VersionWrittenBy(const KvReply& reply) {
  Version version;
  for (const ReplyRow& row : reply.rows) version = std::max(version, row.version);
  return version;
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

std::optional<TxnResult> ResultOfStoredReply(const Txn& txn, std::string_view bytes) {
  const absl::StatusOr<KvReply> decoded = DecodeReply(bytes);
  REQUIRE(decoded.ok());
  const KvReply& reply = *decoded;
  if (reply.status >= ReplyStatus::kTooBig) return TxnResult{reply.status, reply.revision};
  std::vector<TxnResult> results;
  if (DecodeTxnResults(reply.results, results) && results.size() == 1 &&
      HasOneResultEach(txn, results.front()))
    return std::move(results.front());
  // The head of a batch's reply tells only whether all compares held and nothing was refused.
  const bool is_of_command = !reply.rows.empty() || reply.status == ReplyStatus::kNotFound;
  // A retry need not repeat the condition of the first attempt.
  const bool had_compare =
      !txn.compares.empty() ||
      (results.size() == 1 && results.front().status == ReplyStatus::kConditionFailed);
  if (IsConditionalPut(txn) && (is_of_command || reply.status == ReplyStatus::kOk || had_compare))
    return ResultOfConditionalPut(txn, reply);
  if (!is_of_command || !IsKeyCommand(txn)) return std::nullopt;
  return ResultOfKeyCommand(txn, reply);
}

}  // namespace quorate::v1
