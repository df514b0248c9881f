// engine/history/evaluator.h — runs one request of request.h.
//
// Model: an `If` first decides all of its compares, then checks the steps of the chosen branches, and then runs them.
// Limits: a request is kTooBig if its compares, reads and erases together visit more than max_batch_operations present
//   keys or kTxnReadFactor times max_batch_bytes of their values, or if it returns more bytes of keys and values than
//   `reply_space`. A query that is one `Read` has no such limits: it pauses instead.
// Errors: a status from the state store.
#pragma once
#include <string_view>

#include "absl/status/status.h"
#include "engine/history/recorder.h"
#include "engine/kv/txn_batch.h"

namespace quorate::history {

// Both overwrite `effect`, and leave its `writes` empty.
absl::Status ApplyRequest(std::string_view request, const TxnContext& context, Recorder& recorder,
                          RangeKeys& keys, TxnEffect& effect);
absl::Status AnswerRequest(std::string_view request, const TxnContext& context,
                           const RowOverlay& rows, const KvMeta& meta, TxnEffect& effect);

}  // namespace quorate::history
