// When deletions make a node flush its state store.
#include "node/flush_trigger.h"

#include <gtest/gtest.h>

#include <cstdint>

namespace quorate::flush_trigger_test {
namespace {

constexpr std::uint64_t kMiB = std::uint64_t{1} << 20;

class Deletions : public testing::Test {
 protected:
  // Lets time pass, and returns the number of flushes.
  int FlushesIn(Duration span) {
    int flushes = 0;
    for (const MonoTime end = trigger_.NextTimer() + span; trigger_.NextTimer() < end;)
      flushes += trigger_.OnTimer(trigger_.NextTimer(), counts_, {bytes_, history_bytes_}) ? 1 : 0;
    return flushes;
  }

  FlushTrigger trigger_;
  GapCache::Counts counts_;
  std::uint64_t bytes_ = 1024 * kMiB;
  std::uint64_t history_bytes_ = 0;
};

TEST_F(Deletions, EachBurstIsFlushedOnce) {
  for (int burst = 0; burst < 100; ++burst) {
    counts_.deletes += 10'000;
    EXPECT_EQ(FlushesIn(Seconds(1)), 1);
  }
  EXPECT_EQ(FlushesIn(Seconds(1000)), 0);
}

TEST_F(Deletions, DeletesWithoutAPauseAreFlushedAfterEightSeconds) {
  const auto delete_for_a_tick = [this] {
    counts_.deletes += 10'000;
    return FlushesIn(Milliseconds(250));
  };
  for (int tick = 0; tick < 32; ++tick) EXPECT_EQ(delete_for_a_tick(), 0);
  EXPECT_EQ(delete_for_a_tick(), 1);
}

TEST_F(Deletions, ADropOrAFewLargeDeletesAreFlushed) {
  counts_.deletes += 100;
  ASSERT_EQ(FlushesIn(Seconds(10)), 0);
  ++counts_.range_deletes;
  EXPECT_EQ(FlushesIn(Seconds(1)), 1);
  bytes_ -= 100 * kMiB;
  EXPECT_EQ(FlushesIn(Seconds(1)), 1);
}

TEST_F(Deletions, AHistoryIsFlushedAfterACompactionButNotAtItsRetention) {
  for (int span = 0; span < 20; ++span) {
    history_bytes_ = (span % 2 == 0 ? 272 : 259) * kMiB;
    EXPECT_EQ(FlushesIn(Seconds(10)), 0);
  }
  history_bytes_ = 100 * kMiB;
  EXPECT_EQ(FlushesIn(Seconds(10)), 1);
}

TEST(Replay, IsBoundedInRowsAndInBytesEvenIfTheBufferStaysEmpty) {
  const auto times = [](const AppliedWork& work, std::uint64_t factor) {
    return AppliedWork{work.rows * factor, work.row_bytes * factor, work.entry_bytes * factor};
  };
  for (const AppliedWork& work :
       {AppliedWork{.rows = 300'000}, AppliedWork{.row_bytes = 120 * kMiB},
        AppliedWork{.entry_bytes = 120 * kMiB}}) {
    FlushTrigger trigger;
    EXPECT_FALSE(trigger.IsReplayLong(work, 0));
    EXPECT_TRUE(trigger.IsReplayLong(times(work, 2), 0));
    EXPECT_FALSE(trigger.IsReplayLong(times(work, 2), 32 * kMiB));
    trigger.OnFlush(times(work, 2));
    EXPECT_FALSE(trigger.IsReplayLong(times(work, 3), 0));
    EXPECT_TRUE(trigger.IsReplayLong(times(work, 4), 0));
  }
}

}  // namespace
}  // namespace quorate::flush_trigger_test
