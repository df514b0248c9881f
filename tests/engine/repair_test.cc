// Damaged logs and states, on a cluster of real hosts.
#include <gtest/gtest.h>

#include <string>

#include "tests/cluster/cluster.h"

namespace quorate::repair_test {
namespace {

constexpr NodeId kA{1};
constexpr NodeId kB{2};
constexpr NodeId kC{3};
constexpr GroupId kEventual{1};

class Repair : public testing::Test {
 protected:
  Repair() {
    cluster_.Run(Seconds(3));
    cluster_.Feed(kA, TransferLeadership{kDefaultNamespace, kA});
    cluster_.Run(Seconds(1));
  }

  Outcome OutcomeOf(RequestId id) {
    for (int i = 0; i < 300 && cluster_.AnswerTo(id) == nullptr; ++i)
      cluster_.Run(Milliseconds(10));
    return cluster_.AnswerTo(id)->outcome;
  }
  // Returns the index of its entry.
  std::uint64_t Write(NodeId node, const std::string& key, GroupId group = kDefaultNamespace) {
    const Outcome outcome = OutcomeOf(
        cluster_.Ask(node, RequestKind::kWrite, group, EncodeCommand(Put{key, "value of " + key})));
    EXPECT_EQ(outcome.kind, OutcomeKind::kDone);
    return outcome.serial.value();
  }
  Outcome Read(NodeId node, const std::string& key, GroupId group = kDefaultNamespace) {
    return OutcomeOf(cluster_.Ask(node, RequestKind::kRead, group, EncodeQuery(Get{key})));
  }
  bool Has(NodeId node, const std::string& key, GroupId group = kDefaultNamespace) {
    return Read(node, key, group).result.bytes().find("value of " + key) != std::string::npos;
  }
  void CreateEventual() {
    OutcomeOf(cluster_.Ask(kA, RequestKind::kCatalogue, kSystemGroup,
                           EncodeCatalogueCommand(CreateNamespace{"e", Mode::kEventual})));
    cluster_.Run(Seconds(2));
  }
  // The state stores were never flushed, so the nodes have to read their logs.
  void RestartAll(Duration then = Seconds(5)) {
    for (const NodeId node : {kA, kB, kC}) {
      if (cluster_.IsUp(node)) cluster_.Crash(node);
    }
    for (const NodeId node : {kA, kB, kC}) cluster_.Boot(node);
    cluster_.Run(then);
  }
  void DamageState(NodeId node, GroupId group) {
    cluster_.map(node).damaged = cluster_.host(node)->machine(group)->space();
  }
  const Replica& ReplicaOf(NodeId node) { return cluster_.host(node)->replica(); }
  bool IsRepairing(NodeId node) { return ReplicaOf(node).log_repair().is_active(); }

  Cluster cluster_{3};
};

TEST_F(Repair, DifferentEntriesOfAllThreeLogsAreFetched) {
  for (const NodeId node : {kA, kB, kC}) {
    const std::uint64_t index = Write(kA, "k" + std::to_string(node.value()));
    for (const NodeId damaged : {kA, kB, kC}) {
      if (damaged != node) cluster_.log(damaged).Damage(kDefaultNamespace, index);
    }
  }
  RestartAll();
  for (const NodeId node : {kA, kB, kC}) {
    EXPECT_FALSE(cluster_.log(node).is_damaged());
    EXPECT_FALSE(IsRepairing(node));
    for (const char* key : {"k1", "k2", "k3"}) EXPECT_TRUE(Has(node, key));
  }
}

TEST_F(Repair, ADamagedLastEntryStillCountsInElections) {
  cluster_.Crash(kB);
  cluster_.log(kC).Damage(kDefaultNamespace, Write(kA, "k"));
  cluster_.Crash(kA);
  cluster_.Restart(kC);
  cluster_.Boot(kB);
  cluster_.Run(Seconds(10));
  EXPECT_NE(cluster_.LeaderOf(), kB);
  EXPECT_NE(Read(kB, "k").kind, OutcomeKind::kDone);
  EXPECT_TRUE(IsRepairing(kC));
  EXPECT_FALSE(ReplicaOf(kC).stopped());
  cluster_.Boot(kA);
  cluster_.Run(Seconds(3));
  for (const NodeId node : {kA, kB, kC}) EXPECT_TRUE(Has(node, "k"));
  EXPECT_FALSE(IsRepairing(kC));
}

TEST_F(Repair, ALeaderDiscardsADamagedEntryThatAMajorityLacks) {
  Write(kA, "kept");
  cluster_.Isolate(kA);
  cluster_.AskPut(kA, "lost", "value of lost");
  cluster_.Settle();
  const Index damaged = cluster_.raft(kA).log().last().index;
  ASSERT_GT(damaged, cluster_.raft(kB).log().last().index);
  cluster_.log(kA).Damage(kDefaultNamespace, damaged.value());
  cluster_.Crash(kC);
  cluster_.Heal();
  cluster_.Restart(kA);
  cluster_.Run(Seconds(5));
  // Node C might hold it too, which would be a majority.
  EXPECT_EQ(cluster_.LeaderOf(), kA);
  EXPECT_LT(cluster_.raft(kA).commit(), damaged);
  cluster_.Boot(kC);
  cluster_.Run(Seconds(3));
  EXPECT_TRUE(Has(kA, "kept"));
  EXPECT_FALSE(Has(kA, "lost"));
  EXPECT_FALSE(IsRepairing(kA));
}

TEST_F(Repair, ANodeStopsWhenNoCopyIsLeft) {
  const std::uint64_t index = Write(kA, "k");
  for (const NodeId node : {kA, kB, kC}) cluster_.log(node).Damage(kDefaultNamespace, index);
  RestartAll(Seconds(10));
  int stopped = 0;
  for (const NodeId node : {kA, kB, kC}) {
    stopped += ReplicaOf(node).stop_reason() == StopReason::kDataLoss ? 1 : 0;
    EXPECT_LT(cluster_.raft(node).applied().value(), index);
  }
  EXPECT_GE(stopped, 1);
}

TEST_F(Repair, AnEntryThatOnlyOneStateHoldsArrivesInASnapshot) {
  const std::uint64_t index = Write(kA, "k");
  cluster_.Run(Seconds(1));
  for (const NodeId node : {kB, kC}) cluster_.log(node).Damage(kDefaultNamespace, index);
  cluster_.log(kA).Damage(kDefaultNamespace, index);
  for (const NodeId node : {kB, kC}) cluster_.Restart(node);
  cluster_.Run(Seconds(5));
  for (const NodeId node : {kA, kB, kC}) {
    EXPECT_TRUE(Has(node, "k"));
    EXPECT_FALSE(IsRepairing(node));
  }
}

TEST_F(Repair, AnEntryOfAnOriginIsFetched) {
  CreateEventual();
  for (const char* key : {"a", "b", "c"}) Write(kB, key, kEventual);
  cluster_.Run(Seconds(1));
  const OriginId origin = ReplicaOf(kB).era(kEventual)->own();
  cluster_.log(kA).Damage(kEventual, 1, origin);
  cluster_.log(kB).Damage(kEventual, 2, origin);
  cluster_.log(kC).Damage(kEventual, 3, origin);
  RestartAll();
  for (const NodeId node : {kA, kB, kC}) {
    EXPECT_FALSE(cluster_.log(node).is_damaged());
    for (const char* key : {"a", "b", "c"}) EXPECT_TRUE(Has(node, key, kEventual));
  }
}

TEST_F(Repair, AnIntactEntryAfterAHoleIsNotTakenForLost) {
  CreateEventual();
  Write(kC, "spread", kEventual);
  cluster_.Run(Seconds(1));
  cluster_.Isolate(kC);
  Write(kC, "alone", kEventual);
  cluster_.log(kC).Damage(kEventual, 1, ReplicaOf(kC).era(kEventual)->own());
  cluster_.Restart(kC);
  cluster_.Run(Seconds(5));
  cluster_.Heal();
  cluster_.Run(Seconds(20));
  EXPECT_FALSE(cluster_.host(kC)->stopped());
  EXPECT_TRUE(Has(kA, "alone", kEventual));
}

TEST_F(Repair, AFollowerThatHasLostAnAcknowledgedEntryCatchesUpUnderTheSameLeader) {
  Write(kA, "k");
  cluster_.Run(Seconds(1));
  const Term term = cluster_.raft(kA).term();
  cluster_.Crash(kC);
  cluster_.log(kC).LoseLastAppend();
  cluster_.Boot(kC);
  cluster_.Run(Seconds(2));
  EXPECT_EQ(cluster_.raft(kC).applied(), cluster_.raft(kA).applied());
  EXPECT_EQ(cluster_.raft(kA).term(), term);
}

TEST_F(Repair, ABadBlockCostsOneNamespaceOfOneNodeItsState) {
  CreateEventual();
  Write(kA, "strong");
  Write(kA, "eventual", kEventual);
  DamageState(kA, kDefaultNamespace);
  EXPECT_EQ(Read(kA, "strong").refusal, Refusal::kLoading);
  EXPECT_TRUE(Has(kA, "eventual", kEventual));
  cluster_.Run(Seconds(3));
  EXPECT_TRUE(Has(kA, "strong"));

  DamageState(kA, kEventual);
  EXPECT_EQ(Read(kA, "eventual", kEventual).refusal, Refusal::kLoading);
  cluster_.Run(Seconds(3));
  EXPECT_TRUE(Has(kA, "eventual", kEventual));
  Write(kA, "later", kEventual);
  EXPECT_EQ(cluster_.map(kA).Spaces()->size(), 2u);
}

TEST_F(Repair, AnyReaderOfTheHostsMapStartsTheRepair) {
  Write(kB, "k");
  DamageState(kB, kDefaultNamespace);
  const MapSpace damaged = *cluster_.map(kB).damaged;
  const MapPort& map = cluster_.host(kB)->machine(kDefaultNamespace)->stored().map;
  EXPECT_FALSE(map.Get(damaged, Table::kRow, "k").ok());
  cluster_.Run(Seconds(3));
  EXPECT_NE(cluster_.host(kB)->machine(kDefaultNamespace)->space(), damaged);
  EXPECT_TRUE(Has(kB, "k"));
}

TEST(RepairAlone, TheOnlyVoterStops) {
  Cluster cluster(1);
  cluster.Run(Seconds(2));
  cluster.map(kA).damaged = cluster.host(kA)->machine(kDefaultNamespace)->space();
  cluster.AskGet(kA, "k");
  cluster.Run(Seconds(1));
  EXPECT_EQ(cluster.host(kA)->replica().stop_reason(), StopReason::kDataLoss);
}

}  // namespace
}  // namespace quorate::repair_test
