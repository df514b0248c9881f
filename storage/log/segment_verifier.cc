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
      log.NoteDamage(next_, "read error at or after this byte");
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
  const auto read = [&](std::size_t size) {
    return log.files().ReadUncached(segment.file.id, begin, std::min(size, available));
  };
  absl::StatusOr<std::string> bytes = read(std::max<std::size_t>(max_bytes, kRecordHeaderBytes));
  if (!bytes.ok()) return bytes.status();
  const std::size_t first_bytes = StatedRecordBytes(*bytes, next_).value_or(0);
  if (first_bytes > bytes->size() && first_bytes <= available) bytes = read(first_bytes);
  if (!bytes.ok()) return bytes.status();
  while (next_.at < segment.end && next_.at - begin < bytes->size()) {
    const std::optional<SegmentRecord> record =
        DecodeSegmentRecord(std::string_view(*bytes).substr(next_.at - begin), next_);
    if (!record) break;
    next_.at = record->end();
  }
  // A later record may just be incomplete in this buffer. It is the first one of the next read.
  if (next_.at == begin) log.NoteDamage(next_, "checksum mismatch");
  return bytes->size();
}

}  // namespace quorate
