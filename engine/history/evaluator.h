// engine/history/evaluator.h — runs one request of request.h.
//
// Model: an `If` first decides all of its compares, then checks the steps of the chosen branches, and then runs them.
// Limits: a request is kTooBig if its compares, reads and erases together visit more than max_batch_operations present
//   keys or kTxnReadFactor times max_batch_bytes of their values, or if it returns more bytes of keys and values than
//   `reply_space`. In a query only compares count, and a long `Read` pauses instead.
// Errors: a status from the state store.
#pragma once
#include <cstddef>
#include <span>

#include "absl/status/statusor.h"
#include "engine/history/recorder.h"
#include "engine/history/request.h"

namespace quorate::history {

struct Evaluation {
  Result result = {};
  // Either means that it has changed nothing, and has no result.
  bool is_too_big = false;
  bool is_over_quota = false;
  std::size_t read_bytes = 0;   // of stored values
  std::size_t reply_bytes = 0;  // used of `reply_space`
};

absl::StatusOr<Evaluation> ApplyRequest(std::span<const Step> steps, const TxnContext& context,
                                        Recorder& recorder, RangeKeys& keys);
absl::StatusOr<Evaluation> AnswerRequest(std::span<const Step> steps, const TxnContext& context,
                                         const RowOverlay& rows, const KvMeta& meta);

}  // namespace quorate::history
