// When level 0 of the state store is merged or compacted, on a model of RocksDB's files.
#include "storage/state/compaction_shape.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <numeric>
#include <set>
#include <span>
#include <utility>

namespace quorate::compaction_shape_test {
namespace {

constexpr std::uint64_t kMiB = std::uint64_t{1} << 20;
constexpr std::uint64_t kLargeDisk = 1'000'000 * kMiB;

std::uint64_t SumOf(std::span<const std::uint64_t> files) {
  return std::accumulate(files.begin(), files.end(), std::uint64_t{0});
}

LevelSizes StoreOf(std::vector<std::uint64_t> levels_mib, std::uint64_t spare = kLargeDisk) {
  for (std::uint64_t& size : levels_mib) size *= kMiB;
  return {.level0_files = {}, .levels = std::move(levels_mib), .spare = spare};
}

// From an empty level 0 until RocksDB would compact it. No row is overwritten meanwhile.
struct Cycle {
  std::uint64_t flushes = 0;
  std::uint64_t merged_bytes = 0;
  std::uint64_t peak_bytes = 0;  // of level 0, with the output of a merge
};

Cycle RunCycle(LevelSizes sizes, std::uint64_t flush_bytes) {
  Cycle cycle;
  std::vector<std::uint64_t>& files = sizes.level0_files;
  for (;;) {
    files.insert(files.begin(), flush_bytes);
    ++cycle.flushes;
    cycle.peak_bytes = std::max(cycle.peak_bytes, SumOf(files));
    if (std::ssize(files) >= ChooseCompactionShape(sizes).level0_files) return cycle;
    const std::size_t count = ChooseFilesToMerge(sizes);
    if (count == 0) continue;
    const std::uint64_t merged = SumOf(std::span(files).first(count));
    cycle.merged_bytes += merged;
    cycle.peak_bytes = std::max(cycle.peak_bytes, SumOf(files) + merged);
    files.erase(files.begin() + 1, files.begin() + static_cast<std::ptrdiff_t>(count));
    files.front() = merged;
  }
}

TEST(CompactionShape, Level0GrowsWithTheData) {
  const auto flushes = [](std::uint64_t base_mib, std::uint64_t deeper_mib) {
    return RunCycle(StoreOf({base_mib, deeper_mib}), 64 * kMiB).flushes;
  };
  EXPECT_EQ(flushes(0, 0), 4U);
  EXPECT_EQ(flushes(100, 0), 4U);
  EXPECT_EQ(flushes(1024, 0), 14U);
  EXPECT_EQ(flushes(0, 1024), 14U);
  EXPECT_EQ(flushes(200, 1024), 8U);
}

TEST(CompactionShape, NodesWithTheSameWritesCompactAtDifferentTimes) {
  std::set<std::uint64_t> flushes;
  std::set<std::uint64_t> base_bytes;
  for (std::size_t stagger = 7; stagger < 12; ++stagger) {
    LevelSizes one_level = StoreOf({1024});
    LevelSizes two_levels = StoreOf({1000, 100'000});
    one_level.stagger = two_levels.stagger = stagger;
    flushes.insert(RunCycle(one_level, 16 * kMiB).flushes);
    base_bytes.insert(ChooseCompactionShape(two_levels).base_level_bytes);
  }
  EXPECT_EQ(flushes.size(), 5U);
  EXPECT_EQ(base_bytes.size(), 5U);
  EXPECT_EQ(*base_bytes.rbegin(), kMaxBaseLevelBytes);
}

TEST(CompactionShape, TheBaseLevelShrinksOnceTheDataHasOutgrownIt) {
  const auto base_bytes = [](std::vector<std::uint64_t> levels_mib) {
    return ChooseCompactionShape(StoreOf(std::move(levels_mib))).base_level_bytes;
  };
  EXPECT_EQ(base_bytes({0, 0, 1024}), kMaxBaseLevelBytes);
  EXPECT_EQ(base_bytes({0, 200, 1024}), 256 * kMiB);
  EXPECT_EQ(base_bytes({0, 1000, 100'000}), kMaxBaseLevelBytes);
}

TEST(CompactionShape, FirstFlushesInDeepLevelsDoNotShrinkTheBaseLevel) {
  const LevelSizes store = StoreOf({1024, 32, 20, 52, 19, 5});
  EXPECT_EQ(ChooseCompactionShape(store).base_level_bytes, kMaxBaseLevelBytes);
  EXPECT_EQ(RunCycle(store, 64 * kMiB).flushes, 12U);
}

// Without merges, sixteen flushes of half a MiB would rewrite 128 times as much as they wrote.
TEST(CompactionShape, ARowIsRewrittenAFewTimesHoweverSmallTheFlushes) {
  constexpr std::uint64_t kData = 1024 * kMiB;
  for (std::uint64_t flush = kMiB / 2; flush <= 64 * kMiB; flush += flush / 4) {
    const Cycle cycle = RunCycle(StoreOf({0, kData / kMiB}), flush);
    EXPECT_LE(cycle.merged_bytes + kData, 5 * cycle.flushes * flush) << flush;
    EXPECT_LE(cycle.peak_bytes, kData / 8 * 7) << flush;
  }
}

// On the disk that the manual asks for, a compaction must still fit once level 0 is full.
TEST(CompactionShape, Level0LeavesSpaceForItsCompaction) {
  for (const std::uint64_t flush : {kMiB, 16 * kMiB, 64 * kMiB, 128 * kMiB}) {
    for (std::uint64_t data = 1000 * kMiB; data <= kMaxBaseLevelBytes; data += 50 * kMiB) {
      const std::uint64_t spare = 2 * data + 4 * flush + 256 * kMiB;  // with a full log
      const std::uint64_t level0 = RunCycle(StoreOf({data / kMiB}, spare), flush).peak_bytes;
      EXPECT_GE(spare - level0, data + level0 + 3 * flush + 64 * kMiB) << data / kMiB;
    }
  }
}

TEST(CompactionShape, NothingIsMergedInASmallStoreOnAFullDiskOrOverManyTombstones) {
  LevelSizes with_tombstones = StoreOf({1024});
  with_tombstones.level0_tombstones = 500'000;
  for (const LevelSizes& store : {StoreOf({15}), StoreOf({1024}, 2000 * kMiB), with_tombstones})
    EXPECT_EQ(RunCycle(store, kMiB / 8).merged_bytes, 0U);
}

}  // namespace
}  // namespace quorate::compaction_shape_test
