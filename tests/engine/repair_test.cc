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
    const Outcome outcome =
        OutcomeOf(cluster_.Ask(node, RequestKind::kWrite, group, PutTxn(key, "value of " + key)));
    EXPECT_EQ(outcome.kind, OutcomeKind::kDone);
    return outcome.serial.value();
  }
  Outcome Read(NodeId node, const std::string& key, GroupId group = kDefaultNamespace) {
    return OutcomeOf(cluster_.Ask(node, RequestKind::kRead, group, GetTxn(key)));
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
  const WriterId origin = ReplicaOf(kB).era(kEventual)->logs().own();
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
  cluster_.log(kC).Damage(kEventual, 1, ReplicaOf(kC).era(kEventual)->logs().own());
  cluster_.Restart(kC);
  cluster_.Run(Seconds(5));
  cluster_.Heal();
  cluster_.Run(Seconds(20));
  EXPECT_FALSE(cluster_.host(kC)->stopped());
  EXPECT_TRUE(Has(kA, "alone", kEventual));
}

class UncachedRepair : public Repair {
 protected:
  UncachedRepair() {
    cluster_.options().era.cache_entries = 0;
    cluster_.options().max_append_entries = 3;
    RestartAll();
    CreateEventual();
  }
  void DamageAndHeal(std::uint64_t first, std::uint64_t last) {
    for (std::uint64_t entry = first; entry <= last; ++entry)
      cluster_.log(kC).Damage(kEventual, entry, ReplicaOf(kC).writer());
    cluster_.Feed(kC, LogDamaged{});
    cluster_.Heal();
    cluster_.Run(Seconds(20));
  }
  std::uint64_t LastEntry() {
    return ReplicaOf(kC).era(kEventual)->logs().have().Of(ReplicaOf(kC).writer()).value();
  }
};

TEST_F(UncachedRepair, ALongGapIsFilledFromPeersAndRows) {
  for (int i = 0; i < 30; ++i) {
    if (i == 20) cluster_.Isolate(kC);
    Write(kC, i < 20 ? "overwritten" : "alone" + std::to_string(i), kEventual);
  }
  DamageAndHeal(2, LastEntry());
  EXPECT_FALSE(cluster_.log(kC).is_damaged());
  for (int i = 20; i < 30; ++i) EXPECT_TRUE(Has(kA, "alone" + std::to_string(i), kEventual));
}

TEST_F(UncachedRepair, TheOriginStopsIfItsStateNoLongerHasTheWrite) {
  cluster_.Isolate(kC);
  for (int i = 0; i < 2; ++i) Write(kC, "k", kEventual);
  DamageAndHeal(LastEntry() - 1, LastEntry() - 1);
  EXPECT_EQ(ReplicaOf(kC).stop_reason(), StopReason::kDataLoss);
}

// No row has the damaged write any more, and the restarted nodes have not merged it.
TEST_F(UncachedRepair, EntriesSpreadPastOneThatIsDamagedInEveryLog) {
  for (int i = 0; i < 100; ++i) Write(kC, "k", kEventual);
  cluster_.Run(Milliseconds(100));
  const std::uint64_t damaged = LastEntry();
  for (const NodeId node : {kA, kB}) cluster_.Crash(node);
  for (const char* key : {"k", "alone"}) Write(kC, key, kEventual);
  for (const NodeId node : {kA, kB}) {
    cluster_.log(node).Damage(kEventual, damaged, ReplicaOf(kC).writer());
    cluster_.Boot(node);
  }
  DamageAndHeal(damaged, damaged);
  for (const NodeId node : {kA, kB, kC}) {
    EXPECT_TRUE(Has(node, "alone", kEventual));
    EXPECT_FALSE(IsRepairing(node));
  }
}

// The peers remember that node A has held more, and it cannot merge what it still has.
TEST_F(UncachedRepair, ARestoredNodeWithADamagedEntryReceivesASnapshot) {
  cluster_.options().era.drop_every = 10;
  cluster_.options().era.collect_every = Milliseconds(200);
  RestartAll();
  Write(kC, "first", kEventual);
  cluster_.Run(Seconds(1));
  const Cluster::Disk old_disk = cluster_.CopyDisk(kA);
  for (int i = 0; i < 20; ++i) Write(kC, "k", kEventual);
  cluster_.Run(Seconds(3));
  Write(kC, "acknowledged", kEventual);
  cluster_.Run(Seconds(1));
  cluster_.RestoreDisk(kA, old_disk);
  Write(kC, "last", kEventual);
  cluster_.log(kA).Damage(kEventual, 1, ReplicaOf(kC).writer());
  cluster_.Boot(kA);
  cluster_.Run(Seconds(10));
  for (const char* key : {"first", "last"}) EXPECT_TRUE(Has(kA, key, kEventual));
  EXPECT_FALSE(IsRepairing(kA));
}

OriginEntry EntryAt(std::uint64_t ms, const std::vector<EventualWrite>& writes) {
  return {Stamp(ms << kCounterBits), Payload(EncodeWrites(writes))};
}

TEST(EntryRecovery, RestoresEachKindOfEntryByteForByte) {
  const Version earlier = VersionOf(0, OriginId(2), Stamp(7));
  const std::vector<OriginEntry> log = {
      EntryAt(10, {{"put", "v", 0, earlier}}),
      EntryAt(20, {{"deleted", std::nullopt, 0, earlier}}),
      EntryAt(30, {}),
      EntryAt(40, {{"expires", "", 99, {}}}),
      EntryAt(50, {{"refreshed", "v", 99, {}, true, earlier}}),
      EntryAt(60, {{"d", "1", 0, {}}, {"a", "2", 0, {}}, {"c", "3", 0, {}}, {"b", "4", 0, {}}}),
      EntryAt(70, {{"k9", "v", 0, {}}, {"k10", "v", 0, {}}}),
      EntryAt(80, {{"last", "v", 0, {}}})};
  FakeMap map;
  ModeState mode;
  mode.mode = Mode::kEventual;
  ASSERT_TRUE(StateMachine::Open(map, {}, {}, mode)->Merge(0, OriginId(1), OriginSeq(1), log).ok());
  const Payload page =
      EncodeReadablePage(*map.ScanReadable({}, Table::kRow, "", std::nullopt, {100, 10'000}));
  OriginPlace before;
  for (auto first = log.begin(); first + 2 < log.end(); before = PlaceAfter(before, *first++)) {
    const LogBatch lost{{}, before, {first, first + 2}};
    const OriginPlace end = PlaceAfter(lost);
    for (const GapAnchor& anchor :
         {GapAnchor{end}, GapAnchor{PlaceAfter(end, first[2]), first[2]}}) {
      EntryRecovery recovery(0, OriginId(1), {before}, anchor);
      EXPECT_FALSE(recovery.AddPage(page.bytes(), {}));
      EXPECT_EQ(recovery.Recover({}), lost) << before.seq.value();
    }
  }
}

TEST(OriginGapStep, ACopyThatEndsWithTheGapIsJudgedByTheNextEntry) {
  LogBatch own{{}, {}, {EntryAt(10, {})}};
  LogBatch other{{}, {}, {EntryAt(11, {})}};
  const OriginEntry next = EntryAt(20, {});
  OriginGap gap(1, {PlaceAfter(PlaceAfter(own), next), next});
  EXPECT_EQ(gap.Prove(other), OriginGap::Proof::kRefuted);
  EXPECT_EQ(gap.Prove(own), OriginGap::Proof::kProven);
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

TEST_F(Repair, ReadinessShowsADiscardedStateBeforeTheTurnEnds) {
  Write(kA, "k");
  Host& host = *cluster_.host(kA);
  const MapSpace space = host.machine(kDefaultNamespace)->space();
  host.Handle(cluster_.now(), StateDamaged{space.group, space.generation});
  while (host.HasWork()) host.RunWork(cluster_.now());
  EXPECT_STREQ(host.health().WhyNotReady(host.replica(), space.group, cluster_.now().mono),
               "needs a snapshot");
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
