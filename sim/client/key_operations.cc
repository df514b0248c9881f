#include "sim/client/key_operations.h"

#include <algorithm>
#include <map>
#include <optional>
#include <vector>

#include "engine/base/check.h"
#include "sim/history/connection_request.h"
#include "sim/history/reference_txn.h"

namespace quorate::sim {
namespace {

Ttl TtlOf(std::uint64_t expiry_ms) {
  if (expiry_ms == 0) return {};
  return {Ttl::Kind::kClusterTime, static_cast<std::int64_t>(expiry_ms)};
}

// A put or a batch; nullptr for any other call.
const KeyTxn* AsBatch(const Call& call) {
  const KeyTxn* const txn = std::get_if<KeyTxn>(&call);
  return txn != nullptr && (txn->is_put() || txn->form == KeyTxn::Form::kBatch) ? txn : nullptr;
}

KeyTxn WithoutUndonePuts(KeyTxn batch) {
  std::map<std::string, bool> ends_deleted;
  for (const KeyWrite& write : batch.writes) ends_deleted[write.key] = !write.value;
  std::erase_if(batch.writes,
                [&](const KeyWrite& write) { return write.value && ends_deleted.at(write.key); });
  return batch;
}

std::string TxnOfBatch(const KeyTxn& batch, bool returns_values) {
  using Test = TxnCompare::Test;
  Txn txn;
  for (const auto& [key, value, version] : batch.compares) {
    TxnCompare& compare = txn.compares.emplace_back(TxnCompare{key});
    if (version) compare = {.key = key, .test = Test::kVersion, .version = *version};
    if (value) compare = {.key = key, .test = Test::kValue, .value = *value};
    txn.otherwise.emplace_back(GetOp{key, returns_values});
  }
  for (const KeyWrite& write : batch.writes) {
    txn.then.push_back(write.value ? TxnOp(PutOp{write.key, *write.value, TtlOf(write.expiry_ms)})
                                   : DeleteOp{write.key});
  }
  if (batch.HasPuts() && !batch.SetsExpiry()) txn.then.emplace_back(VersionOp{});
  return EncodeTxn(txn);
}

ReplyRow RowOf(const std::string& key, const OpResult& get) {
  return {key, get.version, get.value, get.expiry_ms};
}

// A retry whose session has kept only the head of its reply has no rows.
std::vector<ReplyRow> RowsOfBatch(const KeyTxn& batch, const TxnResult& result) {
  std::vector<ReplyRow> rows;
  if (result.status != ReplyStatus::kOk) {
    for (std::size_t i = 0; i < result.results.size(); ++i) {
      if (result.results[i].status == OpStatus::kSkipped) return {};
      rows.push_back(RowOf(batch.compares.at(i).key, result.results[i]));
    }
    return rows;
  }
  const Version version = batch.HasPuts() ? result.results.back().version : Version{};
  if (batch.HasPuts() && version == Version{}) return rows;
  for (const KeyWrite& write : batch.writes)
    rows.push_back({write.key, write.value ? version : Version{}, std::nullopt});
  return rows;
}

}  // namespace

std::string TxnOf(const Call& call, bool returns_values) {
  REQUIRE(!HasTransactions(call));
  if (const Read* const read = std::get_if<Read>(&call)) {
    if (read->form == Read::Form::kGet) return EncodedTxn({GetOp{read->key}});
    return EncodedTxn({RangeOp{read->key, read->to, read->limit}});
  }
  if (const KeyTxn* const batch = AsBatch(call)) return TxnOfBatch(*batch, returns_values);
  const auto& txn = std::get<KeyTxn>(call);
  const auto& [key, value, expiry_ms] = txn.writes.front();
  if (txn.form == KeyTxn::Form::kDelete) return EncodedTxn({DeleteOp{key}});
  if (txn.form == KeyTxn::Form::kIncrement)
    return EncodedTxn({IncrementOp{key, txn.by}, VersionOp{}, GetOp{key}});
  return EncodedTxn({ExpireOp{.key = key, .ttl = TtlOf(expiry_ms), .if_expiring = expiry_ms == 0}});
}

Call RecordedCallOf(const Call& call, const std::string& txn) {
  using Form = KeyTxn::Form;
  const KeyTxn* const write = std::get_if<KeyTxn>(&call);
  if (write == nullptr) return call;
  if (write->form == Form::kSetExpiry || write->SetsExpiry())
    return KeyTxn::Encoded(BatchOfOne(txn));
  // A transaction whose puts are all undone changes nothing, whereas a batch with a put is a change.
  if (write->form == Form::kBatch) return WithoutUndonePuts(*write);
  // Its failure may not tell the value that it found.
  if (write->form == Form::kCas && !write->compares.front().value)
    return KeyTxn::OnKey(Form::kPutIfAbsent, write->writes.front());
  return call;
}

bool FitsCall(const Call& call, const TxnResult& result) {
  if (result.status > ReplyStatus::kConditionFailed || HasTransactions(call)) return true;
  const std::size_t count = result.results.size();
  if (const KeyTxn* const batch = AsBatch(call)) {
    if (result.status == ReplyStatus::kOk) return count >= 1 || !batch->HasPuts();
    const auto skipped = std::ranges::find(result.results, OpStatus::kSkipped, &OpResult::status);
    return static_cast<std::size_t>(skipped - result.results.begin()) <= batch->compares.size();
  }
  const KeyTxn* const txn = std::get_if<KeyTxn>(&call);
  return count >= (txn != nullptr && txn->form == KeyTxn::Form::kIncrement ? 3U : 1U);
}

KvReply ReplyOf(const Call& call, const TxnResult& result) {
  KvReply reply{
      .status = result.status, .revision = result.revision, .rows = {}, .continuation = {}};
  if (result.status > ReplyStatus::kConditionFailed) return reply;
  if (HasTransactions(call)) return ReplyToBatch({result});
  if (const KeyTxn* const batch = AsBatch(call)) {
    reply.rows = RowsOfBatch(*batch, result);
    return reply;
  }
  const OpResult& first = result.results.at(0);
  if (first.status == OpStatus::kNotFound) reply.status = ReplyStatus::kNotFound;
  if (const Read* const read = std::get_if<Read>(&call)) {
    const bool is_range = read->form == Read::Form::kRange;
    reply.rows = is_range ? first.rows : std::vector{RowOf(read->key, first)};
    if (is_range) reply.continuation = first.value;
  } else if (const auto& txn = std::get<KeyTxn>(call); txn.form == KeyTxn::Form::kIncrement) {
    reply.rows = {RowOf(txn.writes.front().key, result.results.at(2))};
    if (first.status == OpStatus::kOk) reply.rows[0].version = result.results.at(1).version;
    if (first.status != OpStatus::kOk) reply.status = ReplyStatus::kNotANumber;
  } else {
    reply.rows = {{txn.writes.front().key, Version{}, std::nullopt}};
  }
  return reply;
}

std::string CounterOf(const Call& call) {
  if (const Read* read = std::get_if<Read>(&call)) {
    if (read->form != Read::Form::kGet) return "ok.range";
    return read->stale ? "ok.stale_get" : "ok.get";
  }
  const auto& txn = std::get<KeyTxn>(call);
  if (txn.form == KeyTxn::Form::kPut && txn.SetsExpiry()) return "ok.expiring_put";
  return std::string("ok.") + NameOf(txn.form);
}

}  // namespace quorate::sim
