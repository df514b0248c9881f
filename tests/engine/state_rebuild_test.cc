// Every state of a namespace is damaged, on a cluster of real hosts.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <string>

#include "engine/late/entry.h"
#include "tests/cluster/cluster.h"

namespace quorate::state_rebuild_test {
namespace {

constexpr NodeId kA{1};
constexpr NodeId kB{2};
constexpr NodeId kC{3};
constexpr std::array kNodes = {kA, kB, kC};

class Rebuild : public testing::Test {
 protected:
  static Options Compacting() {
    Options options = Cluster::TestOptions();
    options.snapshot_every = 5;
    options.log_keep = 0;
    options.era.drop_every = 2;
    options.era.collect_every = Milliseconds(200);
    options.snapshot_chunk_bytes = 100;
    return options;
  }

  void Start(const Options& options, Mode mode = Mode::kStrong) {
    cluster_ = std::make_unique<Cluster>(3, options);
    cluster_->Run(Seconds(3));
    if (mode == Mode::kEventual) {
      OutcomeOf(cluster_->Ask(kA, RequestKind::kCatalogue, kSystemGroup,
                              EncodeCatalogueCommand(CreateNamespace{"e", mode})));
      group_ = GroupId(1);
      cluster_->Run(Seconds(2));
    }
    cluster_->Feed(kA, TransferLeadership{group_, kA});
    cluster_->Run(Seconds(1));
    for (char key = 'a'; key <= 'z'; ++key) Write({key}, "first");
    cluster_->Run(Seconds(5));
    for (const NodeId node : kNodes) ASSERT_EQ(HasCompacted(node), options.log_keep == 0);
  }
  bool HasCompacted(NodeId node) {
    const Era* const era = cluster_->host(node)->replica().era(group_);
    if (era == nullptr) return cluster_->raft(node, group_).log().start().entry.index > Index();
    return std::ranges::any_of(
        era->logs().all(), [](const auto& log) { return log.second.dropped().seq > OriginSeq(); });
  }
  Outcome OutcomeOf(RequestId id) {
    for (int i = 0; i < 300 && cluster_->AnswerTo(id) == nullptr; ++i)
      cluster_->Run(Milliseconds(10));
    return cluster_->AnswerTo(id)->outcome;
  }
  void Write(const std::string& key, const std::string& value, NodeId node = kA) {
    const RequestId id = cluster_->Ask(node, RequestKind::kWrite, group_, PutTxn(key, value));
    EXPECT_EQ(OutcomeOf(id).kind, OutcomeKind::kDone);
    expected_[key] = value;
  }
  // The node notices at once, as if a scrub had found it.
  void Damage(NodeId node, const std::string& key) {
    const MapSpace space = cluster_->host(node)->machine(group_)->space();
    cluster_->map(node).bad_key[space] = key;
    cluster_->Feed(node, StateDamaged{space.group, space.generation});
    cluster_->Work(node);
    ASSERT_EQ(HealthAt(node), ReplicaHealth::kLost);
  }
  ReplicaHealth HealthAt(NodeId node) {
    return HealthOf(cluster_->host(node)->replica(), cluster_->raft(node, group_));
  }
  void ExpectRepaired() {
    cluster_->Run(Seconds(10));
    for (const NodeId node : kNodes) {
      ASSERT_EQ(HealthAt(node), ReplicaHealth::kOk) << cluster_->raft(node, group_).Render();
      EXPECT_TRUE(cluster_->map(node).bad_key.empty());
      for (const auto& [key, value] : expected_) {
        const Outcome read =
            OutcomeOf(cluster_->Ask(node, RequestKind::kRead, group_, GetTxn(key)));
        EXPECT_NE(read.result.bytes().find(value), std::string::npos) << key;
      }
    }
    Write("later", "value");
  }
  // The damaged state is all that a salvage has.
  void ExpectUnrepairable() {
    std::map<NodeId, std::pair<MapSpace, FakeMap::Tables>> before;
    for (const NodeId node : kNodes) {
      const MapSpace space = cluster_->host(node)->machine(group_)->space();
      before[node] = {space, cluster_->map(node).AllOf(space)};
    }
    cluster_->Run(Seconds(10));
    for (const NodeId node : kNodes) {
      EXPECT_EQ(HealthAt(node), ReplicaHealth::kUnrepairable);
      EXPECT_EQ(cluster_->map(node).AllOf(before[node].first), before[node].second);
      EXPECT_FALSE(cluster_->host(node)->stopped());
    }
  }

  std::unique_ptr<Cluster> cluster_;
  GroupId group_ = kDefaultNamespace;
  std::map<std::string, std::string> expected_;
};

class RebuildInMode : public Rebuild, public testing::WithParamInterface<Mode> {};
INSTANTIATE_TEST_SUITE_P(Both, RebuildInMode, testing::Values(Mode::kStrong, Mode::kEventual));

TEST_P(RebuildInMode, CompleteLogsReplaceARowThatEveryStateHasLost) {
  Start(Cluster::TestOptions(), GetParam());
  for (const NodeId node : kNodes) Damage(node, "m");
  ExpectRepaired();
}

TEST_P(RebuildInMode, PeersSupplyTheLostRowsAfterACompaction) {
  Start(Compacting(), GetParam());
  Damage(kA, "a");
  Damage(kB, "m");
  Damage(kC, "z");
  ExpectRepaired();
}

TEST_P(RebuildInMode, ARowThatEveryStateHasLostIsReportedAndTheStatesAreKept) {
  Start(Compacting(), GetParam());
  for (const NodeId node : kNodes) Damage(node, "m");
  ExpectUnrepairable();
}

// Node A has lost "a" as it is after the writes, and the others have lost "b" as it was before them.
TEST_P(RebuildInMode, AnEarlierStateReplaysTheWritesToTheRowsThatALaterOneHasLost) {
  Start(Compacting(), GetParam());
  Damage(kB, "b");
  Damage(kC, "b");
  const RequestId first = cluster_->Ask(kA, RequestKind::kWrite, group_, PutTxn("a", "second"));
  const RequestId second = cluster_->Ask(kA, RequestKind::kWrite, group_, PutTxn("b", "second"));
  cluster_->Settle();
  ASSERT_EQ(cluster_->AnswerTo(first)->outcome.kind, OutcomeKind::kDone);
  ASSERT_EQ(cluster_->AnswerTo(second)->outcome.kind, OutcomeKind::kDone);
  expected_["a"] = expected_["b"] = "second";
  Damage(kA, "a");
  ExpectRepaired();
}

// Each node has written every key while it was alone, so no two states have a row or a position in common.
TEST_F(Rebuild, DeleteMarkersSurvive) {
  Start(Compacting());
  OutcomeOf(cluster_->Ask(kA, RequestKind::kLate, group_, EncodeLateEntry(SetFallback{{true}})));
  for (const char* const key : {"1", "2", "3"})
    OutcomeOf(cluster_->Ask(kA, RequestKind::kWrite, group_, DeleteTxn(key)));
  for (char key = 'a'; key <= 'z'; ++key) Write({key}, "second");
  cluster_->Run(Seconds(5));
  const auto markers = [this](NodeId node) -> auto& {
    return cluster_->map(node).Raw(cluster_->host(node)->machine(group_)->space(), Table::kLate);
  };
  ASSERT_EQ(markers(kA).erase("a1"), 1U);
  Damage(kA, "a");
  Damage(kB, "m");
  Damage(kC, "z");
  ExpectRepaired();
  for (const NodeId node : kNodes) EXPECT_EQ(markers(node).size(), 3U);
}

TEST_F(Rebuild, EventualStatesAreMergedWhicheverKeysTheyHaveLost) {
  for (const std::string lost : {"abc", "cab", "aab", "aba", "baa"}) {
    SCOPED_TRACE(lost);
    expected_.clear();
    Start(Compacting(), Mode::kEventual);
    for (const NodeId node : kNodes) cluster_->Isolate(node);
    for (std::size_t i = 0; i < 9; ++i)
      Write({"abc"[i / 3]}, "alone" + std::to_string(i), kNodes[(i + i / 3) % 3]);
    for (std::size_t i = 0; i < 3; ++i) Damage(kNodes[i], {lost[i]});
    cluster_->Heal();
    ExpectRepaired();
  }
}

// Node A keeps its Raft log, and node C its origin logs.
TEST_F(Rebuild, AReplayFetchesTheOriginEntriesThatOnlyAPeerHasKept) {
  Start(Cluster::TestOptions(), Mode::kEventual);
  for (const NodeId node : kNodes) {
    Options& options = cluster_->options() = Compacting();
    options.max_append_entries = 4;
    options.snapshot_every = node == kA ? 1000 : 1;
    if (node == kC) options.era.drop_every = 1000;
    cluster_->Restart(node);
  }
  cluster_->Run(Seconds(2));
  // A write at node A would seal the log of its first boot, and every node would delete that.
  for (const NodeId node : {kB, kC, kB}) Write("m", "of " + std::to_string(node.value()), node);
  cluster_->Run(Seconds(2));
  for (const NodeId node : kNodes) {
    ASSERT_EQ(HasCompacted(node), node != kC);
    ASSERT_EQ(cluster_->raft(node, group_).log().start().entry.index == Index(), node == kA);
    Damage(node, "m");
  }
  ExpectRepaired();
}

TEST_F(Rebuild, AReplayReadsTheRetainedLogsOfAnEraThatHasEnded) {
  Start(Cluster::TestOptions(), Mode::kEventual);
  OutcomeOf(
      cluster_->Ask(kA, RequestKind::kSwitchMode, group_, Encode(SwitchMode{Mode::kStrong, 0})));
  cluster_->Run(Milliseconds(200));
  for (const NodeId node : kNodes) {
    ASSERT_EQ(cluster_->raft(node, group_).mode().mode, Mode::kStrong);
    Damage(node, "m");
  }
  ExpectRepaired();
}

// Only node A can compute "m". The repair of its log does not get past the entries that the others have compacted.
TEST_F(Rebuild, AReplayFetchesAnOriginEntryThatItsOwnLogCannotRead) {
  Start(Compacting(), Mode::kEventual);
  for (const NodeId node : {kA, kB, kC}) {
    Options& options = cluster_->options();
    options.snapshot_every = node == kA ? 1 : 1000;
    options.era.drop_every = node == kA ? 1000 : 1;
    cluster_->Restart(node);
  }
  cluster_->Run(Seconds(2));
  cluster_->Feed(cluster_->LeaderOf(group_), TransferLeadership{group_, kB});
  for (int i = 0; i < 4; ++i) Write("m", "first", kB);
  cluster_->Run(Seconds(2));
  // The crash takes the merge of this write back.
  Write("m", "second", kB);
  cluster_->Crash(kA);
  const LogSet& logs = cluster_->host(kB)->replica().era(group_)->logs();
  for (std::uint64_t seq = 1; seq <= logs.have().Of(logs.own()).value(); ++seq)
    cluster_->log(kA).Damage(group_, seq, logs.own());
  // Node A misses the entry that strips this key, so no other node can merge its rows.
  const auto now_ms = static_cast<std::uint64_t>(cluster_->now().wall.ns / 1'000'000);
  cluster_->Ask(kB, RequestKind::kWrite, group_, PutTxn("ttl", "v", now_ms + 100));
  cluster_->Run(Seconds(2));
  for (const NodeId node : {kB, kC}) Damage(node, "m");
  cluster_->Boot(kA);
  Damage(kA, "a");
  ExpectRepaired();
}

TEST_F(Rebuild, ANodeDoesNotStopOverAnEntryThatDamagedStatesHaveApplied) {
  Start(Compacting());
  cluster_->options() = Cluster::TestOptions();
  cluster_->Restart(kC);
  cluster_->Run(Seconds(2));
  const Index damaged = Next(cluster_->raft(kA).log().last().index);
  for (int i = 0; i < 10; ++i) Write("m", "second");
  cluster_->Run(Seconds(1));
  cluster_->Crash(kC);
  cluster_->log(kC).Damage(group_, damaged.value());
  for (const NodeId node : {kA, kB}) Damage(node, "m");
  cluster_->Boot(kC);
  cluster_->Run(Seconds(15));
  EXPECT_TRUE(cluster_->host(kC)->replica().log_repair().is_active());
  EXPECT_FALSE(cluster_->host(kC)->stopped());
}

TEST_F(Rebuild, AReplayPassesSeveralCollections) {
  Options options = Cluster::TestOptions();
  options.era.collect_every = Milliseconds(200);
  Start(options, Mode::kEventual);
  for (const char* key : {"a", "b", "c"}) {
    OutcomeOf(cluster_->Ask(kA, RequestKind::kWrite, group_, DeleteTxn(key)));
    expected_.erase(key);
    cluster_->Run(Seconds(3));
  }
  for (const NodeId node : kNodes) Damage(node, "m");
  ExpectRepaired();
  EXPECT_EQ(cluster_->host(kA)->machine(group_)->meta().row_count, expected_.size());
}

TEST(EventualMergeStep, ADonorThatHasChangedMeanwhileEndsTheMerge) {
  StatePosition at;
  at.mode.mode = Mode::kEventual;
  for (const std::string meta : {"same", "changed"}) {
    EventualMerge merge(at, {{kB, Payload(std::string("same")), at}});
    EXPECT_EQ(std::get<rebuild::Operation>(merge.Start()), rebuild::Operation(rebuild::TakeRows{}));
    const EventualMerge::Action confirm =
        merge.OnStepDone({.id = {}, .group = {}, .ok = true, .position = at});
    EXPECT_TRUE(std::get<EventualMerge::FetchRows>(confirm).range.empty());
    EXPECT_EQ(std::holds_alternative<EventualMerge::End>(merge.OnRows(Payload(meta))),
              meta == "changed");
  }
}

// Its rows may hold tombstones that this node has collected, and the writes that they had deleted would be merged again.
TEST(EventualMergeStep, AMemberThatHasMissedAChangeOfRowsIsNoDonor) {
  StatePosition earlier;
  earlier.mode.mode = Mode::kEventual;
  StatePosition later = earlier;
  later.applied.index = Index(5);
  const Payload meta(std::string("meta"));
  for (const EntryKind last :
       {EntryKind::kSizedCommand, EntryKind::kCollect, EntryKind::kStrip, EntryKind::kLate}) {
    EventualMerge merge(later, {{kB, meta, earlier}});
    EventualMerge::Action action = merge.Start();
    for (std::uint64_t index = 1; index <= 5; ++index) {
      ASSERT_EQ(std::get<EventualMerge::FetchEntries>(action).first.number, index);
      LogBatch batch;
      batch.entries.push_back({Term(1), index == 5 ? last : EntryKind::kBarrier, {}});
      action = merge.OnEntries(batch);
    }
    EXPECT_EQ(std::holds_alternative<rebuild::Operation>(action), IsCommand(last));
  }
  EXPECT_EQ(EventualMerge(later, {{kB, meta, earlier}, {kC, meta, later}}).donor(), kC);
  EXPECT_EQ(EventualMerge(earlier, {{kB, meta, later}, {kC, meta, earlier}}).donor(), kC);
}

TEST_F(Rebuild, TwoStatesAreCombinedWhenTheIntactVoterLagsBehindTheirLogs) {
  Start(Compacting());
  cluster_->Crash(kC);
  cluster_->Run(Seconds(50));  // no entries are kept for it any more
  for (char key = 'a'; key <= 'z'; ++key) Write({key}, "second");
  Damage(kA, "a");
  Damage(kB, "b");
  cluster_->Boot(kC);
  ASSERT_LT(cluster_->raft(kC).log().last().index, cluster_->raft(kA).log().start().entry.index);
  ASSERT_LT(cluster_->raft(kC).log().last().index, cluster_->raft(kB).log().start().entry.index);
  ExpectRepaired();
}

// Node A leads, and only the log of node B reaches node C.
TEST_F(Rebuild, AMemberBehindTheLeadersLogSuppliesTheStateThatItHasRebuilt) {
  Start(Compacting());
  cluster_->options().log_keep = 1000;
  cluster_->Restart(kB);
  cluster_->Crash(kC);
  cluster_->Run(Seconds(50));  // no entries are kept for it any more
  for (char key = 'b'; key <= 'z'; ++key) Write({key}, "second");
  for (const NodeId node : {kB, kA}) Damage(node, "m");
  cluster_->Boot(kC);
  Damage(kC, "a");
  ASSERT_EQ(cluster_->LeaderOf(), kA);
  ASSERT_LT(cluster_->raft(kC).log().last().index, cluster_->raft(kA).log().start().entry.index);
  for (int i = 0; i < 200; ++i) {
    cluster_->Run(Milliseconds(100));
    ASSERT_NE(HealthAt(kA), ReplicaHealth::kUnrepairable);
  }
  ExpectRepaired();
}

// Only node C can compute "m", from entries of an era that it has never joined.
TEST_F(Rebuild, AStateFromBeforeAnEventualEraCompletesAnyStateOfThatEra) {
  for (const auto& [complete, other] : {std::pair(kA, kB), std::pair(kB, kA)}) {
    expected_.clear();
    Start(Compacting());
    // The next entry is then not compacted.
    while (cluster_->raft(kA).log().start().entry != cluster_->raft(kA).log().last())
      Write("a", "first");
    cluster_->Isolate(kC);
    OutcomeOf(cluster_->Ask(kA, RequestKind::kSwitchMode, group_,
                            Encode(SwitchMode{Mode::kEventual, 0})));
    cluster_->Run(Seconds(1));
    cluster_->Isolate(kA);
    for (const NodeId node : {other, complete}) {
      Write("m", "of node " + std::to_string(node.value()), node);
      Write("c", "of node " + std::to_string(node.value()), node);
      cluster_->Run(Milliseconds(10));
    }
    // That state can never match its digest.
    cluster_->map(other)
        .Raw(cluster_->host(other)->machine(group_)->space(), Table::kRow)
        .erase("z");
    for (const NodeId node : {kA, kB}) Damage(node, "m");
    Damage(kC, "c");
    cluster_->Heal();
    ExpectRepaired();
  }
}

// The diverged node is the first to start a rebuild, so the others would install its snapshot.
TEST_P(RebuildInMode, AStateThatDivergedBeforeItWasDamagedIsOutvoted) {
  Start(Compacting(), GetParam());
  const StateMachine& machine = *cluster_->host(kC)->machine(group_);
  KvMeta meta = machine.meta();
  std::string& row = cluster_->map(kC).Raw(machine.space(), Table::kRow).at("d");
  meta.row_digest -= DigestOfMapRow(Table::kRow, "d", row);
  row.back() = '?';
  meta.row_digest += DigestOfMapRow(Table::kRow, "d", row);
  cluster_->map(kC).Raw(machine.space(), Table::kMeta).at(std::string(kMetaKey)) = EncodeMeta(meta);
  cluster_->Isolate(kC);
  Damage(kC, "z");
  cluster_->Run(Milliseconds(700));
  Damage(kB, "m");
  Damage(kA, "a");
  cluster_->Heal();
  ExpectRepaired();
}

TEST_F(Rebuild, AMemberThatIsDownMayStillHaveTheRow) {
  Start(Compacting());
  for (const NodeId node : {kA, kB}) Damage(node, "m");
  cluster_->Isolate(kC);
  cluster_->Run(Seconds(20));
  for (const NodeId node : {kA, kB}) EXPECT_EQ(HealthAt(node), ReplicaHealth::kLost);
  cluster_->Heal();
  ExpectRepaired();
}

TEST(StateBuilder, RefusesMalformedRangesAndPages) {
  FakeMap map;
  const Options options;
  StateBuilder builder(map, options);
  const auto run = [&](rebuild::Operation operation) {
    return builder.Run({PortRequest(1), GroupId(0), Generation(2), std::move(operation)}, nullptr)
        .value_or(RebuildStepDone());
  };
  const auto bytes = [](std::initializer_list<char> list) { return Payload(std::string(list)); };
  EXPECT_TRUE(run(rebuild::ReadRows{bytes({2, 1, 'a', 0})}).ok);
  EXPECT_FALSE(run(rebuild::ReadRows{bytes({12, 1, 'a', 0})}).ok);  // no such table
  EXPECT_FALSE(
      run(rebuild::ReadRows{bytes({2, 1, 'b', 1, 1, 'a'})}).ok);  // it ends before it begins
  KvMeta meta;
  meta.session_digest = 1;
  ASSERT_TRUE(run(rebuild::Begin{}).ok);
  ASSERT_FALSE(run(rebuild::SetTarget{Payload(EncodeMeta(meta))}).is_done);
  ASSERT_FALSE(run(rebuild::Fill{}).bytes.empty());
  EXPECT_FALSE(run(rebuild::Fill{bytes({0, 0, 1, 'b', 0, 1, 'a', 0})}).ok);  // out of order
  EXPECT_FALSE(run(rebuild::Fill{bytes({1, 1, 'a', 0, 1, 'b', 0})}).ok);     // past its end
  EXPECT_FALSE(run(rebuild::Fill{bytes({1, 0, 1, 0})}).ok);                  // no progress
  EXPECT_FALSE(run(rebuild::Fill{bytes({0, 0, 5})}).ok);                     // truncated
  EXPECT_EQ(map.batches, 0U);
}

}  // namespace
}  // namespace quorate::state_rebuild_test
