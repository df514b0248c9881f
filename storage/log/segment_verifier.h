// storage/log/segment_verifier.h — reads the records of a segment log back, in bounded steps.
//
// Model: a pass covers the records that were written before its first step, and checks at both
//   ends that all files exist with their size. Damage is noted in the log.
// Errors: those of the files, except DataLoss; the step can be retried. Threads: none.
#pragma once
#include <optional>

#include "absl/status/statusor.h"
#include "storage/log/segment_log.h"

namespace quorate {

class SegmentVerifier {
 public:
  // Reads about `max_bytes`, and at least one record. Returns the bytes read. Requires: !done().
  absl::StatusOr<std::size_t> Step(SegmentLog& log, std::size_t max_bytes);
  bool done() const { return done_; }

 private:
  absl::StatusOr<std::size_t> VerifyRecords(SegmentLog& log, std::size_t max_bytes);

  std::optional<SegmentPosition> limit_;  // set by the first step
  SegmentPosition next_;
  bool done_ = false;
};

}  // namespace quorate
