// Cluster time and TTLs under wrong wall clocks, restarts and outages.
#include "engine/time/cluster_clock.h"

#include <gtest/gtest.h>

#include "engine/mode/switch.h"
#include "tests/cluster/cluster.h"

namespace quorate::cluster_clock_test {
namespace {

constexpr NodeId kA{1};
constexpr NodeId kB{2};
constexpr NodeId kC{3};
constexpr Duration kDay = Seconds(86'400);

class Clocks : public testing::Test {
 protected:
  Clocks() { cluster_.Run(Seconds(2)); }

  const Replica& At(NodeId node) { return cluster_.host(node)->replica(); }
  std::int64_t ErrorMs(NodeId node) {
    return (At(node).clock().DateAt(cluster_.NowAt(node)).ns - cluster_.now().wall.ns) / 1'000'000;
  }
  bool IsSkewed(NodeId node) { return At(node).clock().IsSkewed(cluster_.NowAt(node)); }
  Outcome Await(RequestId id) {
    for (int i = 0; i < 300 && cluster_.AnswerTo(id) == nullptr; ++i)
      cluster_.Run(Milliseconds(10));
    return cluster_.AnswerTo(id) == nullptr ? Outcome{} : cluster_.AnswerTo(id)->outcome;
  }
  // As the client server does it: the TTL is added to the node's cluster time.
  RequestId AskPut(NodeId node, Duration ttl, bool if_absent) {
    const std::uint64_t expiry_ms =
        MillisOf(WallTime{At(node).clock().DateAt(cluster_.NowAt(node)).ns + ttl.ns});
    const std::string command =
        if_absent ? PutIfTxn(IfAbsent("k"), "v", expiry_ms) : PutTxn("k", "v", expiry_ms);
    return cluster_.Ask(node, RequestKind::kWrite, kDefaultNamespace, command);
  }
  ReplyStatus StatusOf(RequestId id) {
    const Outcome outcome = Await(id);
    EXPECT_EQ(outcome.kind, OutcomeKind::kDone) << NameOf(outcome.refusal);
    if (outcome.kind != OutcomeKind::kDone) return ReplyStatus::kMalformed;
    const TxnResult result = TxnResultOf(outcome.result);
    const bool is_absent = result.results.at(0).status == OpStatus::kNotFound;
    return is_absent ? ReplyStatus::kNotFound : result.status;
  }
  bool Lock(NodeId node, Duration ttl) {
    return StatusOf(AskPut(node, ttl, true)) == ReplyStatus::kOk;
  }
  bool Set(NodeId node, Duration ttl) {
    return StatusOf(AskPut(node, ttl, false)) == ReplyStatus::kOk;
  }
  bool Exists(NodeId node, RequestKind kind = RequestKind::kRead) {
    return StatusOf(cluster_.Ask(node, kind, kDefaultNamespace, GetTxn("k"))) == ReplyStatus::kOk;
  }
  void MakeEventual() {
    Await(cluster_.Ask(kA, RequestKind::kSwitchMode, kDefaultNamespace,
                       Encode(SwitchMode{Mode::kEventual, 0})));
    cluster_.Run(Seconds(1));
  }
  void SetAllWallErrors(Duration error) {
    for (const NodeId node : {kA, kB, kC}) cluster_.SetWallError(node, error);
  }
  void Outage(Duration span, std::initializer_list<NodeId> back = {kA, kB, kC}) {
    for (const NodeId node : {kA, kB, kC}) cluster_.Crash(node);
    cluster_.Run(span);
    for (const NodeId node : back) cluster_.Boot(node);
    cluster_.Settle();
  }
  void ExpectLockLasts(NodeId first, NodeId second) {
    ASSERT_TRUE(Lock(first, Seconds(3)));
    cluster_.Run(Milliseconds(2'800));
    EXPECT_FALSE(Lock(second, Seconds(3)));
    cluster_.Run(Milliseconds(300));
    EXPECT_FALSE(Exists(second));
  }

  Cluster cluster_{3};
};

TEST_F(Clocks, ANewClusterIsVerifiedWithoutAnyTtl) {
  for (const NodeId node : {kA, kB, kC}) {
    EXPECT_TRUE(At(node).clock().verified());
    EXPECT_FALSE(IsSkewed(node));
  }
}

TEST_F(Clocks, ALockThroughANodeThatIsBehindLastsItsTtl) {
  cluster_.SetWallError(kC, Seconds(-60));
  cluster_.Restart(kC);
  cluster_.Run(Milliseconds(100));
  ExpectLockLasts(kC, kB);
  EXPECT_TRUE(IsSkewed(kC));
  EXPECT_FALSE(IsSkewed(kB));
}

TEST_F(Clocks, ATtlComputedBeforeTheNodeHasClusterTimeIsUsedOnlyIfTheEstimateWasRight) {
  cluster_.SetWallError(kC, Seconds(-60));
  cluster_.Restart(kC);
  const Outcome refused = Await(AskPut(kC, Seconds(30), true));
  EXPECT_EQ(refused.kind, OutcomeKind::kNotApplied);
  EXPECT_EQ(refused.refusal, Refusal::kClockSkewed);
  cluster_.Restart(kB);
  ASSERT_FALSE(At(kB).clock().verified());
  EXPECT_TRUE(Lock(kB, Seconds(30)));
}

TEST_F(Clocks, AJumpOfEveryWallClockRaisesTheAlarmAndExpiresNothing) {
  ASSERT_TRUE(Lock(kA, Seconds(600)));
  SetAllWallErrors(kDay);
  cluster_.Restart(kB);
  cluster_.Run(Seconds(4));
  EXPECT_TRUE(Exists(kB));
  EXPECT_TRUE(IsSkewed(kA));
  SetAllWallErrors({});
  EXPECT_FALSE(IsSkewed(kA));
  EXPECT_LE(std::abs(ErrorMs(kB)), 10);
}

TEST_F(Clocks, ASmallStepIsSlewedAway) {
  SetAllWallErrors(Milliseconds(-50));
  cluster_.Run(Seconds(20));
  EXPECT_GE(ErrorMs(kA), -20);
  cluster_.Run(Seconds(40));
  EXPECT_LE(ErrorMs(kA), -39);
  EXPECT_GE(ErrorMs(kA), -51);
}

TEST_F(Clocks, TheFirstReadAfterAnOutageFindsNoKeyThatExpiredMeanwhile) {
  for (const NodeId reader : {kA, kB}) {
    ASSERT_TRUE(Set(kA, Seconds(1)));
    Outage(Seconds(5), {kA, kB});
    EXPECT_FALSE(Exists(reader));
    cluster_.Boot(kC);
  }
}

TEST_F(Clocks, AStrongKeyStaysExpiredOnANodeThatRestartsAlone) {
  ASSERT_TRUE(Set(kA, Seconds(1)));
  cluster_.Run(Seconds(2));
  ASSERT_FALSE(Exists(kB, RequestKind::kStaleRead));
  const Index applied = cluster_.raft(kB).applied();
  Outage({}, {kB});
  EXPECT_FALSE(Exists(kB, RequestKind::kStaleRead));
  EXPECT_EQ(cluster_.raft(kB).applied(), applied);
}

TEST_F(Clocks, AnEventualKeyStaysExpiredOnANodeThatRestartsAloneWithASlowClock) {
  MakeEventual();
  ASSERT_TRUE(Set(kB, Milliseconds(300)));
  cluster_.Run(Milliseconds(320));
  ASSERT_FALSE(Exists(kB));
  cluster_.SetWallError(kB, Seconds(-60));
  Outage({}, {kB});
  EXPECT_FALSE(Exists(kB));
}

TEST_F(Clocks, ANodeThatRestartsAloneWithAFastClockHidesNoLiveKey) {
  MakeEventual();
  ASSERT_TRUE(Set(kB, Seconds(600)));
  cluster_.SetWallError(kB, kDay);
  Outage({}, {kB});
  EXPECT_TRUE(Exists(kB));
}

TEST(ColdStart, WaitsAtMostHalfTheRequestTimeoutUnlessAClockIsFarOff) {
  struct Case {
    Duration request_timeout;
    Duration wall_error;
    Duration wait;
  };
  for (const Case& one :
       {Case{Seconds(5), Milliseconds(900), Seconds(2)},
        Case{Seconds(1), Milliseconds(900), Milliseconds(500)},
        Case{Seconds(1), Milliseconds(1'100), Seconds(2)}, Case{Seconds(5), {}, Milliseconds(250)},
        Case{Milliseconds(300), {}, Milliseconds(150)}}) {
    SCOPED_TRACE(one.wait.ns);
    Options options = Cluster::TestOptions();
    options.request_timeout = one.request_timeout;
    Cluster cluster(3, options);
    cluster.Run(Seconds(2));
    for (const NodeId node : {kA, kB, kC}) cluster.Crash(node);
    cluster.SetWallError(kB, one.wall_error);
    for (const NodeId node : {kA, kB}) cluster.Boot(node);
    cluster.Settle();
    const ClusterClock& clock = cluster.host(kB)->replica().clock();
    cluster.Run(one.wait - Milliseconds(20));
    EXPECT_FALSE(clock.verified());
    cluster.Run(Milliseconds(40));
    EXPECT_TRUE(clock.verified());
    EXPECT_LE(clock.DateAt(cluster.NowAt(kB)).ns, cluster.now().wall.ns + kTimeLease.ns);
  }
}

TEST_F(Clocks, AfterAColdStartWithTheWrongDayLocksExcludeAndOneCommandRecovers) {
  SetAllWallErrors(kDay);
  Outage({});
  cluster_.Run(Seconds(1));
  ExpectLockLasts(kA, kB);
  SetAllWallErrors({});
  Outage({});
  cluster_.Run(Seconds(1));
  EXPECT_TRUE(IsSkewed(kA));
  ExpectLockLasts(kB, kC);

  ASSERT_TRUE(Lock(kA, Seconds(20)));
  const SetCalendar calendar = At(kA).CalendarFromWallClock(cluster_.NowAt(kA));
  Await(cluster_.Ask(kA, RequestKind::kCatalogue, kSystemGroup, EncodeCatalogueCommand(calendar)));
  Outage(Seconds(10));
  cluster_.Run(Seconds(1));
  EXPECT_FALSE(IsSkewed(kC));
  EXPECT_TRUE(Exists(kC));
  cluster_.Run(Seconds(10));
  EXPECT_FALSE(Exists(kC));
}

TEST_F(Clocks, TheFirstEventualWriteOfANodeWithAFastClockIsStampedWithClusterTime) {
  MakeEventual();
  cluster_.SetWallError(kC, kDay);
  cluster_.Restart(kC);
  while (cluster_.Work(kC) || cluster_.Sync(kC)) continue;
  ASSERT_FALSE(At(kC).clock().verified());
  EXPECT_EQ(StatusOf(cluster_.AskPut(kC, "k", "v")), ReplyStatus::kOk);
  cluster_.Run(Milliseconds(300));
  EXPECT_TRUE(Exists(kA));
}

TEST_F(Clocks, AnIdleNodeThatRestartsAloneLosesNoMoreThanASecondOfATtl) {
  MakeEventual();
  ASSERT_TRUE(Set(kB, Seconds(15)));
  cluster_.Run(Seconds(14));
  Outage({}, {kB});
  EXPECT_TRUE(Exists(kB));
  cluster_.Run(Milliseconds(2'100));
  EXPECT_FALSE(Exists(kB));
}

TEST(ClocksOfFive, WhileAnExpiryCannotBeLoggedOnlyReadsOfThatKeyFail) {
  Cluster cluster(5);
  cluster.Run(Seconds(2));
  const NodeId leader = cluster.LeaderOf();
  const NodeId reader = leader == kA ? kB : kA;
  cluster.Ask(leader, RequestKind::kWrite, kDefaultNamespace,
              PutTxn("k", "v", MillisOf(cluster.now().wall) + 500));
  cluster.Run(Milliseconds(100));
  for (NodeId node = kA; node <= NodeId(5); node = Next(node)) {
    if (node != leader && node != reader) cluster.Feed(node, DiskSpace{Space::kLow});
  }
  cluster.AskPut(leader, "in the way", "of the expiry");
  cluster.Run(Seconds(1));
  const RequestId other = cluster.AskGet(reader, "other");
  const RequestId overdue = cluster.AskGet(reader, "k");
  cluster.Run(Seconds(1));
  ASSERT_NE(cluster.AnswerTo(other), nullptr);
  EXPECT_EQ(cluster.AnswerTo(other)->outcome.kind, OutcomeKind::kDone);
  ASSERT_NE(cluster.AnswerTo(overdue), nullptr);
  EXPECT_EQ(cluster.AnswerTo(overdue)->outcome.kind, OutcomeKind::kNotApplied);
}

TEST_F(Clocks, EventualWritesGoOnWhateverTheWallClocksShow) {
  MakeEventual();
  SetAllWallErrors(kDay);
  cluster_.Run(Seconds(3));
  EXPECT_TRUE(Set(kA, Seconds(60)));
  SetAllWallErrors({});
  EXPECT_TRUE(Set(kB, Seconds(60)));
}

}  // namespace
}  // namespace quorate::cluster_clock_test
