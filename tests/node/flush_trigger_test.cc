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
      flushes += trigger_.OnTimer(trigger_.NextTimer(), counts_, bytes_, is_disk_low_) ? 1 : 0;
    return flushes;
  }
  // One burst a second, as when a history is trimmed.
  int FlushesInBursts(int bursts) {
    int flushes = 0;
    for (int i = 0; i < bursts; ++i) {
      counts_.deletes += 10'000;
      flushes += FlushesIn(Seconds(1));
    }
    return flushes;
  }

  FlushTrigger trigger_;
  GapCache::Counts counts_;
  std::uint64_t bytes_ = 1024 * kMiB;
  bool is_disk_low_ = false;
};

TEST_F(Deletions, ASmallStoreFlushesEachBurst) {
  bytes_ = 10 * kMiB;
  EXPECT_EQ(FlushesInBursts(100), 100);
}

TEST_F(Deletions, ALargeStoreSpacesItsFlushesAndStillFlushesTheLastBurst) {
  EXPECT_EQ(FlushesInBursts(1), 1);
  EXPECT_EQ(FlushesInBursts(100), 1);
  EXPECT_EQ(FlushesIn(Seconds(64)), 1);
  EXPECT_EQ(FlushesIn(Seconds(1000)), 0);
}

TEST_F(Deletions, AFullDiskFlushesEachBurst) {
  is_disk_low_ = true;
  EXPECT_EQ(FlushesInBursts(100), 100);
}

TEST_F(Deletions, ADropOrALargeDeleteDoesNotWait) {
  ASSERT_EQ(FlushesInBursts(1), 1);
  ++counts_.range_deletes;
  EXPECT_EQ(FlushesIn(Seconds(1)), 1);
  bytes_ -= 100 * kMiB;
  EXPECT_EQ(FlushesIn(Seconds(1)), 1);
}

}  // namespace
}  // namespace quorate::flush_trigger_test
