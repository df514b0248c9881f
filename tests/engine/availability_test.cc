// Bad disks, wrong membership changes and alarms, on a cluster of real hosts.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <set>
#include <string>

#include "tests/cluster/cluster.h"

namespace quorate::availability_test {
namespace {

constexpr NodeId kA{1};
constexpr NodeId kB{2};
constexpr NodeId kC{3};

using Names = std::set<std::string>;

class Availability : public testing::Test {
 protected:
  Availability() {
    cluster_.Run(Seconds(3));
    Transfer(kA);
  }

  void Transfer(NodeId target) {
    cluster_.Feed(target, TransferLeadership{kDefaultNamespace, target});
    cluster_.Run(Seconds(1));
  }
  Outcome OutcomeOf(RequestId id) {
    cluster_.Run(Seconds(3));
    return cluster_.AnswerTo(id)->outcome;
  }
  Outcome Change(NodeId at, const ChangeMembers& change) {
    return OutcomeOf(
        cluster_.Ask(at, RequestKind::kCatalogue, kSystemGroup, EncodeCatalogueCommand(change)));
  }
  bool TakesWrites(NodeId node) {
    return OutcomeOf(cluster_.AskPut(node, "k", "v")).kind == OutcomeKind::kDone;
  }
  Names AlarmsOf(NodeId node) {
    const Host& host = *cluster_.host(node);
    Names names;
    for (const Alarm& alarm : host.health().Alarms(host.replica(), cluster_.NowAt(node))) {
      if (alarm.is_active) names.insert(alarm.name);
    }
    return names;
  }
  DiskCondition DiskOf(NodeId node) { return cluster_.host(kB)->replica().peers().DiskOf(node); }
  void StallStateStore(NodeId node) {
    cluster_.Feed(node, StateBacklog{true});
    cluster_.Run(Seconds(1));
    cluster_.Feed(node, StateBacklog{false});
    cluster_.Run(Seconds(1));
  }

  Cluster cluster_{3};
};

TEST_F(Availability, AHealthyClusterHasOneIdAndNoAlarm) {
  cluster_.Run(Seconds(10));
  const ClusterId id = cluster_.host(kA)->replica().cluster_id();
  EXPECT_NE(id, ClusterId());
  cluster_.Restart(kC);
  cluster_.Run(Seconds(1));
  for (const NodeId node : {kA, kB, kC}) {
    EXPECT_EQ(AlarmsOf(node), Names{});
    EXPECT_EQ(cluster_.host(node)->replica().cluster_id(), id);
  }
}

TEST_F(Availability, AStrongNamespaceQuiescesOnlyAfterAPause) {
  const auto quiesced = [&] {
    return std::ranges::count_if(std::array{kA, kB, kC},
                                 [&](NodeId node) { return cluster_.raft(node).asleep(); });
  };
  for (int i = 0; i < 10; ++i) {
    const RequestId id = i < 5 ? cluster_.AskPut(kB, "k", "v") : cluster_.AskGet(kC, "k");
    cluster_.Settle();
    EXPECT_EQ(cluster_.AnswerTo(id)->outcome.kind, OutcomeKind::kDone);
    cluster_.Run(Milliseconds(300));
    EXPECT_EQ(quiesced(), 0);
  }
  cluster_.Run(Seconds(1));
  ASSERT_EQ(quiesced(), 3);
  EXPECT_TRUE(TakesWrites(kB));
}

TEST(Quiescing, DoesNotDelayAFailover) {
  const auto failover_ms = [](std::uint64_t seed, bool is_quiesced) {
    Options options = Cluster::TestOptions();
    options.seed = seed;
    Cluster cluster(3, options);
    cluster.Run(Seconds(3));
    cluster.Feed(kA, TransferLeadership{kDefaultNamespace, kA});
    cluster.Run(Seconds(1));
    cluster.AskPut(kB, "k", "v");
    cluster.Run(is_quiesced ? Seconds(2) : Milliseconds(300));
    EXPECT_EQ(cluster.raft(kB).asleep(), is_quiesced);
    cluster.Isolate(kA);
    int ms = 0;
    for (; ms < 5000 && !cluster.raft(kB).leads() && !cluster.raft(kC).leads(); ms += 10)
      cluster.Run(Milliseconds(10));
    EXPECT_LT(ms, 5000);
    return ms;
  };
  for (std::uint64_t seed = 1; seed <= 8; ++seed)
    EXPECT_LE(failover_ms(seed, true), failover_ms(seed, false)) << seed;
}

TEST_F(Availability, ALeaderWhoseStateStoreStallsHandsOverAndGetsNoTransfer) {
  cluster_.Feed(kA, StateBacklog{true});
  EXPECT_TRUE(TakesWrites(kB));
  EXPECT_NE(cluster_.LeaderOf(), kA);
  EXPECT_TRUE(AlarmsOf(kA).contains("state_store_stalled"));
  const Term term = cluster_.raft(kB).term();
  Transfer(kA);
  EXPECT_EQ(cluster_.raft(kB).term(), term);
  cluster_.Feed(kA, StateBacklog{false});
  EXPECT_TRUE(TakesWrites(kA));
  EXPECT_EQ(AlarmsOf(kA), Names{});
}

TEST_F(Availability, EachRelapseOfADiskIsRememberedTwiceAsLong) {
  const Duration memory = DiskMonitor::Memory(cluster_.options());
  StallStateStore(kA);
  EXPECT_EQ(DiskOf(kA), DiskCondition::kRecovered);
  cluster_.Run(memory + Seconds(1));
  EXPECT_EQ(DiskOf(kA), DiskCondition::kHealthy);
  StallStateStore(kA);
  StallStateStore(kA);
  cluster_.Run(memory * 3);
  EXPECT_EQ(DiskOf(kA), DiskCondition::kRecovered);
  EXPECT_EQ(AlarmsOf(kA), Names{"disk_flapping"});
  cluster_.Run(memory + Seconds(1));
  EXPECT_EQ(DiskOf(kA), DiskCondition::kHealthy);
  EXPECT_EQ(AlarmsOf(kA), Names{});
}

TEST_F(Availability, ARemovalThatNeedsADeadMemberIsRefused) {
  cluster_.Crash(kC);
  EXPECT_EQ(Change(kB, {NodeId(), "", kA}).refusal, Refusal::kQuorumAtRisk);
  EXPECT_TRUE(TakesWrites(kB));
  EXPECT_EQ(Change(kB, {NodeId(), "", kC, true}).kind, OutcomeKind::kDone);
  EXPECT_EQ(cluster_.raft(kB).configuration().Members(), (NodeSet{kA, kB}));
}

TEST_F(Availability, ARemovalWaitsForAMemberThatHasJustFailedAndCanBeCancelled) {
  cluster_.Feed(kB, TransferLeadership{kSystemGroup, kB});
  Transfer(kB);
  cluster_.Isolate(kC);
  cluster_.Run(Milliseconds(10));
  ASSERT_EQ(Change(kB, {NodeId(), "", kA}).kind, OutcomeKind::kDone);
  EXPECT_TRUE(TakesWrites(kB));
  EXPECT_EQ(DecodeCatalogueReply(Change(kB, {kA, "", NodeId()}).result.bytes()).value().status,
            CatalogueStatus::kMembersChanged);
  cluster_.Heal();
  cluster_.Run(Seconds(3));
  EXPECT_EQ(cluster_.raft(kB).configuration().incoming, (NodeSet{kA, kB, kC}));
}

// Nodes 2 and 3 reach only node 1, so as targets they end its term but cannot win.
TEST(FailedTransfer, IsRememberedInTheNextTerm) {
  Cluster cluster(5);
  cluster.Run(Seconds(3));
  cluster.Feed(kA, TransferLeadership{kDefaultNamespace, kA});
  cluster.Run(Seconds(1));
  for (const NodeId isolated : {kB, kC}) {
    for (const NodeId other : {kB, kC, NodeId(4), NodeId(5)}) {
      cluster.Cut(isolated, other);
      cluster.Cut(other, isolated);
    }
  }
  // Until the last transfer, only node 1 can win an election.
  cluster.Cut(NodeId(4), NodeId(5));
  cluster.Cut(NodeId(5), NodeId(4));
  for (int attempt = 0; attempt < 2; ++attempt) {
    cluster.Feed(kA, TransferLeadership{kDefaultNamespace, NodeId()});
    cluster.Run(Seconds(3));
    ASSERT_TRUE(cluster.raft(kA).leads());
  }
  cluster.Heal();
  cluster.Feed(kA, TransferLeadership{kDefaultNamespace, NodeId()});
  cluster.Run(Seconds(1));
  EXPECT_EQ(cluster.LeaderOf(), NodeId(4));
  EXPECT_EQ(cluster.raft(kA).FailureRankOf(kB), 0);
}

TEST_F(Availability, OfTwoRemovedVotersTheDeadOneLeavesFirst) {
  const CreateNamespace carts{"carts", Mode::kEventual};
  OutcomeOf(cluster_.Ask(kB, RequestKind::kCatalogue, kSystemGroup, EncodeCatalogueCommand(carts)));
  cluster_.Crash(kC);
  cluster_.Ask(kB, RequestKind::kCatalogue, kSystemGroup,
               EncodeCatalogueCommand(ChangeMembers{NodeId(), "", kC, true}));
  cluster_.Run(Milliseconds(10));
  ASSERT_EQ(Change(kB, {NodeId(), "", kA}).kind, OutcomeKind::kDone);
  for (const GroupId group : {kDefaultNamespace, GroupId(1), kSystemGroup})
    EXPECT_EQ(cluster_.raft(kB, group).configuration().Members(), NodeSet{kB});
}

// Each new leader would begin the snapshot for the remaining voter again.
TEST_F(Availability, LeavingVotersDoNotPassLeadershipToEachOther) {
  cluster_.Feed(kC, DiskSpace{Space::kLow});
  cluster_.Feed(kC, StateDamaged{kDefaultNamespace, cluster_.raft(kC).log().start().generation});
  cluster_.Run(Seconds(1));
  ASSERT_TRUE(cluster_.raft(kC).needs_state());
  const Term before = cluster_.raft(kA).term();
  for (const NodeId node : {kA, kB}) {
    cluster_.Ask(kB, RequestKind::kCatalogue, kSystemGroup,
                 EncodeCatalogueCommand(ChangeMembers{NodeId(), "", node}));
  }
  cluster_.Run(Seconds(3));
  ASSERT_EQ(cluster_.host(kA)->replica().catalogue().members().size(), 1U);
  EXPECT_LE(cluster_.raft(kB).term(), Next(before));
  EXPECT_TRUE(TakesWrites(kB));
  cluster_.Feed(kC, DiskSpace{Space::kEnough});
  cluster_.Run(Seconds(5));
  for (const GroupId group : {kDefaultNamespace, kSystemGroup})
    EXPECT_EQ(cluster_.raft(kC, group).configuration().Members(), NodeSet{kC});
}

TEST_F(Availability, ARemovedNodeIsToldAndRemembersIt) {
  cluster_.Crash(kC);
  Change(kA, {NodeId(), "", kC, true});
  cluster_.Boot(kC);
  cluster_.Run(Seconds(2));
  cluster_.Isolate(kC);
  cluster_.Restart(kC);
  EXPECT_EQ(OutcomeOf(cluster_.AskPut(kC, "k", "v")).refusal, Refusal::kRemoved);
  EXPECT_EQ(OutcomeOf(cluster_.Ask(kC, RequestKind::kConflicts, kDefaultNamespace,
                                   Encode(ConflictQuery{})))
                .refusal,
            Refusal::kRemoved);
  EXPECT_TRUE(AlarmsOf(kC).contains("removed"));
}

TEST_F(Availability, ANodeWithoutALeaderRaisesAnAlarmUntilItHasOne) {
  cluster_.Isolate(kC);
  cluster_.Run(Seconds(1));
  EXPECT_EQ(AlarmsOf(kC), Names{});
  cluster_.Run(HealthMonitor::AlarmAfter(cluster_.options()));
  EXPECT_EQ(AlarmsOf(kC), Names{"no_leader"});
  EXPECT_EQ(AlarmsOf(kA), Names{});
  cluster_.Heal();
  cluster_.Run(Seconds(1));
  EXPECT_EQ(AlarmsOf(kC), Names{});
}

}  // namespace
}  // namespace quorate::availability_test
