#include "sim/client/key_operations.h"

#include <algorithm>
#include <map>
#include <optional>
#include <vector>

#include "engine/base/match.h"
#include "sim/history/connection_request.h"
#include "sim/history/reference_txn.h"

namespace quorate::sim {
namespace {

Ttl TtlOf(std::uint64_t expiry_ms) {
  if (expiry_ms == 0) return {};
  return {Ttl::Kind::kClusterTime, static_cast<std::int64_t>(expiry_ms)};
}

// A command that puts, or a batch, as conditions and writes; nullopt for any other.
std::optional<Batch> AsBatch(const Command& command) {
  const auto put_if = [](const auto& put, Condition condition) -> std::optional<Batch> {
    return Batch{{std::move(condition)}, {{put.key, put.value, put.expiry_ms}}};
  };
  return std::visit(
      Match{[](const Put& put) -> std::optional<Batch> {
              return Batch{{}, {{put.key, put.value, put.expiry_ms}}};
            },
            [&](const PutIfAbsent& put) {
              return put_if(put, {put.key, std::monostate()});
            },
            [&](const CasValue& cas) {
              return put_if(cas, cas.expected ? Condition{cas.key, *cas.expected}
                                              : Condition{cas.key, std::monostate()});
            },
            [&](const CasVersion& cas) {
              return put_if(cas, {cas.key, cas.expected});
            },
            [](const Batch& batch) -> std::optional<Batch> { return batch; },
            [](const auto& /*other*/) -> std::optional<Batch> { return std::nullopt; }},
      command);
}

bool HasPuts(const Batch& batch) {
  return std::ranges::any_of(batch.writes,
                             [](const BatchWrite& write) { return write.value.has_value(); });
}

bool SetsExpiry(const Batch& batch) {
  return std::ranges::any_of(batch.writes,
                             [](const BatchWrite& write) { return write.expiry_ms != 0; });
}

Command WithoutUndonePuts(Batch batch) {
  std::map<std::string, bool> ends_deleted;
  for (const BatchWrite& write : batch.writes) ends_deleted[write.key] = !write.value;
  std::erase_if(batch.writes,
                [&](const BatchWrite& write) { return write.value && ends_deleted.at(write.key); });
  return batch;
}

std::string TxnOfBatch(const Batch& batch, bool returns_values) {
  using Test = TxnCompare::Test;
  Txn txn;
  for (const Condition& condition : batch.conditions) {
    TxnCompare& compare = txn.compares.emplace_back(TxnCompare{condition.key});
    if (const auto* const version = std::get_if<Version>(&condition.must_be))
      compare = {.key = condition.key, .test = Test::kVersion, .version = *version};
    if (const auto* const value = std::get_if<std::string>(&condition.must_be))
      compare = {.key = condition.key, .test = Test::kValue, .value = *value};
    txn.otherwise.emplace_back(GetOp{condition.key, returns_values});
  }
  for (const BatchWrite& write : batch.writes) {
    txn.then.push_back(write.value ? TxnOp(PutOp{write.key, *write.value, TtlOf(write.expiry_ms)})
                                   : DeleteOp{write.key});
  }
  if (HasPuts(batch) && !SetsExpiry(batch)) txn.then.emplace_back(VersionOp{});
  return EncodeTxn(txn);
}

ReplyRow RowOf(const std::string& key, const OpResult& get) {
  return {key, get.version, get.value, get.expiry_ms};
}

// A retry whose session has kept only the head of its reply has no rows.
std::vector<ReplyRow> RowsOfBatch(const Batch& batch, const TxnResult& result) {
  std::vector<ReplyRow> rows;
  if (result.status != ReplyStatus::kOk) {
    for (std::size_t i = 0; i < result.results.size(); ++i) {
      if (result.results[i].status == OpStatus::kSkipped) return {};
      rows.push_back(RowOf(batch.conditions.at(i).key, result.results[i]));
    }
    return rows;
  }
  const Version version = HasPuts(batch) ? result.results.back().version : Version{};
  if (HasPuts(batch) && version == Version{}) return rows;
  for (const BatchWrite& write : batch.writes)
    rows.push_back({write.key, write.value ? version : Version{}, std::nullopt});
  return rows;
}

}  // namespace

std::string TxnOf(const Call& call, bool returns_values) {
  if (const Read* const read = std::get_if<Read>(&call)) {
    if (const Get* const get = std::get_if<Get>(&read->query)) return EncodedTxn({GetOp{get->key}});
    const auto& range = std::get<Range>(read->query);
    return EncodedTxn({RangeOp{range.from, range.to, range.limit}});
  }
  const auto& command = std::get<Command>(call);
  if (const std::optional<Batch> batch = AsBatch(command))
    return TxnOfBatch(*batch, returns_values);
  if (const auto* const erase = std::get_if<Delete>(&command))
    return EncodedTxn({DeleteOp{erase->key}});
  if (const auto* const add = std::get_if<Increment>(&command))
    return EncodedTxn({IncrementOp{add->key, add->by}, VersionOp{}, GetOp{add->key}});
  const auto& expire = std::get<SetExpiry>(command);
  return EncodedTxn({ExpireOp{
      .key = expire.key, .ttl = TtlOf(expire.expiry_ms), .if_expiring = expire.expiry_ms == 0}});
}

Call RecordedCallOf(const Call& call, const std::string& txn) {
  const Command* const command = std::get_if<Command>(&call);
  if (command == nullptr) return call;
  const std::optional<Batch> batch = AsBatch(*command);
  if (std::holds_alternative<SetExpiry>(*command) || (batch && SetsExpiry(*batch)))
    return Command(BatchOfOne(txn));
  // A transaction whose puts are all undone changes nothing, whereas a batch with a put is a change.
  if (const auto* const whole = std::get_if<Batch>(command)) return WithoutUndonePuts(*whole);
  // Its failure may not tell the value that it found.
  if (const auto* const cas = std::get_if<CasValue>(command); cas != nullptr && !cas->expected)
    return Command(PutIfAbsent{cas->key, cas->value});
  return call;
}

bool FitsCall(const Call& call, const TxnResult& result) {
  if (result.status > ReplyStatus::kConditionFailed || HasTransactions(call)) return true;
  const std::size_t count = result.results.size();
  const Command* const command = std::get_if<Command>(&call);
  if (command == nullptr) return count >= 1;
  if (const std::optional<Batch> batch = AsBatch(*command)) {
    if (result.status == ReplyStatus::kOk) return count >= 1 || !HasPuts(*batch);
    const auto skipped = std::ranges::find(result.results, OpStatus::kSkipped, &OpResult::status);
    return static_cast<std::size_t>(skipped - result.results.begin()) <= batch->conditions.size();
  }
  return count >= (std::holds_alternative<Increment>(*command) ? 3U : 1U);
}

KvReply ReplyOf(const Call& call, const TxnResult& result) {
  KvReply reply{
      .status = result.status, .revision = result.revision, .rows = {}, .continuation = {}};
  if (result.status > ReplyStatus::kConditionFailed) return reply;
  if (HasTransactions(call)) return ReplyToBatch({result});
  const Command* const command = std::get_if<Command>(&call);
  if (const std::optional<Batch> batch = command == nullptr ? std::nullopt : AsBatch(*command)) {
    reply.rows = RowsOfBatch(*batch, result);
    return reply;
  }
  const OpResult& first = result.results.at(0);
  if (first.status == OpStatus::kNotFound) reply.status = ReplyStatus::kNotFound;
  if (command == nullptr) {
    const Get* const get = std::get_if<Get>(&std::get<Read>(call).query);
    reply.rows = get == nullptr ? first.rows : std::vector{RowOf(get->key, first)};
    if (get == nullptr) reply.continuation = first.value;
  } else if (const auto* const add = std::get_if<Increment>(command)) {
    reply.rows = {RowOf(add->key, result.results.at(2))};
    if (first.status == OpStatus::kOk) reply.rows[0].version = result.results.at(1).version;
    if (first.status != OpStatus::kOk) reply.status = ReplyStatus::kNotANumber;
  } else {
    reply.rows = {{std::get<Delete>(*command).key, Version{}, std::nullopt}};
  }
  return reply;
}

const char* CounterOf(const Call& call) {
  if (const Read* read = std::get_if<Read>(&call)) {
    if (!std::holds_alternative<Get>(read->query)) return "ok.range";
    return read->stale ? "ok.stale_get" : "ok.get";
  }
  return std::visit(
      Match{[](const Put& put) { return put.expiry_ms == 0 ? "ok.put" : "ok.expiring_put"; },
            [](const PutIfAbsent&) { return "ok.put_if_absent"; },
            [](const Delete&) { return "ok.delete"; }, [](const CasValue&) { return "ok.cas"; },
            [](const CasVersion&) { return "ok.cas_version"; },
            [](const Increment&) { return "ok.increment"; },
            [](const SetExpiry&) { return "ok.set_expiry"; },
            [](const Transactions&) { return "ok.transactions"; },
            [](const Batch&) { return "ok.batch"; }},
      std::get<Command>(call));
}

}  // namespace quorate::sim
