#include "storage/state/compaction_shape.h"

#include <algorithm>
#include <array>
#include <numeric>

namespace quorate {
namespace {

constexpr std::uint64_t kLevelStepBytes = std::uint64_t{256} << 20;
// Below this, compacting level 0 is cheap enough.
constexpr std::uint64_t kMinBytesForMerges = std::uint64_t{16} << 20;
// Flushes continue during a merge, so it starts before the limit on files.
constexpr std::size_t kFilesToStartMerge = kMaxLevel0Files - 4;
constexpr std::size_t kMinMergedFiles = 4;
// Scans step over tombstones, and merges keep them. With this many, merges no longer postpone the compaction that removes them.
constexpr std::uint64_t kMaxMergedTombstones = 500'000;

// Neighbours are far apart, because most clusters have three nodes.
constexpr std::array<std::uint64_t, 5> kStaggeredPercent = {100, 80, 90, 95, 85};

std::uint64_t Staggered(const LevelSizes& sizes, std::uint64_t limit) {
  return limit - limit * (100 - kStaggeredPercent[sizes.stagger % kStaggeredPercent.size()]) / 100;
}

struct LevelSummary {
  std::uint64_t data_bytes = 0;    // of the largest level
  std::uint64_t deeper_bytes = 0;  // below the base level
  // Earlier releases left the first few flushes in a deep level each. Such a level does not mean that the data has outgrown the
  // base level.
  bool is_one_level = true;
};

LevelSummary SummarizeLevels(const LevelSizes& sizes) {
  LevelSummary summary;
  for (const std::uint64_t bytes : sizes.levels) {
    if (summary.data_bytes > 0) {
      summary.deeper_bytes += bytes;
      summary.is_one_level &= bytes < kLevelStepBytes;
    }
    summary.data_bytes = std::max(summary.data_bytes, bytes);
  }
  return summary;
}

std::uint64_t NewestFileBytes(const LevelSizes& sizes) {
  return sizes.level0_files.empty() ? 0 : sizes.level0_files.front();
}

// How many more bytes level 0 may take.
std::uint64_t Level0Headroom(const LevelSizes& sizes) {
  constexpr std::uint64_t kReserveBytes = std::uint64_t{1} << 30;  // for the log, and for flushes
  const auto [data, deeper, is_one_level] = SummarizeLevels(sizes);
  const std::uint64_t needed =
      std::min(data, kLargestCompactionBytes) + kReserveBytes + 6 * NewestFileBytes(sizes);
  // A compaction needs as much free space as its input takes, so level 0 counts twice.
  const std::uint64_t allowed = std::min(
      Staggered(sizes, is_one_level ? data / 8 * 7 - std::min(deeper, data / 8 * 3) : data / 2),
      (sizes.spare - std::min(sizes.spare, needed)) / 2);
  const std::uint64_t used =
      std::accumulate(sizes.level0_files.begin(), sizes.level0_files.end(), std::uint64_t{0});
  return allowed - std::min(allowed, used);
}

}  // namespace

CompactionShape ChooseCompactionShape(const LevelSizes& sizes) {
  CompactionShape shape;
  if (Level0Headroom(sizes) < NewestFileBytes(sizes)) shape.level0_files = kMinLevel0Files;
  if (const LevelSummary summary = SummarizeLevels(sizes); !summary.is_one_level)
    shape.base_level_bytes =
        Staggered(sizes, std::clamp(summary.data_bytes / 4 / kLevelStepBytes * kLevelStepBytes,
                                    kLevelStepBytes, kMaxBaseLevelBytes));
  return shape;
}

// An older file joins only if the result is at least twice as large, so that a row is merged only a few times.
std::size_t ChooseFilesToMerge(const LevelSizes& sizes) {
  const std::vector<std::uint64_t>& files = sizes.level0_files;
  if (files.size() < Staggered(sizes, kFilesToStartMerge) ||
      sizes.level0_tombstones >= kMaxMergedTombstones ||
      SummarizeLevels(sizes).data_bytes < kMinBytesForMerges)
    return 0;
  const std::uint64_t headroom = Level0Headroom(sizes);
  std::size_t count = 0;
  for (std::uint64_t bytes = 0; count < files.size(); bytes += files[count++]) {
    const bool is_too_large = count >= kMinMergedFiles && files[count] > bytes;
    if (is_too_large || bytes + files[count] > headroom) break;
  }
  return count < kMinMergedFiles ? 0 : count;
}

}  // namespace quorate
