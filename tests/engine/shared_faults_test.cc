// Faults that hit all nodes at once, or that must not cost a role, on a cluster of real hosts.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <string>

#include "tests/cluster/cluster.h"

namespace quorate::shared_faults_test {
namespace {

constexpr NodeId kA{1};
constexpr NodeId kB{2};
constexpr NodeId kC{3};

// A cluster with the default timeouts whose log syncs take as long as a test says.
class SlowDisks {
 public:
  explicit SlowDisks(std::uint32_t nodes) : cluster(nodes, Options()) {
    cluster.Run(Seconds(5));
    cluster.Feed(kA, TransferLeadership{kDefaultNamespace, kA});
    cluster.Run(Seconds(1));
  }

  void Slow(NodeId node, Duration sync_time) {
    cluster.HoldDisk(node);
    disks_[node].sync_time = sync_time;
  }
  void SlowAll(Duration sync_time) {
    for (std::uint32_t node = 1; node <= cluster.size(); ++node) Slow(NodeId(node), sync_time);
  }
  void Run(Duration span) {
    for (const MonoTime end = cluster.now().mono + span; cluster.now().mono < end;) {
      for (auto& [node, disk] : disks_) Advance(node, disk);
      cluster.Run(Milliseconds(10));
    }
  }
  bool Completes(RequestId request) {
    while (cluster.AnswerTo(request) == nullptr) Run(Milliseconds(10));
    return cluster.AnswerTo(request)->outcome.kind == OutcomeKind::kDone;
  }
  bool Writes(NodeId node) { return Completes(cluster.AskPut(node, "k", "v")); }
  const Replica& replica(NodeId node) { return cluster.host(node)->replica(); }

  Cluster cluster;

 private:
  struct Disk {
    Duration sync_time;
    MonoTime began;
    std::size_t batches = 0;  // of the sync in flight
  };

  void Advance(NodeId node, Disk& disk) {
    if (!cluster.IsUp(node)) return;
    const MonoTime now = cluster.now().mono;
    if (disk.batches > 0 && now - disk.began >= disk.sync_time) {
      const PersistSeq upto = cluster.log(node).SyncNext(std::exchange(disk.batches, 0));
      cluster.Feed(node, Persisted{upto, now - disk.began});
    }
    if (disk.batches > 0) return;
    disk.batches = cluster.log(node).unsynced();
    disk.began = now;
  }

  std::map<NodeId, Disk> disks_;
};

TEST(EquallySlowDisks, KeepTheirLeaderAndTakeWrites) {
  for (const std::uint32_t nodes : {1U, 2U, 3U, 5U}) {
    for (const std::int64_t sync_ms : {250, 450, 1000}) {
      SCOPED_TRACE(testing::Message() << nodes << " nodes, " << sync_ms << " ms");
      SlowDisks test(nodes);
      const Term term = test.cluster.raft(kA).term();
      for (std::uint32_t node = 1; node <= nodes; ++node) ASSERT_TRUE(test.Writes(NodeId(node)));
      test.SlowAll(Milliseconds(sync_ms));
      for (std::uint32_t write = 0; write < 12; ++write) {
        test.cluster.AskPut(kA, "in flight", "v");
        test.Run(Milliseconds(30));
        EXPECT_TRUE(test.Writes(NodeId(1 + write % std::max(nodes, 1U))));
        EXPECT_FALSE(test.replica(kA).disk().is_flapping() && nodes > 1);
        EXPECT_FALSE(test.replica(kA).disk_stalled() && sync_ms == 250);
      }
      EXPECT_EQ(test.cluster.LeaderOf(), kA);
      EXPECT_EQ(test.cluster.raft(kA).term(), term);
    }
  }
}

TEST(EquallySlowDisks, StillElectALeader) {
  for (const std::uint32_t nodes : {3U, 5U}) {
    SlowDisks test(nodes);
    test.SlowAll(Milliseconds(1000));
    test.cluster.Crash(kA);
    test.Run(Seconds(20));
    EXPECT_NE(test.cluster.LeaderOf(), NodeId()) << nodes << " nodes";
  }
}

TEST(EquallySlowDisks, AFastCandidateWaitsForTheOnlyOtherVoter) {
  SlowDisks test(3);
  test.cluster.Isolate(kC);  // so that only node B can win
  ASSERT_TRUE(test.Writes(kA));
  test.cluster.Crash(kA);
  test.cluster.Heal();
  test.Slow(kC, Seconds(2));
  test.Run(Seconds(15));
  EXPECT_EQ(test.cluster.LeaderOf(), kB);
}

TEST(SlowDisk, CostsTheRoleOnlyIfALaterSyncConfirmsIt) {
  for (const bool has_ended : {true, false}) {
    SlowDisks test(3);
    test.SlowAll(Milliseconds(10));
    for (int write = 0; write < 8; ++write) ASSERT_TRUE(test.Writes(kA));
    test.Slow(kA, Milliseconds(80));
    for (int write = 0; write < 6; ++write) ASSERT_TRUE(test.Writes(kA));
    if (has_ended) test.Slow(kA, Milliseconds(10));
    test.Run(Milliseconds(2500));
    ASSERT_TRUE(test.Writes(kA));
    test.Run(Seconds(2));
    EXPECT_EQ(test.cluster.LeaderOf() == kA, has_ended);
  }
}

TEST(HungDisks, OfAllNodesLeaveTheLeaderServingReads) {
  SlowDisks test(3);
  const Term term = test.cluster.raft(kA).term();
  test.SlowAll(Seconds(30));
  test.cluster.AskPut(kA, "k", "v");
  test.Run(Seconds(20));
  for (const NodeId node : {kA, kB}) EXPECT_TRUE(test.Completes(test.cluster.AskGet(node, "k")));
  EXPECT_TRUE(test.replica(kA).disk_stalled());
  test.SlowAll(Duration());
  EXPECT_TRUE(test.Writes(kB));
  EXPECT_EQ(test.cluster.raft(kA).term(), term);
  EXPECT_EQ(test.replica(kA).disk().notice().condition, DiskCondition::kHealthy);
}

TEST(HungDisks, ALeaderMakesWayForFollowersThatAreSlowButFaster) {
  SlowDisks test(3);
  test.SlowAll(Milliseconds(600));
  test.Slow(kA, Seconds(600));
  test.cluster.AskPut(kA, "k", "v");
  test.Run(Seconds(15));
  EXPECT_NE(test.cluster.LeaderOf(), kA);
  EXPECT_TRUE(test.Writes(kB));
}

TEST(HungDisks, ALeaderStaysIfTheOthersCannotElectOne) {
  SlowDisks test(3);
  test.cluster.Crash(kC);
  test.Slow(kA, Seconds(600));
  test.cluster.AskPut(kA, "k", "v");
  test.Run(Seconds(10));
  EXPECT_EQ(test.cluster.LeaderOf(), kA);
  test.cluster.Boot(kC);
  test.Run(Seconds(5));
  EXPECT_NE(test.cluster.LeaderOf(), kA);
  EXPECT_TRUE(test.Writes(kB));
}

class Rebalancing : public testing::Test {
 protected:
  static constexpr Duration kRound = Milliseconds(200);
  static Options WithRebalancing() {
    Options options = Cluster::TestOptions();
    options.rebalance_every = kRound;
    return options;
  }

  Rebalancing() {
    cluster_.Run(Seconds(3));
    for (int i = 0; i < 8; ++i) {
      cluster_.Ask(kA, RequestKind::kCatalogue, kSystemGroup,
                   EncodeCatalogueCommand(CreateNamespace{"n" + std::to_string(i), Mode::kStrong}));
    }
    cluster_.Run(Seconds(5));
  }

  bool LeadsANamespace(NodeId node) {
    return std::ranges::any_of(cluster_.host(node)->replica().groups(), [](const auto& one) {
      return one.first != kSystemGroup && one.second.leads();
    });
  }
  // As a connection does that has lost a large packet.
  void BreakLinksOf(NodeId node) {
    cluster_.Isolate(node);
    cluster_.Run(Seconds(2));
    cluster_.Heal();
    for (const NodeId peer : {kA, kB, kC}) cluster_.Link(node, peer);
  }
  Duration TimeUntilItLeads(NodeId node) {
    const MonoTime start = cluster_.now().mono;
    cluster_.Run(Seconds(1));
    while (!LeadsANamespace(node) && cluster_.now().mono - start < Seconds(60))
      cluster_.Run(kRound);
    return cluster_.now().mono - start;
  }
  NodeSet DegradedAt(NodeId node) {
    return cluster_.host(node)->replica().DegradedLinks(cluster_.now().mono);
  }

  Cluster cluster_{3, WithRebalancing()};
};

TEST_F(Rebalancing, EachFailedLeadershipIsRememberedTwiceAsLongAndTheLinkIsNamed) {
  for (const std::int64_t rounds : {30, 60, 120}) {
    ASSERT_TRUE(LeadsANamespace(kC));
    BreakLinksOf(kC);
    EXPECT_EQ(DegradedAt(kA), NodeSet{kC});
    const Duration barred = TimeUntilItLeads(kC) + Seconds(2);
    EXPECT_GE(barred, kRound * rounds);
    EXPECT_LE(barred, kRound * (rounds + 10));
  }
  cluster_.Run(Seconds(45));
  EXPECT_EQ(DegradedAt(kA), NodeSet{});
}

TEST_F(Rebalancing, OneCrashIsForgivenAndIsNoBrokenLink) {
  cluster_.Crash(kC);
  cluster_.Run(Seconds(2));
  cluster_.Boot(kC);
  EXPECT_LE(TimeUntilItLeads(kC), kRound * 10);
  EXPECT_EQ(DegradedAt(kA), NodeSet{});
}

class MemberChanges : public testing::Test {
 protected:
  static constexpr GroupId kCarts{1};

  MemberChanges() {
    cluster_.Run(Seconds(3));
    Order(CreateNamespace{"carts", Mode::kEventual});
  }

  void Order(const CatalogueCommand& command) {
    const RequestId request =
        cluster_.Ask(kA, RequestKind::kCatalogue, kSystemGroup, EncodeCatalogueCommand(command));
    cluster_.Run(Seconds(5));
    ASSERT_EQ(cluster_.AnswerTo(request)->outcome.kind, OutcomeKind::kDone);
  }
  std::optional<PendingChange> PendingAt(NodeId node) {
    return cluster_.host(node)->replica().PendingMemberChange(cluster_.now().mono);
  }
  bool Has(NodeId node, const std::string& key) {
    const RequestId read = cluster_.Ask(node, RequestKind::kRead, kCarts, GetTxn(key));
    cluster_.Run(Seconds(1));
    return cluster_.AnswerTo(read)->outcome.result.bytes().find("value") != std::string::npos;
  }

  Cluster cluster_{5};
};

TEST_F(MemberChanges, AVoterThatIsDownDoesNotBlockARemovalAndKeepsItsWrites) {
  constexpr NodeId kDown{4};
  cluster_.Isolate(kDown);
  cluster_.Ask(kDown, RequestKind::kWrite, kCarts, PutTxn("down", "value"));
  cluster_.Ask(kC, RequestKind::kWrite, kCarts, PutTxn("lost", "value"));
  cluster_.Run(Seconds(1));
  cluster_.Crash(kDown);
  cluster_.Crash(kC);
  cluster_.Run(Seconds(2));
  Order(ChangeMembers{NodeId(), "", kC, true});
  EXPECT_EQ(PendingAt(kB), std::nullopt);
  EXPECT_EQ(cluster_.raft(kB, kCarts).configuration().Members(),
            (NodeSet{kA, kB, kDown, NodeId(5)}));
  cluster_.Heal();
  cluster_.Boot(kDown);
  cluster_.Run(Seconds(3));
  EXPECT_TRUE(Has(kA, "down"));
  EXPECT_TRUE(Has(kDown, "lost"));
}

TEST_F(MemberChanges, WritesThatOnlyAVoterThatIsDownHasReportedAreNotWaitedFor) {
  constexpr NodeId kDown{4};
  for (const NodeId node : {kA, kB, NodeId(5)}) cluster_.Cut(kC, node);
  cluster_.Ask(kC, RequestKind::kWrite, kCarts, PutTxn("lost", "value"));
  cluster_.Settle();
  for (const NodeId node : {kA, kB, NodeId(5)}) cluster_.Link(kDown, node);
  cluster_.Cut(kA, kDown);  // it reports the write, but nothing is pulled from it
  cluster_.Cut(kB, kDown);
  cluster_.Cut(NodeId(5), kDown);
  cluster_.Crash(kC);
  cluster_.Run(Seconds(1));
  cluster_.Crash(kDown);
  cluster_.Run(Seconds(2));
  ASSERT_FALSE(Has(kA, "lost"));
  Order(ChangeMembers{NodeId(), "", kC, true});
  EXPECT_EQ(PendingAt(kB), std::nullopt);
}

TEST_F(MemberChanges, ALeavingMemberThatIsDownIsWaitedForAndNamed) {
  cluster_.Crash(kC);
  cluster_.Run(Seconds(2));
  Order(ChangeMembers{NodeId(), "", kC});
  for (const NodeId node : {kA, kB}) {
    EXPECT_EQ(PendingAt(node).value_or(PendingChange{}).blocked_by, NodeSet{kC});
  }
  cluster_.Boot(kC);
  cluster_.Run(Seconds(5));
  EXPECT_EQ(PendingAt(kB), std::nullopt);
}

TEST(FourVoters, ALeaderDiscardsADamagedEntryThatTwoOfThemLack) {
  constexpr NodeId kD{4};
  Cluster cluster(4);
  cluster.Run(Seconds(3));
  cluster.Feed(kA, TransferLeadership{kDefaultNamespace, kA});
  cluster.Run(Seconds(1));
  cluster.AskPut(kA, "kept", "v");
  cluster.Run(Seconds(1));
  cluster.Isolate(kC);
  cluster.Isolate(kD);
  cluster.AskPut(kA, "lost", "v");
  cluster.Settle();
  const Index damaged = cluster.raft(kA).log().last().index;
  ASSERT_EQ(cluster.raft(kB).log().last().index, damaged);
  for (const NodeId node : {kA, kB}) {
    cluster.log(node).Damage(kDefaultNamespace, damaged.value());
    cluster.Restart(node);
  }
  cluster.Heal();
  cluster.Run(Seconds(20));
  const RequestId write = cluster.AskPut(kC, "after", "v");
  cluster.Run(Seconds(3));
  EXPECT_EQ(cluster.AnswerTo(write)->outcome.kind, OutcomeKind::kDone);
  for (const NodeId node : {kA, kB}) EXPECT_FALSE(cluster.host(node)->stopped());
}

}  // namespace
}  // namespace quorate::shared_faults_test
