// storage/compaction_shape.h — chooses RocksDB's level sizes from the size of the data.
//
// Model: a flush adds one file to level 0, and compacting level 0 rewrites all of level 1. RocksDB's defaults rewrite each
//   row of a gigabyte about seven times. Here a store of up to `kMaxFirstLevelBytes` stays in level 1, and level 0 may grow
//   almost as large before it is compacted, which rewrites a row about twice.
// Limits: level 0, the other levels and the output of a compaction together stay below three times the data. On a disk with little
//   space level 0 stays small, because compactions are disabled once the disk may be too small for one (rocks_reclaimer.h).
#pragma once
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>

namespace quorate {

inline constexpr std::uint64_t kMaxFirstLevelBytes = std::uint64_t{1536} << 20;
inline constexpr std::uint64_t kLargestCompactionBytes = 2 * kMaxFirstLevelBytes;
inline constexpr int kMinLevel0Files = 4;
inline constexpr int kMaxLevel0Files = 16;  // a lookup checks the filter of each

struct CompactionShape {
  int level0_files = kMinLevel0Files;  // that start a compaction
  std::uint64_t level1_bytes = kMaxFirstLevelBytes;
  friend bool operator==(const CompactionShape&, const CompactionShape&) = default;
};

// `level_bytes`: from level 1 on. `file_bytes`: of a typical file of level 0. `spare_bytes`: free on the disk, or in level 0.
inline CompactionShape ChooseCompactionShape(std::span<const std::uint64_t> level_bytes,
                                             std::uint64_t file_bytes, std::uint64_t spare_bytes) {
  constexpr std::uint64_t kReserveBytes = std::uint64_t{1} << 30;  // for the log, and for flushes
  constexpr std::uint64_t kStep = std::uint64_t{256} << 20;
  std::uint64_t data_bytes = 0;
  std::uint64_t deeper_bytes = 0;
  // RocksDB puts a flushed file into the deepest level that it can reach without overlap, so the first few flushes each end up in
  // a level of their own. Such a level does not mean that the data has outgrown level 1.
  bool is_one_level = true;
  for (std::size_t i = 0; i < level_bytes.size(); ++i) {
    data_bytes = std::max(data_bytes, level_bytes[i]);
    if (i == 0) continue;
    deeper_bytes += level_bytes[i];
    is_one_level &= level_bytes[i] < kStep;
  }
  // A compaction needs as much free space as its input takes, so level 0 counts twice.
  const std::uint64_t needed_bytes =
      std::min(data_bytes, kLargestCompactionBytes) + kReserveBytes + 6 * file_bytes;
  const std::uint64_t level0_bytes =
      std::min(is_one_level ? data_bytes / 8 * 7 - std::min(deeper_bytes, data_bytes / 8 * 3)
                            : data_bytes / 2,
               (spare_bytes - std::min(spare_bytes, needed_bytes)) / 2);
  CompactionShape shape;
  shape.level0_files = static_cast<int>(std::clamp<std::uint64_t>(
      level0_bytes / std::max<std::uint64_t>(file_bytes, 1), kMinLevel0Files, kMaxLevel0Files));
  if (!is_one_level)
    shape.level1_bytes = std::clamp(data_bytes / 4 / kStep * kStep, kStep, kMaxFirstLevelBytes);
  return shape;
}

}  // namespace quorate
