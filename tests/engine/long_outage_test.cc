// The limit on unreplicated writes, and the allowance for link delays.
#include <gtest/gtest.h>

#include <algorithm>
#include <string>

#include "engine/health/free_space.h"
#include "engine/time/link_delays.h"
#include "tests/cluster/cluster.h"

namespace quorate::long_outage_test {
namespace {

constexpr NodeId kA{1};
constexpr NodeId kB{2};
constexpr NodeId kC{3};

class UnreplicatedWrites : public testing::Test {
 protected:
  // The limit is 10,000 bytes.
  UnreplicatedWrites() {
    cluster_.Run(Seconds(2));
    cluster_.Ask(kA, RequestKind::kSwitchMode, kDefaultNamespace,
                 Encode(SwitchMode{Mode::kEventual, 0}));
    cluster_.Run(Seconds(1));
    for (const NodeId node : {kA, kB}) cluster_.Feed(node, DiskSpace{Space::kEnough, 100'000});
  }

  int AcceptedOf(int puts, NodeId node) {
    int accepted = 0;
    for (int i = 0; i < puts; ++i) {
      const RequestId id = cluster_.AskPut(node, "k", std::string(1000, 'v'));
      cluster_.Settle();
      const Outcome& outcome = cluster_.AnswerTo(id)->outcome;
      if (outcome.kind == OutcomeKind::kDone) {
        ++accepted;
      } else {
        EXPECT_EQ(outcome.refusal, Refusal::kNoSpace);
      }
    }
    return accepted;
  }

  Cluster cluster_{5};
};

TEST_F(UnreplicatedWrites, AMajorityIsNotLimited) {
  cluster_.Crash(kB);
  cluster_.Crash(kC);
  EXPECT_EQ(AcceptedOf(30, kA), 30);
}

TEST_F(UnreplicatedWrites, AMinoritySharesOneLimitUntilAMajorityHasItsWrites) {
  for (const NodeId node : {kC, NodeId(4), NodeId(5)}) cluster_.Crash(node);
  EXPECT_EQ(AcceptedOf(30, kA), 9);  // with their overhead, nine entries exceed the limit
  EXPECT_EQ(AcceptedOf(1, kB), 0);
  cluster_.Boot(kC);
  cluster_.Run(Seconds(3));
  EXPECT_EQ(AcceptedOf(30, kB), 30);
}

TEST(Headroom, IgnoresSmallChangesAndKeepsAQuarterOfTheReserve) {
  const DiskLevels levels = JudgeDisk({}, {1700, 100}, {});
  EXPECT_EQ(levels.headroom_bytes, 1600u);
  EXPECT_EQ(JudgeDisk(levels, {1650, 100}, {}).headroom_bytes, 1600u);
  EXPECT_EQ(JudgeDisk(levels, {1500, 100}, {}).headroom_bytes, 1400u);
  EXPECT_EQ(JudgeDisk(levels, {101, 100}, {}).headroom_bytes, 25u);
}

TEST(LinkDelay, IsHalfOfTheShortestRoundTripOfOneSession) {
  constexpr LinkSession kSession{1};
  constexpr Duration kOffset = Seconds(500);  // of B's monotonic clock
  LinkDelays a(Options().max_round_trip_samples);
  LinkDelays b(Options().max_round_trip_samples);
  MonoTime now{};
  for (const int back_ms : {300, 50, 90}) {
    EXPECT_EQ(a.DelayFrom(kB), std::nullopt);
    b.OnNotice(kA, kSession, a.TimingFor(kB, kSession, now), now + kOffset + Milliseconds(30));
    now = now + Milliseconds(700);
    const NoticeTiming reply = b.TimingFor(kA, kSession, now + kOffset);
    now = now + Milliseconds(back_ms);
    a.OnNotice(kB, kSession, reply, now);
  }
  EXPECT_EQ(a.DelayFrom(kB), Milliseconds(40));
  EXPECT_EQ(b.TimingFor(kA, Next(kSession), now).echo, std::nullopt);
  a.OnNotice(kB, Next(kSession), {now}, now);
  EXPECT_EQ(a.DelayFrom(kB), std::nullopt);
}

TEST(LinkDelay, MovesTimestampsAtOnceAndClusterTimeOnlyBySlewing) {
  constexpr Duration kDelay = Milliseconds(40);
  ClusterClock clock(kA, Seconds(1));
  clock.Start({});
  for (int second = 0; second < 60; ++second) {
    const Now now{MonoTime{Seconds(second).ns}, WallTime{Seconds(1000 + second).ns}};
    const WallTime sent{now.wall.ns - kDelay.ns};
    for (const NodeId peer : {kB, kC}) clock.Observe(peer, {sent, sent}, now, kDelay);
    clock.Update({kA, kB, kC}, now);
    EXPECT_EQ(clock.OwnError(now), Milliseconds(std::max(40 - second, 10)));
    EXPECT_EQ(HybridClock().Issue(clock.DateAt(now), {}, clock.lag()), FirstStampOf(now.wall));
  }
}

TEST(LinkDelay, MovesATimestampByAtMostAQuarterOfTheBound) {
  EXPECT_EQ(HybridClock().Issue(DateOfMillis(1000), {}, Seconds(1)),
            FirstStampOf(DateOfMillis(1125)));
}

}  // namespace
}  // namespace quorate::long_outage_test
