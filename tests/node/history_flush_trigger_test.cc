// When writes to the etcd namespace make a node flush its state store.
#include "node/history_flush_trigger.h"

#include <gtest/gtest.h>

namespace quorate::history_flush_trigger_test {
namespace {

class HistoryFlushes : public testing::Test {
 protected:
  // Returns the number of flushes.
  int Run(Duration span, Duration between_writes) {
    int flushes = 0;
    for (Duration passed; passed < span; passed = passed + Milliseconds(10)) {
      if (between_writes != Duration() && passed.ns % between_writes.ns == 0)
        revision_ = Next(revision_);
      flushes += trigger_.IsDue(now_, revision_) ? 1 : 0;
      now_ = now_ + Milliseconds(10);
    }
    return flushes;
  }
  int Idle(Duration span) { return Run(span, Duration()); }

  HistoryFlushTrigger trigger_;
  MonoTime now_;
  Revision revision_;
};

TEST_F(HistoryFlushes, ANewHistoryIsFlushedAtOnceAndAnIdleOneNever) {
  EXPECT_EQ(Idle(Seconds(60)), 0);
  EXPECT_TRUE(trigger_.IsDue(now_, revision_ = Revision(1)));
  EXPECT_EQ(Idle(Seconds(60)), 0);
  EXPECT_EQ(trigger_.NextTimer(), kNever);
}

TEST_F(HistoryFlushes, ASteadyLoadIsFlushedRarelyAndAtItsEnd) {
  EXPECT_EQ(Run(Seconds(65), Milliseconds(10)), 1 + 6);
  EXPECT_EQ(Idle(Milliseconds(110)), 1);
}

TEST_F(HistoryFlushes, AHeavyLoadWithPausesIsLeftToTheBuffer) {
  EXPECT_TRUE(trigger_.IsDue(now_, revision_ = Revision(1)));
  for (int burst = 1; burst <= 200; ++burst) {
    revision_ = Revision(revision_.value() + 5'000);
    EXPECT_EQ(Idle(Seconds(1)), 0);
    if (burst % 20 == 10) trigger_.OnFlush();
  }
  EXPECT_EQ(Idle(Milliseconds(1'100)), 1);
}

TEST_F(HistoryFlushes, SparseWritesAreFlushedAtALimitedRate) {
  EXPECT_EQ(Run(Seconds(2), Milliseconds(200)), 10);
  Run(Seconds(60), Milliseconds(200));
  EXPECT_EQ(Run(Seconds(60), Milliseconds(200)), 30);
  Idle(Seconds(2));
  EXPECT_EQ(trigger_.NextTimer(), kNever);
}

}  // namespace
}  // namespace quorate::history_flush_trigger_test
