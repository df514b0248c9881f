// storage/log/segment_layout.h — which file holds which segment of a log.
//
// Model: recovery produces a layout without changing a file, and the writer continues from it.
#pragma once
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "storage/log/segment_files.h"

namespace quorate {

// Only the file of a healthy segment is appended to or reused.
enum class SegmentHealth : std::uint8_t {
  kHealthy,
  kBadSectors,  // the records are intact, but other parts of the file are unreadable
  kDamaged,     // the segment must be retired
  kMissing,     // likewise, and it has no file
};

struct Segment {
  SegmentFiles::File file;
  std::uint32_t end = 0;  // of its records
  SegmentHealth health = SegmentHealth::kHealthy;
};

struct SegmentLayout {
  std::uint32_t first = 1;       // the number of the first of `segments`
  std::deque<Segment> segments;  // that the newest header lists as live; empty for a new store
  std::vector<SegmentFiles::File> spares;
  std::vector<std::uint32_t> discarded;  // files to remove
  std::vector<std::uint32_t> damaged;    // files to set aside
  std::uint32_t last_file = 0;           // the greatest file ID in use
  std::uint32_t last_record_at = 0;      // in the newest segment
  std::uint32_t last_record_crc = 0;
};

struct RecoveredSegments {
  SegmentLayout layout;
  // To be written to the newest segment and synced before anything else: the recovered records
  // that may not be durable, and zeros over the records of a torn tail.
  std::uint32_t rewrite_at = 0;
  std::string rewrite;
  // Where the segment before the newest ends, unless its link there is known to be durable.
  std::optional<std::uint32_t> previous_end;
  absl::Status damage;  // the first that recovery skipped
};

}  // namespace quorate
