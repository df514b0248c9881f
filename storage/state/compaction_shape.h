// storage/state/compaction_shape.h — chooses, from the size of the data, when RocksDB compacts level 0 and how large the next level is.
//
// Model: a flush adds one file to level 0. Compacting level 0 rewrites all of the *base level*, the next one that has files.
//   RocksDB's defaults rewrite each row of a gigabyte about seven times. Here a store of up to `kMaxBaseLevelBytes` stays in
//   the base level, and level 0 may grow almost as large before it is compacted, which rewrites a row about twice.
//   Small flushes would reach the limit on files long before that, so they are *merged* into larger files of level 0.
//   The nodes of a cluster flush the same writes, so their limits differ a little. Otherwise all would compact at once.
// Limits: level 0, the other levels and the output of a compaction together stay below three times the data. On a disk with little
//   space level 0 stays small, because compactions are disabled once the disk may be too small for one (rocks_reclaimer.h).
#pragma once
#include <cstddef>
#include <cstdint>
#include <vector>

namespace quorate {

inline constexpr std::uint64_t kMaxBaseLevelBytes = std::uint64_t{1536} << 20;
inline constexpr std::uint64_t kLargestCompactionBytes = 2 * kMaxBaseLevelBytes;
inline constexpr int kMinLevel0Files = 4;
inline constexpr int kMaxLevel0Files = 16;  // a lookup checks the filter of each
inline constexpr int kSlowdownLevel0Files = 2 * kMaxLevel0Files;  // RocksDB then delays writes

// RocksDB would block a write here, for as long as compactions fail. Writes are held back a few files earlier.
inline constexpr int kStopLevel0Files = 3 * kMaxLevel0Files;
inline constexpr int kHoldBackLevel0Files = kStopLevel0Files - 8;

// In bytes, except for the last two.
struct LevelSizes {
  std::vector<std::uint64_t> level0_files;  // that no compaction has taken; the newest first
  std::vector<std::uint64_t> levels;        // from level 1 on
  std::uint64_t spare = 0;                  // free on the disk, or in level 0
  std::uint64_t level0_tombstones = 0;
  std::size_t stagger =
      0;  // five consecutive numbers give five different limits; 0 gives the highest
};

struct CompactionShape {
  int level0_files = kMaxLevel0Files;  // that start a compaction
  std::uint64_t base_level_bytes = kMaxBaseLevelBytes;
  friend bool operator==(const CompactionShape&, const CompactionShape&) = default;
};

// It holds until the next flush.
CompactionShape ChooseCompactionShape(const LevelSizes& sizes);
// How many of the newest files of level 0 to merge now; 0: none.
std::size_t ChooseFilesToMerge(const LevelSizes& sizes);

}  // namespace quorate
