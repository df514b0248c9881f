#include "storage/log/segment_verifier.h"

#include <algorithm>

namespace quorate {

absl::StatusOr<std::size_t> SegmentVerifier::Step(SegmentLog& log, std::size_t max_bytes) {
  if (!limit_) {
    if (absl::Status status = log.CheckAllFiles(); !status.ok()) return status;
    limit_ = log.end();
  }
  next_ = std::max(next_, SegmentPosition{log.first(), 0});
  std::size_t bytes = 0;
  while (next_ < *limit_) {
    const Segment& segment = log.segment(next_.segment);
    if (segment.health >= SegmentHealth::kDamaged || next_.at >= segment.end) {
      next_ = {next_.segment + 1, 0};
      continue;
    }
    if (bytes > 0 && bytes >= max_bytes) return bytes;
    const absl::StatusOr<std::size_t> read = VerifyRecords(log, max_bytes - bytes);
    if (absl::IsDataLoss(read.status())) {
      const bool is_mismatch = read.status().message() == SegmentFiles::kMismatch;
      log.NoteDamage(next_,
                     is_mismatch ? SegmentFiles::kMismatch : "read error at or after this byte");
    } else if (!read.ok()) {
      return read.status();
    }
    bytes += read.value_or(0);
  }
  if (absl::Status status = log.CheckAllFiles(); !status.ok()) return status;
  done_ = true;
  return bytes;
}

absl::StatusOr<std::size_t> SegmentVerifier::VerifyRecords(SegmentLog& log, std::size_t max_bytes) {
  const Segment& segment = log.segment(next_.segment);
  const std::uint32_t begin = next_.at;
  // Recovery also has to read the place of the next record.
  const auto available = static_cast<std::size_t>(
      std::min<std::uint64_t>(segment.end + kRecordHeaderBytes, segment.file.size) - begin);
  const auto read = [&](std::size_t size, SegmentFiles::IsIntact is_intact) {
    return log.files().ReadVerified({segment.file.id, begin, std::min(size, available)},
                                    SegmentFiles::Cache::kBypass, is_intact);
  };
  const auto has_record = [this](std::string_view bytes) {
    return DecodeSegmentRecord(bytes, next_).has_value();
  };
  std::size_t first_bytes = 0;
  absl::StatusOr<std::string> bytes =
      read(std::max<std::size_t>(max_bytes, kRecordHeaderBytes), [&](std::string_view start) {
        first_bytes = StatedRecordBytes(start, next_).value_or(0);
        return (first_bytes > start.size() && first_bytes <= available) || has_record(start);
      });
  if (bytes.ok() && first_bytes > bytes->size()) bytes = read(first_bytes, has_record);
  if (!bytes.ok()) return bytes.status();
  while (next_.at < segment.end && next_.at - begin < bytes->size()) {
    const std::optional<SegmentRecord> record =
        DecodeSegmentRecord(std::string_view(*bytes).substr(next_.at - begin), next_);
    if (!record) break;
    next_.at = record->end();
  }
  // A later record may just be incomplete in this buffer. It is the first one of the next read.
  return bytes->size();
}

}  // namespace quorate
