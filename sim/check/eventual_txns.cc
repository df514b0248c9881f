#include "sim/check/eventual_txns.h"

#include <algorithm>
#include <set>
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
      ModelTxn expected = RunReferenceTxn(batch.txns[i], rows, rules);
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

bool IsRightReplyToWrites(const TxnBatch& batch, const KvReply& reply, const ModelWrites& writes,
                          const MergedRows& merged) {
  const auto is_right = [&](ModelRows rows, const std::vector<TxnResult>& results) {
    if (results.size() != batch.txns.size()) return false;
    ModelWrites expected_writes;
    for (std::size_t i = 0; i < results.size(); ++i) {
      // The limit on lookups depends on how much the node has merged of its own writes.
      if (results[i].status == ReplyStatus::kTooBig) continue;
      ModelTxn expected = RunReferenceTxn(batch.txns[i], rows, {.clock = batch.clock});
      expected.result.revision = results[i].revision;
      if (expected.result != results[i]) return false;
      for (const auto& [key, row] : expected.writes) {
        expected_writes[key] = row;
        rows.erase(key);
        if (row) rows[key] = *row;
      }
    }
    return expected_writes == writes;
  };
  return HoldsAtSomeTime(reply, merged, is_right);
}

}  // namespace quorate::sim
