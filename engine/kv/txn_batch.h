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
#include "engine/kv/prepared_rows.h"
#include "engine/kv/tombstone_runs.h"
#include "engine/kv/txn_evaluator.h"
#include "engine/late/submitter.h"
#include "engine/rows/overlay.h"

namespace quorate {
namespace history {
class Recorder;
}  // namespace history

// Writes to the recorder's rows, and raises the revision once for each transaction that changes a row. A transaction that exceeds the
// quota changes nothing. Plain writes keep the `submitter`, unless it is nullptr.
absl::StatusOr<std::string> ApplyBatch(const TxnBatch& batch, TxnContext context,
                                       history::Recorder& recorder, RangeKeys& keys,
                                       KeyClaims& claims, const Submitter* submitter = nullptr);

// Each transaction has the whole `reply_space`, and the batch stops early at its `QueryBudget`. kMalformed if one writes.
// Ranges of an eventual namespace use and extend `runs`, which must be those of the same state.
absl::StatusOr<std::string> AnswerBatch(const TxnBatch& batch, const TxnContext& context,
                                        const RowOverlay& rows, const KvMeta& meta,
                                        TombstoneRuns* runs = nullptr);

// The same for one transaction. Requires: it does not write.
absl::StatusOr<TxnResult> AnswerTxn(const Txn& txn, const TxnContext& context,
                                    const RowOverlay& rows, const KvMeta& meta,
                                    TombstoneRuns* runs = nullptr);

struct BlindBatch {
  EventualWrites writes;  // the last of each key; they point into the batch, and into `values`
  std::list<std::string> values;  // that refreshes and hash writes have copied
  std::string reply;
};
// Evaluates over `rows` and this node's writes that are not merged yet. Requires: every transaction is mergeable or only gets.
// A transaction is kTooBig if the values that the batch copies would exceed max_batch_bytes.
absl::StatusOr<BlindBatch> PrepareBatch(const TxnBatch& batch, TxnContext context, RowOverlay& rows,
                                        const PreparedRows& prepared, const KvMeta& meta);

}  // namespace quorate
