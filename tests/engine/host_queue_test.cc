// The order in which the host's work runs.
#include <gtest/gtest.h>

#include "tests/engine/host_testing.h"
#include "tests/engine/manual_loader.h"

namespace quorate::host::host_queue_test {
namespace {

constexpr GroupId kOne{1};
constexpr GroupId kOther{2};
constexpr Duration kTimeout = Milliseconds(300);

struct HostQueue : testing::Test {
  ManualLoader loader;
  WorkQueue queue{&loader, kTimeout};
  MonoTime now = MonoTime() + Milliseconds(5);
};

TEST_F(HostQueue, ALoadBlocksOnlyTheOrderedWorkOfItsGroup) {
  queue.PushInOrder(kOne, 1, Numbered(1));
  queue.PushInOrder(kOne, RowLoader::kNoLoad, Numbered(2));
  queue.PushInOrder(kOther, RowLoader::kNoLoad, Numbered(3));
  queue.PushBack(Numbered(4));
  queue.PushFront(Numbered(5));
  queue.Advance(now);
  EXPECT_EQ(PopReady(queue), (Numbers{5, 3, 4}));
  EXPECT_FALSE(queue.HasWork());
  EXPECT_EQ(queue.blocked(), 2u);
  loader.finished = 1;
  EXPECT_TRUE(queue.HasWork());
  queue.Advance(now);
  EXPECT_EQ(PopReady(queue), (Numbers{1, 2}));
  EXPECT_EQ(queue.NextWakeup(), kNever);
}

TEST_F(HostQueue, AHungLoadIsWaitedForUntilTheTimeout) {
  queue.PushInOrder(kOne, 1, Numbered(1));
  queue.Advance(now);
  queue.Advance(now + kTimeout / 2);
  EXPECT_FALSE(queue.HasWork());
  ASSERT_EQ(queue.NextWakeup(), now + kTimeout);
  queue.Advance(now + kTimeout);
  EXPECT_EQ(PopReady(queue), Numbers{1});
}

TEST_F(HostQueue, APieceAfterABreakRunsBeforeTheRestOfItsGroup) {
  queue.PushInOrder(kOne, 1, Numbered(2));
  queue.PushAfterBreak(kOne, Numbered(1));
  EXPECT_TRUE(queue.HasWork());  // the break has to begin
  loader.finished = 1;
  queue.Advance(now);
  EXPECT_FALSE(queue.HasWork());
  ASSERT_LT(queue.NextWakeup(), now + kTimeout);
  queue.Advance(queue.NextWakeup());
  EXPECT_EQ(PopReady(queue), (Numbers{1, 2}));
}

TEST_F(HostQueue, UnparkedWorkRunsFirstAndInOrder) {
  queue.Park(kOne, Numbered(1));
  queue.Park(kOther, Numbered(2));
  queue.Park(kOne, Numbered(3));
  EXPECT_FALSE(queue.HasWork());
  queue.PushBack(Numbered(4));
  queue.Unpark(kOne);
  EXPECT_EQ(PopReady(queue), (Numbers{1, 3, 4}));
  EXPECT_FALSE(queue.HasParked(kOne));
  EXPECT_TRUE(queue.HasParked(kOther));
  queue.DropParked(kOther);
  queue.Unpark(kOther);
  EXPECT_FALSE(queue.HasWork());
}

TEST_F(HostQueue, ARefusedWriteKeepsItsPlaceAmongTheParkedWork) {
  Prepare write;
  write.version.ord = 7;
  queue.Park(kOne, Numbered(1));
  queue.Park(kOne, write);
  queue.Park(kOther, write);
  queue.RefuseParkedWrites(kOne);
  queue.Park(kOne, write);
  queue.Unpark(kOther);
  queue.Unpark(kOne);
  queue.Pop();
  EXPECT_EQ(std::get<RefuseWrite>(queue.Pop()).version, write.version);
  EXPECT_TRUE(std::holds_alternative<Prepare>(queue.Pop()));
  EXPECT_TRUE(std::holds_alternative<Prepare>(queue.Pop()));
  queue.RefuseParkedWrites(kOne);
  EXPECT_FALSE(queue.HasParked(kOne));
}

TEST_F(HostQueue, TrimmingKeepsTheNewestQueriesAndAllOtherWork) {
  queue.PushBack(CloseSnapshot{kOne});
  for (std::uint64_t number = 1; number <= 1000; ++number) {
    queue.PushBack(Numbered(number));
    queue.TrimQueries(10, Options().queries_between_trims);
  }
  EXPECT_FALSE(queue.AreOnlyQueriesReady());
  ASSERT_TRUE(std::holds_alternative<CloseSnapshot>(queue.Pop()));
  EXPECT_TRUE(queue.AreOnlyQueriesReady());
  const Numbers kept = PopReady(queue);
  ASSERT_GE(kept.size(), 10u);
  EXPECT_LE(kept.size(), 64u);
  EXPECT_EQ(kept.front(), 1001 - kept.size());
}

TEST_F(HostQueue, ClearDropsReadyBlockedAndParkedWork) {
  queue.PushBack(Numbered(1));
  queue.PushInOrder(kOne, 1, Numbered(2));
  queue.Park(kOne, Numbered(3));
  queue.Advance(now);
  queue.Clear();
  loader.finished = 1;
  queue.Unpark(kOne);
  EXPECT_FALSE(queue.HasWork());
  EXPECT_EQ(queue.NextWakeup(), kNever);
}

}  // namespace
}  // namespace quorate::host::host_queue_test
