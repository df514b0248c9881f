// sim/history/reference_txn.h — what a transaction must do, on a plain copy of the rows.
//
// Model: written from the contracts in engine/kv/txn.h and txn_evaluator.h. It shares their types and codec and no logic.
//   This is the only part of the simulator's checkers that knows the individual operations.
// Cost: a copy of the rows that the caller passes.
#pragma once
#include <cstddef>
#include <cstdint>
#include <limits>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "engine/history/request.h"
#include "engine/kv/txn.h"

namespace quorate::sim {

// What can be told about a transaction without running it. It covers the compares and both branches.
struct TxnShape {
  std::vector<std::string> keys;                                    // with repetitions
  std::vector<std::pair<std::string, std::string>> puts;            // key and value
  std::vector<std::pair<std::string, std::string>> deleted_ranges;  // from and to
  std::size_t operations = 0;
  SizeLimits sizes;  // the smallest limits that admit it
  bool writes = false;
  bool is_blind = true;
  bool is_mergeable =
      false;  // an eventual namespace with last-writer-wins hashes takes it as a write
  bool suits_procedure = true;
  std::vector<std::string>
      refreshed;  // keys whose expiry time it sets without a condition, or removes
  std::vector<std::string>
      rewritten;                  // keys whose fields it changes, or that it renames from or to
  bool has_unnamed_keys = false;  // a range or a count
  bool sets_expiry = false;
  bool has_relative_ttl = false;
  bool is_history = false;
  // Of a history request that concerns nothing but single keys: all of them.
  std::optional<std::vector<std::string>> history_keys = {};
  // Beyond one for each operation: those that a restart of the history skips, or that a lease's expiry makes.
  std::size_t extra_revisions = 0;

  bool Fits(const SizeLimits& limits) const;
};
TxnShape ShapeOf(const Txn& txn);
// nullopt: it is no well-formed history request. The steps point into the same bytes as `txn`.
std::optional<history::Steps> HistoryStepsOf(const Txn& txn);

struct ModelRow {
  std::string value;
  Version version = {};
  std::uint64_t expiry_ms = 0;
  friend bool operator==(const ModelRow&, const ModelRow&) = default;
};
using ModelRows = std::map<std::string, ModelRow, std::less<>>;

// The rows with which an eventual era ends.
struct EraOutcome {
  std::vector<ReplyRow> rows = {};  // without a value: the era deleted the key
  // The keys that the era wrote. A TTL refresh is a write, although it keeps the row's version.
  std::set<std::string> written = {};
  std::map<std::string, Version> refreshed = {};  // the last refresh of each of the rows
  std::set<std::string> collected = {};           // the deleted keys whose tombstones are gone
};

inline constexpr std::size_t kAnySize = std::numeric_limits<std::uint32_t>::max();
inline constexpr SizeLimits kAnySizes{kAnySize, kAnySize, kAnySize, kAnySize};

struct TxnRules {
  TxnClock clock = {};
  Version version = {};  // of the rows that it writes
  SizeLimits sizes = kAnySizes;
  std::size_t max_range_rows = kAnySize;
  std::size_t max_range_bytes = kAnySize;
  std::size_t bytes_returned = 0;  // by the earlier transactions of its batch
  std::uint64_t stored_keys = 0;
  bool is_query = false;  // then a lone get or range is never too big
};

struct ModelTxn {
  TxnResult result;                                            // without its revision
  std::map<std::string, std::optional<ModelRow>> writes = {};  // nullopt: a delete
  std::size_t bytes_returned = 0;
  std::size_t bytes_looked_up = 0;
  std::map<std::string, std::int64_t> leases = {};  // of these writes
  std::set<std::string> given_values = {};          // the keys that got more than an expiry time
  BatchOp batch = {};
  bool deletes_range = false;
};
// `rows`: the present rows, or at least those that the transaction can reach.
ModelTxn RunReferenceTxn(const Txn& txn, ModelRows rows, const TxnRules& rules);

// A query ends with the transaction that reaches this many bytes, looked up or returned.
constexpr std::size_t BytesOfAQuery(const KvLimits& limits) { return 4 * limits.max_range_bytes; }

// The reply to a batch with these results. Requires: there is at least one.
KvReply ReplyToBatch(const std::vector<TxnResult>& results);

// The operations that have run, except for empty ranges.
Txn ExecutedPartOf(const Txn& txn, const TxnResult& result);
// What the results say about stored rows. An absent key has version {}; a value that was not requested is nullopt.
std::vector<ReplyRow> RowsSeenBy(const Txn& txn, const TxnResult& result);
// The first count of keys among the results.
std::optional<std::uint64_t> CountSeenBy(const Txn& txn, const TxnResult& result);

}  // namespace quorate::sim
