#include "engine/request/fallback_overlay.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

namespace quorate {
namespace {

// With the allocations of the payload and of each row.
std::size_t OverlayBytesOf(const Payload& payload, std::size_t writes) {
  constexpr std::size_t kBytesPerAllocation = 128;
  return payload.size() + kBytesPerAllocation * (1 + writes);
}

EventualWrites FallbackWritesIn(const Payload& payload) {
  EventualWrites writes;
  const bool are_writes = DecodeWrites(payload.bytes(), writes);
  INVARIANT(are_writes);
  return writes;
}

std::vector<TxnResult> StoredResultsIn(const Payload& reply) {
  std::vector<TxnResult> results;
  const bool are_results = DecodeTxnResults(ResultsOf(reply.bytes()), results);
  INVARIANT(are_results);
  return results;
}

Payload FallbackReplyOf(const std::vector<TxnResult>& results) {
  std::string encoded;
  ReplyStatus status = ReplyStatus::kOk;
  for (const TxnResult& result : results) {
    AppendResult(result, encoded);
    if (result.status != ReplyStatus::kOk) status = ReplyStatus::kConditionFailed;
  }
  return Payload(
      ReplyWriter(status, results.back().revision, encoded.size()).FinishWithResults(encoded));
}

EventualWrite FallbackWriteOf(const PutOp& put, const TxnClock& clock) {
  const std::uint64_t expiry_ms = put.ttl.has_time() ? clock.Resolve(put.ttl) : 0;
  if (IsOver(expiry_ms, clock.now_ms)) return {put.key, std::nullopt, 0, {}};
  return {put.key, put.value, expiry_ms, {}};
}

}  // namespace

// A write that also reads, such as GETSET, can build a lock. So can one that keeps a TTL.
bool SuitsFallback(const Txn& txn) {
  std::size_t gets = 0;
  std::size_t writes = 0;
  for (const TxnOp& op : txn.then) {
    const auto* const put = std::get_if<PutOp>(&op);
    if (std::holds_alternative<GetOp>(op)) {
      ++gets;
    } else if (std::holds_alternative<DeleteOp>(op) ||
               (put != nullptr && put->ttl.kind != Ttl::Kind::kKeep)) {
      ++writes;
    } else if (!std::holds_alternative<VersionOp>(op)) {
      return false;
    }
  }
  return txn.compares.empty() && txn.otherwise.empty() &&
         (writes == 0 ? gets == txn.then.size() : gets == 0);
}

TxnBatch FallbackBatchOf(const Payload& payload) {
  TxnBatch batch;
  if (!DecodeTxnBatch(TxnBatchOf(payload.bytes()).value_or(""), batch) ||
      !std::ranges::all_of(batch.txns, SuitsFallback))
    batch.txns.clear();
  return batch;
}

Payload DeletedKeysQuery(const TxnBatch& batch) {
  Txn gets;
  for (const Txn& txn : batch.txns) {
    for (const TxnOp& op : txn.then) {
      if (const auto* const erase = std::get_if<DeleteOp>(&op))
        gets.then.emplace_back(GetOp{erase->key, false});
    }
  }
  if (gets.then.empty()) gets.then.emplace_back(VersionOp{});
  TxnBatchWriter query(batch.clock);
  query.Add(gets);
  return Payload(std::move(query).Finish());
}

void FallbackOverlay::Add(OriginAt seq, const Payload& writes) {
  REQUIRE(last_ < seq);
  last_ = seq;
  entries_.emplace_back(seq, writes);
  const EventualWrites decoded = FallbackWritesIn(writes);
  bytes_ += OverlayBytesOf(writes, decoded.size());
  for (const EventualWrite& write : decoded) {
    rows_.erase(write.key);  // that key points into an earlier entry
    rows_.emplace(write.key, Row{seq, write.replaced, write.value, write.expiry_ms});
  }
}

void FallbackOverlay::DropTo(OriginAt seq) {
  for (; !entries_.empty() && entries_.front().first <= seq; entries_.pop_front()) {
    const EventualWrites writes = FallbackWritesIn(entries_.front().second);
    bytes_ -= OverlayBytesOf(entries_.front().second, writes.size());
    for (const EventualWrite& write : writes) {
      const auto row = rows_.find(write.key);
      if (row->second.seq == entries_.front().first) rows_.erase(row);
    }
  }
  SkipTo(seq);
}

void FallbackOverlay::Show(const GetOp& get, FallbackTime time, OpResult& result) const {
  const auto found = rows_.find(get.key);
  if (found == rows_.end()) {
    if (IsOver(result.expiry_ms, time.stored_ms)) result = {OpStatus::kNotFound};
    return;
  }
  const Row& row = found->second;
  if (!row.value || IsOver(row.expiry_ms, time.overlay_ms)) {
    result = {OpStatus::kNotFound};
    return;
  }
  result = {OpStatus::kOk, std::ssize(*row.value), row.base, row.expiry_ms};
  if (get.with_value) result.value = *row.value;
}

// The limits are those of `AnswerBatch`.
Payload FallbackOverlay::Read(const TxnBatch& batch, const Payload& stored, FallbackTime time,
                              const KvLimits& limits) const {
  std::vector<TxnResult> results = StoredResultsIn(stored);
  if (results.empty()) return stored;
  std::size_t next = 0;
  for (std::size_t spent = 0; next < results.size() && spent < QueryBudget(limits.max_range_bytes);
       ++next) {
    std::vector<OpResult>& rows = results[next].results;
    std::size_t bytes = 0;
    for (std::size_t i = 0; i < rows.size(); ++i) {
      Show(std::get<GetOp>(batch.txns[next].then[i]), time, rows[i]);
      if (const std::optional<std::string>& value = rows[i].value) bytes += value->size();
      if (rows.size() == 1 || bytes <= kTxnReplyFactor * limits.max_txn_bytes) continue;
      results[next].status = ReplyStatus::kTooBig;
      rows.clear();
    }
    spent += bytes;
  }
  results.resize(next);
  return FallbackReplyOf(results);
}

std::optional<FallbackOverlay::Evaluated> FallbackOverlay::Write(const TxnBatch& batch,
                                                                 const Payload& stored,
                                                                 FallbackTime time,
                                                                 const Version& base) const {
  std::vector<TxnResult> query = StoredResultsIn(stored);
  if (query.empty() || query.front().status != ReplyStatus::kOk) return std::nullopt;
  auto deleted = query.front().results.begin();
  std::map<std::string_view, EventualWrite> by_key;
  std::vector<TxnResult> results;
  for (const Txn& txn : batch.txns) {
    results.push_back({.revision = query.front().revision});
    for (const TxnOp& op : txn.then) {
      OpResult& result = results.back().results.emplace_back();
      if (const auto* const put = std::get_if<PutOp>(&op)) {
        by_key[put->key] = FallbackWriteOf(*put, batch.clock);
      } else if (const auto* const erase = std::get_if<DeleteOp>(&op)) {
        Show({erase->key, false}, time, *deleted);
        result.status = (deleted++)->status;
        if (const auto earlier = by_key.find(erase->key); earlier != by_key.end())
          result.status = earlier->second.value ? OpStatus::kOk : OpStatus::kNotFound;
        by_key[erase->key] = {erase->key, std::nullopt, 0, {}};
      } else {
        result.version = base;
      }
    }
  }
  EventualWrites writes;
  for (const auto& [key, write] : by_key) {
    const auto row = rows_.find(key);
    writes.emplace_back(write).replaced = row == rows_.end() ? base : row->second.base;
  }
  const Payload encoded(EncodeWrites(writes));
  return Evaluated{encoded, FallbackReplyOf(results), OverlayBytesOf(encoded, writes.size())};
}

}  // namespace quorate
