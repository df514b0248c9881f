#include "sim/check/eventual_txns.h"

#include <algorithm>
#include <set>
#include <span>
#include <vector>

namespace quorate::sim {
namespace {

ModelRows UnexpiredAt(ModelRows rows, std::uint64_t now_ms) {
  std::erase_if(rows, [now_ms](const auto& row) {
    return row.second.expiry_ms != 0 && row.second.expiry_ms <= now_ms;
  });
  return rows;
}

// Whether `is_right(rows, results)` holds for the rows of some time in the window.
template <class IsRight>
bool HoldsAtSomeTime(const KvReply& reply, const MergedRows& merged, const IsRight& is_right) {
  std::vector<TxnResult> results;
  if (!DecodeTxnResults(reply.results, results)) return false;
  std::set<std::uint64_t> times{merged.earliest_ms};
  for (const auto& [key, row] : merged.rows) {
    if (row.expiry_ms > merged.earliest_ms && row.expiry_ms <= merged.latest_ms)
      times.insert(row.expiry_ms);
  }
  return std::any_of(times.begin(), times.end(), [&](std::uint64_t now_ms) {
    return is_right(UnexpiredAt(merged.rows, now_ms), results);
  });
}

// A page may end early at a deleted or expired key. It must then be right for the range up to that key.
ModelTxn RunWithShortPages(Txn txn, const TxnResult& told, const ModelRows& rows, TxnRules rules) {
  if (!ShapeOf(txn).Fits(rules.sizes)) return RunReferenceTxn(txn, rows, rules);
  const std::span<TxnOp> ops =
      told.status == ReplyStatus::kOk ? std::span<TxnOp>(txn.then) : txn.otherwise;
  std::vector<std::size_t> shortened;
  for (std::size_t i = 0; i < std::min(ops.size(), told.results.size()); ++i) {
    auto* const range = std::get_if<RangeOp>(&ops[i]);
    const std::optional<std::string>& next = told.results[i].value;
    if (range == nullptr || !next || rows.contains(*next) || *next <= range->from ||
        (!range->to.empty() && *next >= range->to))
      continue;
    range->to = *next;
    rules.sizes.max_batch_bytes += next->size();  // the client did not send that key
    shortened.push_back(i);
  }
  ModelTxn expected = RunReferenceTxn(txn, rows, rules);
  for (const std::size_t i : shortened) {
    std::vector<OpResult>& results = expected.result.results;
    if (i < results.size() && !results[i].value) results[i].value = told.results[i].value;
  }
  return expected;
}

// The operations of one transaction on one key.
struct KeySteps {
  Txn txn;
  std::vector<OpResult> results;
};

bool StepsYield(const std::vector<KeySteps>& steps, ModelRows rows, const TxnClock& clock,
                const EntryWrites::Key& told) {
  std::optional<std::optional<ModelRow>> write;
  bool is_put = false;
  for (const KeySteps& step : steps) {
    const ModelTxn expected = RunReferenceTxn(step.txn, rows, {.clock = clock});
    if (expected.result.results != step.results) return false;
    is_put |= !ShapeOf(step.txn).puts.empty();
    for (const auto& [key, row] : expected.writes) {
      write.emplace(row);
      rows.erase(key);
      if (row) rows[key] = *row;
    }
  }
  return write == told.write && told.is_refresh == (write && *write && !is_put);
}

}  // namespace

bool IsRightReplyToReads(const TxnBatch& batch, const KvReply& reply, const MergedRows& merged,
                         const KvLimits& limits) {
  const auto is_right = [&](const ModelRows& rows, const std::vector<TxnResult>& results) {
    TxnRules rules{.clock = batch.clock,
                   .sizes = limits.txn_sizes(),
                   .max_range_rows = limits.max_range_rows,
                   .max_range_bytes = limits.max_range_bytes,
                   .is_query = true};
    if (results.empty() || results.size() > batch.txns.size()) return false;
    std::size_t bytes = 0;
    for (std::size_t i = 0; i < results.size(); ++i) {
      rules.stored_keys = CountSeenBy(batch.txns[i], results[i]).value_or(rows.size());
      if (rules.stored_keys < rows.size() || rules.stored_keys > merged.max_stored_keys)
        return false;
      ModelTxn expected = RunWithShortPages(batch.txns[i], results[i], rows, rules);
      expected.result.revision = results[i].revision;  // local to the node
      if (expected.result != results[i]) return false;
      bytes += std::max(expected.bytes_looked_up, expected.bytes_returned);
      // How much a refused transaction has looked up is not specified.
      if (results[i].status == ReplyStatus::kTooBig) bytes += BytesOfAQuery(limits);
    }
    return results.size() == batch.txns.size() || bytes >= BytesOfAQuery(limits);
  };
  return HoldsAtSomeTime(reply, merged, is_right);
}

bool IsRightReplyToWrites(const TxnBatch& batch, const KvReply& reply, const EntryWrites& entry) {
  std::vector<TxnResult> results;
  if (!DecodeTxnResults(reply.results, results) || results.size() > batch.txns.size()) return false;
  std::uint64_t bytes_returned = 0;
  std::uint64_t max_bytes_returned = 0;
  // Every operation concerns one key, so the keys can be checked one by one.
  std::map<std::string, std::vector<KeySteps>> steps;
  for (std::size_t i = 0; i < results.size(); ++i) {
    if (max_bytes_returned != 0 && bytes_returned >= max_bytes_returned) return false;
    // The limit on lookups depends on how much the node has merged of its own writes.
    if (results[i].status == ReplyStatus::kTooBig) continue;
    const TxnOps& ops = batch.txns[i].then;
    if (results[i].status != ReplyStatus::kOk || results[i].results.size() != ops.size())
      return false;
    std::map<std::string, KeySteps> of_txn;
    for (std::size_t at = 0; at < ops.size(); ++at) {
      if (const auto* const rest = std::get_if<BatchOp>(&ops[at]))
        max_bytes_returned = rest->max_reply_bytes;
      if (std::holds_alternative<BatchOp>(ops[at]) || std::holds_alternative<VersionOp>(ops[at]))
        continue;
      bytes_returned += results[i].results[at].value.value_or("").size();
      KeySteps& own =
          of_txn[ShapeOf({.compares = {}, .then = {ops[at]}, .otherwise = {}}).keys.at(0)];
      own.txn.then.push_back(ops[at]);
      own.results.push_back(results[i].results[at]);
    }
    for (auto& [key, own] : of_txn) steps[key].push_back(std::move(own));
  }
  if (results.size() < batch.txns.size() &&
      (max_bytes_returned == 0 || bytes_returned < max_bytes_returned))
    return false;
  std::set<std::uint64_t> times{entry.earliest_ms};
  for (const auto& one : entry.keys) {
    for (const std::optional<ModelRow>& row : one.second.before) {
      if (row && row->expiry_ms > entry.earliest_ms && row->expiry_ms <= entry.latest_ms)
        times.insert(row->expiry_ms);
    }
  }
  return std::any_of(times.begin(), times.end(), [&](std::uint64_t now_ms) {
    return std::all_of(entry.keys.begin(), entry.keys.end(), [&](const auto& one) {
      const auto& before = one.second.before;
      return std::any_of(before.begin(), before.end(), [&](const std::optional<ModelRow>& row) {
        const ModelRows rows = row ? ModelRows{{one.first, *row}} : ModelRows{};
        return StepsYield(steps[one.first], UnexpiredAt(rows, now_ms), batch.clock, one.second);
      });
    });
  });
}

}  // namespace quorate::sim
