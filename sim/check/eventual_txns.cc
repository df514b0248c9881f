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

// The operations of one transaction on one group of keys.
struct KeySteps {
  Txn txn;
  std::vector<OpResult> results;
};

// A rename joins the groups of its two keys. Any other key is a group by itself.
class KeyGroups {
 public:
  explicit KeyGroups(const TxnBatch& batch) {
    for (const Txn& txn : batch.txns) {
      for (const TxnOp& op : txn.then) {
        const auto* const rename = std::get_if<RenameOp>(&op);
        if (rename != nullptr && NameOf(rename->key) != NameOf(rename->to))
          joined_.emplace(NameOf(rename->key), NameOf(rename->to));
      }
    }
  }
  std::string NameOf(std::string_view key) const {
    const auto next = joined_.find(key);
    return next == joined_.end() ? std::string(key) : NameOf(next->second);
  }

 private:
  std::map<std::string, std::string, std::less<>> joined_;
};

struct GroupInEntry {
  std::vector<KeySteps> steps;
  std::vector<std::pair<std::string, EntryWrites::Key>> keys;
};

bool StepsYield(const GroupInEntry& group, ModelRows rows, const TxnClock& clock) {
  std::map<std::string, std::optional<std::optional<ModelRow>>> writes;
  std::set<std::string> given_values;
  for (const KeySteps& step : group.steps) {
    ModelTxn expected = RunReferenceTxn(step.txn, rows, {.clock = clock});
    if (expected.result.results != step.results) return false;
    given_values.merge(expected.given_values);
    for (const auto& [key, row] : expected.writes) {
      writes[key].emplace(row);
      rows.erase(key);
      if (row) rows[key] = *row;
    }
  }
  return std::ranges::all_of(group.keys, [&](const auto& one) {
    const std::optional<std::optional<ModelRow>>& write = writes[one.first];
    return write == one.second.write &&
           one.second.is_refresh == (write && *write && !given_values.contains(one.first));
  });
}

// Tries each row that the keys from `next` on may have had. `rows` has those of the earlier keys.
bool StepsYieldOnSomeRows(const GroupInEntry& group, std::size_t next, const ModelRows& rows,
                          const TxnClock& clock, std::uint64_t now_ms) {
  if (next == group.keys.size()) return StepsYield(group, UnexpiredAt(rows, now_ms), clock);
  return std::ranges::any_of(group.keys[next].second.before, [&](const auto& row) {
    ModelRows more = rows;
    if (row) more[group.keys[next].first] = *row;
    return StepsYieldOnSomeRows(group, next + 1, more, clock, now_ms);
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
  // Every operation concerns one group of keys, so the groups can be checked one by one.
  const KeyGroups key_groups(batch);
  std::map<std::string, GroupInEntry> groups;
  for (const auto& one : entry.keys) groups[key_groups.NameOf(one.first)].keys.emplace_back(one);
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
      KeySteps& own = of_txn[key_groups.NameOf(ShapeOf({{}, {ops[at]}, {}}).keys.at(0))];
      own.txn.then.push_back(ops[at]);
      own.results.push_back(results[i].results[at]);
    }
    for (auto& [name, own] : of_txn) groups[name].steps.push_back(std::move(own));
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
    return std::ranges::all_of(groups, [&](const auto& one) {
      return StepsYieldOnSomeRows(one.second, 0, {}, batch.clock, now_ms);
    });
  });
}

}  // namespace quorate::sim
