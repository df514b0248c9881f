// engine/kv/txn_batch.h — a batch of transactions on a namespace's rows.
//
// Model: the three ways in which the state machine runs a batch: as a log entry of a strong era, as a read, and as a
//   write of an eventual era. Each returns an encoded KvReply.
// Errors: a status from the state store.
#pragma once
#include <list>
#include <string>

#include "absl/status/statusor.h"
#include "engine/eventual/entry.h"
#include "engine/kv/claims.h"
#include "engine/kv/executor.h"
#include "engine/kv/prepared_rows.h"
#include "engine/kv/txn_evaluator.h"

namespace quorate {
namespace history {
class Recorder;
}  // namespace history

// Holds the keys that ranges have found. It must outlive the overlay, which points to them.
using RangeKeys = std::list<std::string>;

// Writes to the recorder's rows, and raises the revision once for each transaction that changes a row. A transaction that exceeds the
// quota changes nothing.
absl::StatusOr<std::string> ApplyBatch(const TxnBatch& batch, TxnContext context,
                                       history::Recorder& recorder, RangeKeys& keys,
                                       KeyClaims& claims);

// A query stops after the transaction with which it has looked up this many bytes of values, or returned as many.
constexpr std::size_t QueryBudget(std::size_t max_range_bytes) { return 4 * max_range_bytes; }

// Each transaction has the whole `reply_space`. kMalformed if one writes.
absl::StatusOr<std::string> AnswerBatch(const TxnBatch& batch, const TxnContext& context,
                                        const RowOverlay& rows, const KvMeta& meta);

struct BlindBatch {
  EventualWrites writes;  // the last of each key; they point into the batch, and into `values`
  std::list<std::string> values;  // that refreshes have copied
  std::string reply;
};
// Evaluates over `rows` and this node's writes that are not merged yet. Requires: every transaction is mergeable.
// A transaction is kTooBig if the values that the batch refreshes would exceed max_batch_bytes.
absl::StatusOr<BlindBatch> PrepareBatch(const TxnBatch& batch, TxnContext context, RowOverlay& rows,
                                        const PreparedRows& prepared, const KvMeta& meta);

}  // namespace quorate
