// storage/log/segment_survey.h — the first step of recovery: matching files to segments.
//
// Model: a file's header names its segment. Where headers are lost or duplicated, a checkpoint
//   supplies the range of live segments, and each is matched to the file with most of its records.
// Invariants: no file is changed.
// Errors: DataLoss if a segment that no checkpoint covers is missing or truncated;
//   FailedPrecondition for a later format; those of the files, except DataLoss.
#pragma once
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <map>
#include "absl/status/statusor.h"
#include "storage/log/segment_layout.h"
#include "storage/log/segment_record.h"

namespace quorate {

// The start of a file, with zeros in place of the blocks that cannot be read.
struct FileImage {
  std::string bytes;
  std::vector<std::pair<std::size_t, std::size_t>> unreadable;  // [begin, end)

  bool IsReadable(std::size_t begin, std::size_t end) const;
};
absl::StatusOr<FileImage> ReadFileImage(SegmentFiles& files, std::uint32_t id, std::uint64_t size);

struct SegmentSurvey {
  SegmentLayout layout;  // without the ends of segments and the last record
  std::map<std::uint32_t, SegmentHeader> headers;
  // The one given, unless its segment has been retired: later changes are then lost with it.
  std::optional<SegmentCheckpoint> checkpoint;
  absl::Status damage;
};
absl::StatusOr<SegmentSurvey> SurveySegments(SegmentFiles& files, std::size_t segment_bytes,
                                             std::optional<SegmentCheckpoint> checkpoint);

}  // namespace quorate
