// Nodes restart, or return with old copies of their disks, on a cluster of real hosts.
#include <gtest/gtest.h>

#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "engine/base/prf.h"
#include "tests/cluster/cluster.h"

namespace quorate::restore_test {
namespace {

constexpr NodeId kA{1};
constexpr NodeId kB{2};
constexpr NodeId kC{3};
constexpr GroupId kEventual{1};

class RestoredCluster {
 public:
  explicit RestoredCluster(const Options& options = Cluster::TestOptions()) : nodes(3, options) {
    nodes.Run(Seconds(3));
    OutcomeOf(nodes.Ask(kA, RequestKind::kCatalogue, kSystemGroup,
                        EncodeCatalogueCommand(CreateNamespace{"e", Mode::kEventual})));
    nodes.Run(Seconds(2));
  }

  Outcome OutcomeOf(RequestId id) {
    nodes.Settle();
    while (nodes.AnswerTo(id) == nullptr) nodes.Run(Milliseconds(10));
    return nodes.AnswerTo(id)->outcome;
  }
  Outcome Submit(NodeId node, const std::string& command) {
    return OutcomeOf(nodes.Ask(node, RequestKind::kWrite, kEventual, command));
  }
  // These note what every node has to show in the end.
  void Write(NodeId node, const std::string& key, const std::string& value = "v") {
    ASSERT_EQ(Submit(node, PutTxn(key, value)).kind, OutcomeKind::kDone) << key;
    expected_[key] = value;
  }
  void WriteMany(NodeId node, const std::string& prefix, int count) {
    for (int i = 0; i < count; ++i) Write(node, prefix + std::to_string(i));
  }
  void Erase(NodeId node, const std::string& key) {
    ASSERT_EQ(Submit(node, DeleteTxn(key)).kind, OutcomeKind::kDone) << key;
    expected_[key] = std::nullopt;
  }
  std::optional<std::string> Read(NodeId node, const std::string& key) {
    return ValueIn(nodes.host(node)->machine(kEventual)->Answer(GetTxn(key)).value());
  }
  void BootAlone(NodeId node, const Cluster::Disk& disk) {
    nodes.RestoreDisk(node, disk);
    nodes.Run(Seconds(1));
    nodes.Isolate(node);
    nodes.Boot(node);
    nodes.Run(Seconds(2));
  }
  void LoseState(NodeId node, const std::string& bad_key) {
    const MapSpace space = nodes.host(node)->machine(kEventual)->space();
    nodes.map(node).bad_key[space] = bad_key;
    nodes.Feed(node, StateDamaged{space.group, space.generation});
    nodes.Work(node);
  }
  // Node C is alone afterwards. It has forgotten the entries after the third of its first log.
  void RestoreNodeC(int forgotten, int alone) {
    WriteMany(kC, "common", 3);
    const Cluster::Disk copy = nodes.CopyDisk(kC);
    WriteMany(kC, "forgotten", forgotten);
    nodes.Run(Seconds(2));
    BootAlone(kC, copy);
    WriteMany(kC, "alone", alone);
  }
  const Replica& ReplicaOf(NodeId node) { return nodes.host(node)->replica(); }
  const LogSet& LogsOf(NodeId node) { return ReplicaOf(node).era(kEventual)->logs(); }

  void ExpectHealed() {
    nodes.Run(Seconds(25));
    for (const NodeId node : {kA, kB, kC}) {
      ASSERT_FALSE(ReplicaOf(node).stopped());
      Write(node, "later" + std::to_string(node.value()));
    }
    nodes.Run(Seconds(2));
    for (const NodeId node : {kA, kB, kC}) {
      SCOPED_TRACE(node.value());
      SCOPED_TRACE(ReplicaOf(node).era(kEventual)->Render());
      EXPECT_FALSE(ReplicaOf(node).has_fork());
      EXPECT_LE(LogsOf(node).have().origins().size(), 6U);  // a restored boot may not be the latest
      EXPECT_EQ(Render(LogsOf(node).merged()), Render(LogsOf(kA).have()));
      EXPECT_EQ(nodes.host(node)->machine(kEventual)->row_digest(),
                nodes.host(kA)->machine(kEventual)->row_digest());
      for (const auto& [key, value] : expected_) ASSERT_EQ(Read(node, key), value) << key;
    }
  }

  Cluster nodes;

 private:
  std::map<std::string, std::optional<std::string>> expected_;
};

ClientRequest ReadOf(const std::string& key) {
  return {.id = {},
          .group = kEventual,
          .kind = RequestKind::kRead,
          .session = {},
          .seq = {},
          .payload = Payload(GetTxn(key)),
          .timeout = {}};
}

Options Compacting() {
  Options options = Cluster::TestOptions();
  options.era.drop_every = 2;
  options.era.collect_every = Milliseconds(200);
  options.era.cache_entries = 0;
  options.max_append_entries = 3;
  return options;
}

TEST(Restore, ForgottenAndNewWritesBothSpread) {
  for (const Options& options : {Cluster::TestOptions(), Compacting()}) {
    for (const int after_restore : {0, 3, 8, 20}) {
      SCOPED_TRACE(after_restore);
      RestoredCluster cluster(options);
      cluster.WriteMany(kC, "common", 2);
      const Cluster::Disk copy = cluster.nodes.CopyDisk(kC);
      cluster.WriteMany(kC, "forgotten", 8);
      cluster.nodes.Run(Seconds(2));
      cluster.BootAlone(kC, copy);
      cluster.WriteMany(kC, "alone", after_restore);
      cluster.nodes.Heal();
      cluster.ExpectHealed();
    }
  }
}

TEST(Restore, NodesWithoutAStateKeepBothLogs) {
  for (const int alone : {2, 20}) {
    for (const bool have_all_lost : {false, true}) {
      SCOPED_TRACE(testing::Message() << alone << " " << have_all_lost);
      RestoredCluster cluster(Compacting());
      cluster.RestoreNodeC(8, alone);
      cluster.LoseState(kC, "alone0");
      if (have_all_lost) {
        cluster.LoseState(kA, "forgotten0");
        cluster.LoseState(kB, "forgotten1");
      }
      cluster.nodes.Heal();
      cluster.ExpectHealed();
    }
  }
}

TEST(Restore, DamagedEntriesOfEitherLogAreRepaired) {
  for (const bool is_forgotten_log : {false, true}) {
    for (const std::uint64_t entry : {2U, 3U, 4U}) {
      SCOPED_TRACE(testing::Message() << is_forgotten_log << " " << entry);
      RestoredCluster cluster(Compacting());
      const WriterId first = cluster.ReplicaOf(kC).writer();
      cluster.RestoreNodeC(8, 8);
      if (is_forgotten_log) {
        for (const NodeId node : {kA, kB}) cluster.nodes.log(node).Damage(kEventual, entry, first);
      } else {
        cluster.nodes.log(kC).Damage(kEventual, entry, cluster.ReplicaOf(kC).writer());
      }
      cluster.nodes.Heal();
      cluster.ExpectHealed();
    }
  }
}

TEST(Restore, ALeavingMemberHandsOverItsNewLog) {
  for (const bool has_lost_state : {false, true}) {
    RestoredCluster cluster;
    cluster.RestoreNodeC(8, 2);
    if (has_lost_state) cluster.LoseState(kC, "alone0");
    cluster.OutcomeOf(cluster.nodes.Ask(kA, RequestKind::kCatalogue, kSystemGroup,
                                        EncodeCatalogueCommand(ChangeMembers{{}, "", kC})));
    cluster.nodes.Run(Seconds(2));
    EXPECT_TRUE(cluster.nodes.raft(kA, kEventual).configuration().IsMember(kC));
    cluster.nodes.Heal();
    cluster.nodes.Run(Seconds(20));
    EXPECT_FALSE(cluster.nodes.raft(kA, kEventual).configuration().IsMember(kC));
    for (const NodeId node : {kA, kB}) EXPECT_EQ(cluster.Read(node, "alone1"), "v");
  }
}

TEST(Restore, NewWritesLoseToLaterOnesAndBringNoDeletedKeyBack) {
  RestoredCluster cluster(Compacting());
  cluster.Write(kC, "deleted");
  const Cluster::Disk copy = cluster.nodes.CopyDisk(kC);
  cluster.WriteMany(kC, "forgotten", 2);
  cluster.Erase(kA, "deleted");
  cluster.nodes.Run(Seconds(3));
  ASSERT_NE(cluster.ReplicaOf(kA).era(kEventual)->collector().horizon(), Stamp());
  cluster.BootAlone(kC, copy);
  cluster.Write(kC, "overwritten", "old");
  cluster.Write(kC, "forgotten0", "new");
  cluster.Erase(kC, "forgotten1");
  cluster.nodes.Run(Seconds(1));
  cluster.Write(kB, "overwritten", "new");
  cluster.nodes.Heal();
  cluster.ExpectHealed();
}

// The write loses to the tombstone where that still exists, and finds none elsewhere.
TEST(Restore, AWriteBelowTheHorizonHasOneResultEverywhere) {
  for (const int wait_ms : {0, 200, 400, 800, 5000}) {
    SCOPED_TRACE(wait_ms);
    RestoredCluster cluster(Compacting());
    const Cluster::Disk copy = cluster.nodes.CopyDisk(kC);
    cluster.nodes.Run(Seconds(20));
    cluster.Submit(kA, PutTxn("k", "old"));
    cluster.Submit(kA, DeleteTxn("k"));
    cluster.nodes.Run(Milliseconds(wait_ms));
    cluster.nodes.SetWallError(kC, Seconds(-15));
    cluster.BootAlone(kC, copy);
    ASSERT_EQ(cluster.Submit(kC, PutTxn("k", "alone")).kind, OutcomeKind::kDone);
    cluster.nodes.Heal();
    cluster.ExpectHealed();
    for (const NodeId node : {kB, kC}) EXPECT_EQ(cluster.Read(node, "k"), cluster.Read(kA, "k"));
    for (const NodeId node : {kA, kB})  // without a snapshot
      EXPECT_EQ(cluster.nodes.host(node)->machine(kEventual)->space().generation, Generation(1));
  }
}

TEST(Restore, PeersThatEachHoldOneLogExchangeThem) {
  for (const int after_restore : {2, 4, 9}) {
    SCOPED_TRACE(after_restore);
    RestoredCluster cluster;
    cluster.Write(kC, "common");
    cluster.nodes.Run(Seconds(1));
    const Cluster::Disk copy = cluster.nodes.CopyDisk(kC);
    cluster.nodes.Crash(kB);
    cluster.WriteMany(kC, "forgotten", 4);
    cluster.nodes.Crash(kA);
    cluster.nodes.RestoreDisk(kC, copy);
    for (const NodeId node : {kB, kC}) cluster.nodes.Boot(node);
    cluster.nodes.Run(Seconds(2));
    cluster.WriteMany(kC, "new", after_restore);
    cluster.nodes.Boot(kA);
    cluster.ExpectHealed();
  }
}

// Node A has three entries that C has forgotten, and B has none of them. A is cut off from both.
void RestoreNodeCBesideB(RestoredCluster& cluster) {
  Cluster& nodes = cluster.nodes;
  cluster.Write(kC, "common");
  nodes.Run(Seconds(1));
  const Cluster::Disk copy = nodes.CopyDisk(kC);
  nodes.Crash(kB);
  cluster.WriteMany(kC, "forgotten", 3);
  nodes.Isolate(kA);
  nodes.RestoreDisk(kC, copy);
  for (const NodeId node : {kB, kC}) nodes.Boot(node);
  nodes.Run(Seconds(2));
}

TEST(Restore, PeersConvergeWhileTheRestoredNodeIsAway) {
  RestoredCluster cluster;
  RestoreNodeCBesideB(cluster);
  cluster.WriteMany(kC, "new", 2);
  cluster.nodes.Heal();
  cluster.nodes.Isolate(kC);
  cluster.nodes.Run(Seconds(15));
  EXPECT_EQ(cluster.Read(kA, "new1"), "v");
  EXPECT_EQ(cluster.Read(kB, "forgotten2"), "v");
  cluster.Write(kA, "new0", "later");
  cluster.Write(kC, "alone");
  cluster.nodes.Heal();
  cluster.ExpectHealed();
}

TEST(Restore, TheOnlyHolderOfTheForgottenWritesLagsBehindTheCompactedRaftLog) {
  Options options = Cluster::TestOptions();
  options.snapshot_every = 1;
  options.log_keep = 0;
  RestoredCluster cluster(options);
  Cluster& nodes = cluster.nodes;
  cluster.WriteMany(kC, "common", 2);
  const Cluster::Disk copy = nodes.CopyDisk(kC);
  nodes.Crash(kB);
  cluster.WriteMany(kC, "forgotten", 4);
  cluster.Erase(kC, "common0");
  nodes.Crash(kA);
  nodes.RestoreDisk(kC, copy);
  for (const NodeId node : {kB, kC}) nodes.Boot(node);
  nodes.Run(Seconds(2));
  cluster.Write(kC, "forgotten0", "new");
  for (int i = 0; i < 10; ++i) {  // each leader logs an entry
    nodes.Feed(kB, TransferLeadership{kEventual, i % 2 == 0 ? kB : kC});
    nodes.Run(Milliseconds(300));
  }
  nodes.Boot(kA);
  for (const NodeId node : {kB, kC})
    ASSERT_LT(nodes.raft(kA, kEventual).log().last().index,
              nodes.raft(node, kEventual).log().start().entry.index);
  cluster.ExpectHealed();
}

TEST(Restore, TheVoteOfARestoredNodeDoesNotGiveATermASecondLeader) {
  Options options = Cluster::TestOptions();
  options.term_stride = kTermStride;
  RestoredCluster cluster(options);
  Cluster& nodes = cluster.nodes;
  nodes.Feed(nodes.LeaderOf(kDefaultNamespace), TransferLeadership{kDefaultNamespace, kB});
  nodes.Run(Seconds(1));
  const Cluster::Disk copy = nodes.CopyDisk(kC);
  nodes.Isolate(kB);
  nodes.Run(Seconds(3));
  const Term forgotten = nodes.raft(kA, kDefaultNamespace).term();
  ASSERT_GT(forgotten, nodes.raft(kB, kDefaultNamespace).term());
  nodes.AllowSplitLogs();
  nodes.Crash(kA);
  nodes.RestoreDisk(kC, copy);
  nodes.Heal();
  nodes.Boot(kC);
  while (!nodes.raft(kB, kDefaultNamespace).leads()) {
    nodes.TimeOut(kB);
    nodes.Settle();
  }
  EXPECT_NE(nodes.raft(kB, kDefaultNamespace).term(), forgotten);
}

// Nodes B and C apply `request`. Then node C forgets it, and nodes A and C continue the Raft log without node B.
void LoseSwitch(RestoredCluster& cluster, GroupId group, const SwitchMode& request) {
  Cluster& nodes = cluster.nodes;
  nodes.Feed(nodes.LeaderOf(group), TransferLeadership{group, kA});
  nodes.Run(Seconds(1));
  const Cluster::Disk copy = nodes.CopyDisk(kC);
  nodes.Isolate(kA);
  nodes.Run(Seconds(2));
  nodes.Ask(kB, RequestKind::kSwitchMode, group, Encode(request));
  nodes.Run(Seconds(3));
  nodes.AllowSplitLogs();
  nodes.RestoreDisk(kC, copy);
  nodes.Heal();
  nodes.Isolate(kB);
  nodes.Boot(kC);
  nodes.Run(Seconds(2));
  ASSERT_NE(nodes.raft(kB, group).mode(), nodes.raft(kA, group).mode());
}

// Nodes A and C take turns to lead, until their log has reached that term.
void ReachTerm(Cluster& nodes, GroupId group, Term term) {
  while (nodes.raft(kA, group).log().last().term < term) {
    const bool leads = nodes.raft(kA, group).leads();
    nodes.Feed(leads ? kA : kC, TransferLeadership{group, leads ? kC : kA});
    nodes.Run(Milliseconds(300));
  }
}

TEST(Restore, AFollowerKeepsAnAttemptToSwitchThatTheClusterHasLost) {
  RestoredCluster cluster;
  cluster.WriteMany(kB, "common", 3);
  LoseSwitch(cluster, kEventual, {Mode::kStrong, 0});
  ASSERT_EQ(cluster.nodes.raft(kB, kEventual).mode().era,
            cluster.nodes.raft(kA, kEventual).mode().era);
  cluster.Write(kB, "apart");
  ReachTerm(cluster.nodes, kEventual, Next(cluster.nodes.raft(kB, kEventual).term()));
  cluster.nodes.Heal();
  const ModeState kept = cluster.nodes.raft(kB, kEventual).mode();
  cluster.nodes.Run(Seconds(25));
  EXPECT_TRUE(cluster.nodes.raft(kB, kEventual).recovery().is_contradicted());
  EXPECT_EQ(cluster.nodes.raft(kB, kEventual).mode(), kept);
  EXPECT_EQ(cluster.Read(kB, "apart"), "v");
  for (const NodeId node : {kA, kC}) cluster.Write(node, "later");
}

// If both logs continue in the same term, Raft takes them for equal, and only the digests differ.
TEST(Restore, AMemberInAnEraThatTheClusterHasLostRefusesRequestsAndKeepsItsWrites) {
  for (const bool has_same_term : {false, true}) {
    SCOPED_TRACE(has_same_term);
    RestoredCluster cluster;
    Cluster& nodes = cluster.nodes;
    const auto put = [&](NodeId node) {
      return cluster.OutcomeOf(nodes.AskPut(node, "k", "v")).kind;
    };
    LoseSwitch(cluster, kDefaultNamespace, {Mode::kEventual, 0});
    ASSERT_EQ(put(kB), OutcomeKind::kDone);
    const Digest rows = nodes.host(kB)->machine(kDefaultNamespace)->row_digest();
    const Term lost = nodes.raft(kB).term();
    ReachTerm(nodes, kDefaultNamespace, has_same_term ? lost : Next(lost));
    ASSERT_EQ(nodes.raft(kA).term() == lost, has_same_term);
    for (int i = 0; i < 10; ++i) ASSERT_EQ(put(kA), OutcomeKind::kDone);
    nodes.Heal();
    nodes.Run(Seconds(3));
    EXPECT_TRUE(nodes.raft(kB).recovery().is_contradicted() ||
                HealthOf(cluster.ReplicaOf(kB), nodes.raft(kB)) == ReplicaHealth::kDiverged);
    EXPECT_NE(put(kB), OutcomeKind::kDone);
    EXPECT_EQ(nodes.host(kB)->machine(kDefaultNamespace)->row_digest(), rows);
    EXPECT_EQ(put(kC), OutcomeKind::kDone);
  }
}

TEST(Restore, AMemberThatFindsItsStateDivergedFinishesTheWriteThatItPrepares) {
  RestoredCluster cluster;
  Cluster& nodes = cluster.nodes;
  LoseSwitch(cluster, kDefaultNamespace, {Mode::kEventual, 0});
  ReachTerm(nodes, kDefaultNamespace, Next(nodes.raft(kB).term()));
  ASSERT_EQ(cluster.OutcomeOf(nodes.AskPut(kB, "first", "v")).kind, OutcomeKind::kDone);
  nodes.Heal();
  RequestId last;
  for (int i = 0; i < 300 && nodes.raft(kB).state_fault() == StateFault::kNone; ++i) {
    nodes.Pass(Milliseconds(10));
    last = nodes.AskPut(kB, "k", "v");
    // Only the state machine of node B waits.
    while (nodes.Deliver(0) || nodes.Work(kA) || nodes.Work(kC) || nodes.Sync(kA) ||
           nodes.Sync(kB) || nodes.Sync(kC)) {
    }
    nodes.Settle();
  }
  ASSERT_EQ(nodes.raft(kB).state_fault(), StateFault::kDiverged);
  EXPECT_EQ(cluster.OutcomeOf(last).kind, OutcomeKind::kDone);
  EXPECT_NE(cluster.OutcomeOf(nodes.AskPut(kB, "k", "v")).kind, OutcomeKind::kDone);
}

// Node A has not heard node C since the copy, so the two continue the Raft log without node B, whose last term is later.
TEST(Restore, NoWriteIsOverwrittenAfterASplitRaftLog) {
  for (const int written : {1, 20}) {
    SCOPED_TRACE(written);
    Options options = Compacting();
    options.era.keep_most = 2;
    RestoredCluster cluster(options);
    Cluster& nodes = cluster.nodes;
    cluster.WriteMany(kC, "common", 3);
    nodes.Run(Seconds(2));
    nodes.Isolate(kA);
    nodes.Run(Seconds(2));
    const Cluster::Disk copy = nodes.CopyDisk(kC);
    for (const NodeId to : {kC, kB, kC, kB, kC, kB}) {
      nodes.Feed(to == kB ? kC : kB, TransferLeadership{kEventual, to});
      nodes.Run(Milliseconds(300));
    }
    cluster.Write(kB, "apart");
    nodes.AllowSplitLogs();
    nodes.RestoreDisk(kC, copy);
    nodes.Heal();
    nodes.Isolate(kB);
    nodes.Boot(kC);
    nodes.Run(Seconds(2));
    cluster.WriteMany(kC, "new", written);
    nodes.Run(Seconds(2));
    ASSERT_GT(nodes.raft(kB, kEventual).log().last().term,
              nodes.raft(kA, kEventual).log().last().term);
    nodes.Heal();
    nodes.Isolate(kC);
    nodes.Run(Seconds(3));
    nodes.Heal();
    if (written == 1) {  // the two logs agree on all that is committed
      cluster.ExpectHealed();
      continue;
    }
    nodes.Run(Seconds(25));
    EXPECT_TRUE(nodes.raft(kB, kEventual).recovery().is_contradicted());
    EXPECT_EQ(cluster.Read(kB, "apart"), "v");
    for (const NodeId node : {kA, kC}) {
      EXPECT_EQ(cluster.Read(node, "new19"), "v");
      cluster.Write(node, "later");
    }
  }
}

TEST(Restore, WritesWithAClockThatWasBehindSpread) {
  RestoredCluster cluster;
  const Cluster::Disk copy = cluster.nodes.CopyDisk(kC);
  cluster.nodes.Crash(kB);
  cluster.nodes.Run(Seconds(20));
  cluster.Write(kC, "forgotten");
  cluster.nodes.Crash(kA);
  cluster.nodes.SetWallError(kC, Seconds(-15));
  cluster.BootAlone(kC, copy);
  cluster.Write(kC, "alone");
  cluster.nodes.Boot(kB);
  cluster.nodes.Heal();
  cluster.nodes.Run(Seconds(2));
  ASSERT_EQ(cluster.Read(kB, "alone"), "v");
  cluster.nodes.Boot(kA);
  cluster.ExpectHealed();
}

TEST(Restore, ATokenOfTheNewLogIsServedEverywhere) {
  RestoredCluster cluster;
  const Cluster::Disk copy = cluster.nodes.CopyDisk(kC);
  cluster.Write(kC, "forgotten");
  cluster.BootAlone(kC, copy);
  cluster.WriteMany(kC, "alone", 3);
  ClientRequest read = ReadOf("k");
  read.token = cluster.Submit(kC, PutTxn("k", "mine")).token;
  cluster.nodes.Heal();
  cluster.ExpectHealed();
  for (const NodeId node : {kA, kC}) {
    const Outcome outcome = cluster.OutcomeOf(cluster.nodes.Ask(node, read));
    EXPECT_NE(outcome.result.bytes().find("mine"), std::string::npos);
  }
}

TEST(Restore, ATokenOfALostWriteIsServedOnceAllHaveReported) {
  RestoredCluster cluster;
  const Cluster::Disk copy = cluster.nodes.CopyDisk(kC);
  cluster.nodes.Isolate(kC);
  ClientRequest read = ReadOf("k");
  read.token = cluster.Submit(kC, PutTxn("k", "lost")).token;
  EXPECT_NE(cluster.OutcomeOf(cluster.nodes.Ask(kA, read)).kind, OutcomeKind::kDone);
  cluster.BootAlone(kC, copy);
  cluster.nodes.Heal();
  cluster.ExpectHealed();
  EXPECT_EQ(cluster.OutcomeOf(cluster.nodes.Ask(kA, read)).kind, OutcomeKind::kDone);
}

TEST(Restore, ATokenOfAForgottenWriteIsNotWaivedOnAnOldReport) {
  RestoredCluster cluster;
  cluster.nodes.Run(Seconds(2));
  const Cluster::Disk copy = cluster.nodes.CopyDisk(kC);
  cluster.nodes.Isolate(kB);
  ClientRequest read = ReadOf("k");
  read.token = cluster.Submit(kC, PutTxn("k", "mine")).token;
  cluster.nodes.RestoreDisk(kC, copy);
  cluster.nodes.Heal();
  cluster.nodes.Isolate(kA);
  cluster.nodes.Boot(kC);
  cluster.nodes.Run(Seconds(2));
  EXPECT_NE(cluster.OutcomeOf(cluster.nodes.Ask(kB, read)).kind, OutcomeKind::kDone);
}

// The state has none of the first log when the entry that seals it is replayed.
TEST(Restart, ASoleMemberMergesALogBeforeItAppliesItsSeal) {
  Cluster nodes(1);
  const auto put = [&](const std::string& key) {
    const RequestId id = nodes.Ask(kA, RequestKind::kWrite, kEventual, PutTxn(key, "v"));
    while (nodes.AnswerTo(id) == nullptr) nodes.Sync(kA) || nodes.Work(kA);
  };
  nodes.Run(Seconds(1));
  nodes.Ask(kA, RequestKind::kCatalogue, kSystemGroup,
            EncodeCatalogueCommand(CreateNamespace{"e", Mode::kEventual}));
  nodes.Run(Seconds(1));
  const FakeMap empty = nodes.CopyDisk(kA).map;
  put("first");
  nodes.Restart(kA);
  nodes.Run(Seconds(1));
  put("second");
  while (nodes.host(kA)->machine(kEventual)->merged().seal() == Index())
    ASSERT_TRUE(nodes.Sync(kA) || nodes.Work(kA));
  nodes.RestoreDisk(kA, {nodes.log(kA), empty});
  nodes.Boot(kA);
  nodes.Run(Seconds(2));
  const auto reply = nodes.host(kA)->machine(kEventual)->Answer(GetTxn("first"));
  EXPECT_EQ(ValueIn(reply.value()), "v");
}

TEST(Restart, ASoleMemberThatHasLostTheStateOfADeletedLogStops) {
  Cluster nodes(1);
  nodes.Run(Seconds(1));
  nodes.Ask(kA, RequestKind::kCatalogue, kSystemGroup,
            EncodeCatalogueCommand(CreateNamespace{"e", Mode::kEventual}));
  nodes.Run(Seconds(1));
  const FakeMap empty = nodes.CopyDisk(kA).map;
  for (const char* const key : {"sealed", "current"}) {
    nodes.Restart(kA);
    nodes.Run(Seconds(1));
    nodes.Ask(kA, RequestKind::kWrite, kEventual, PutTxn(key, "v"));
    nodes.Run(Seconds(5));
  }
  nodes.RestoreDisk(kA, {nodes.log(kA), empty});
  nodes.Boot(kA);
  nodes.Run(Seconds(2));
  EXPECT_EQ(nodes.host(kA)->replica().stop_reason(), StopReason::kDataLoss);
}

// Its links have not noticed the resume, because the peer that it meets first may lag.
TEST(Resume, ANodeThatHasForkedItsLogStopsAndKeepsIt) {
  for (const NodeId first : {kA, kB}) {
    for (const int alone : {3, 8, 20}) {
      SCOPED_TRACE(testing::Message() << first.value() << " " << alone);
      RestoredCluster cluster;
      cluster.WriteMany(kC, "common", 3);
      const WriterId writer = cluster.LogsOf(kC).own();
      const Cluster::Disk copy = cluster.nodes.CopyDisk(kC);
      cluster.nodes.Isolate(kB);
      cluster.WriteMany(kC, "forgotten", 8);
      cluster.nodes.RestoreDisk(kC, copy);
      cluster.nodes.Isolate(kA);
      cluster.nodes.Boot(kC, writer.boot);
      cluster.nodes.Run(Seconds(2));
      cluster.WriteMany(kC, "alone", alone);
      cluster.nodes.Heal();
      cluster.nodes.Isolate(first == kA ? kB : kA);
      cluster.nodes.Run(Seconds(3));
      cluster.nodes.Heal();
      cluster.nodes.Run(Seconds(5));
      EXPECT_EQ(cluster.ReplicaOf(kC).stop_reason(), StopReason::kForked);
      EXPECT_TRUE(first == kA || cluster.ReplicaOf(kB).has_fork());
      EXPECT_EQ(cluster.Read(kA, "forgotten7"), "v");
      cluster.nodes.Isolate(kC);
      cluster.nodes.Restart(kC);
      cluster.nodes.Run(Seconds(2));
      EXPECT_EQ(cluster.Read(kC, "alone2"), "v");
    }
  }
}

void RestartAndWrite(RestoredCluster& cluster, NodeId node, int number) {
  cluster.nodes.Restart(node);
  cluster.nodes.Run(Milliseconds(700));
  cluster.Write(node, "k" + std::to_string(number));
}

TEST(Restart, LogsOfFormerBootsLeaveTheVectorsAndTheDisk) {
  Options options = Cluster::TestOptions();
  options.era.max_sealed_ends = 4;
  RestoredCluster cluster(options);
  ClientRequest read = ReadOf("first");
  read.token = cluster.Submit(kC, PutTxn("first", "mine")).token;
  for (int i = 0; i < 20; ++i) {
    RestartAndWrite(cluster, kC, i);
    ASSERT_LE(cluster.LogsOf(kA).have().origins().size(), 3U);
  }
  cluster.ExpectHealed();
  for (const NodeId node : {kA, kB, kC}) {
    EXPECT_EQ(cluster.LogsOf(node).have().origins().size(), 3U);
    EXPECT_EQ(cluster.LogsOf(node).have().sealed()->ends.max_writers(), 4U);
    for (const RecoveredGroup& group : cluster.nodes.log(node).Recover({}).groups)
      EXPECT_LE(group.origins.size(), 3U);
    const Outcome outcome = cluster.OutcomeOf(cluster.nodes.Ask(node, read));
    EXPECT_NE(outcome.result.bytes().find("mine"), std::string::npos);
  }
}

TEST(Restart, AMajoritySealsWhileAMemberIsAway) {
  Options options = Cluster::TestOptions();
  options.era.max_closed_logs = 4;
  RestoredCluster cluster(options);
  cluster.nodes.Isolate(kB);
  cluster.Write(kB, "away");
  ClientRequest read = ReadOf("first");
  cluster.Submit(kC, PutTxn("first", "mine"));
  for (int i = 0; i < 20; ++i) {
    RestartAndWrite(cluster, kC, i);
    ASSERT_LE(cluster.LogsOf(kA).have().origins().size(), 8U);
  }
  read.token = cluster.Submit(kC, PutTxn("last", "v")).token;
  EXPECT_NE(cluster.OutcomeOf(cluster.nodes.Ask(kB, read)).kind, OutcomeKind::kDone);
  cluster.nodes.Heal();
  cluster.ExpectHealed();
  const Outcome outcome = cluster.OutcomeOf(cluster.nodes.Ask(kB, read));
  EXPECT_NE(outcome.result.bytes().find("mine"), std::string::npos);
}

TEST(Restart, ANodeWithTooManyUnsealedLogsRefusesWritesUntilTheyAreSealed) {
  Options options = Cluster::TestOptions();
  options.era.max_own_logs = 5;
  RestoredCluster cluster(options);
  cluster.nodes.Isolate(kC);
  const auto expect_report = [&](const char* reason) {
    const Host& host = *cluster.nodes.host(kC);
    const Now now = cluster.nodes.NowAt(kC);
    EXPECT_STREQ(host.health().WhyNotReadyForEventual(host.replica(), kEventual, now), reason);
    for (const Alarm& alarm : host.health().Alarms(host.replica(), now)) {
      if (std::string_view(alarm.name) != "too_many_restarts") continue;
      EXPECT_EQ(alarm.is_active, reason != nullptr);
    }
  };
  for (int i = 0; i < 5; ++i) RestartAndWrite(cluster, kC, i);
  cluster.nodes.Run(Seconds(3));
  expect_report(nullptr);
  cluster.nodes.Restart(kC);
  cluster.nodes.Run(Seconds(1));
  EXPECT_EQ(cluster.Submit(kC, PutTxn("refused", "v")).kind, OutcomeKind::kNotApplied);
  expect_report("too many restarts");
  cluster.nodes.Heal();
  cluster.ExpectHealed();
  expect_report(nullptr);
}

TEST(Restart, AnIdleNamespaceGetsNoLogAndNoEntry) {
  RestoredCluster cluster;
  cluster.Write(kA, "kept");
  const NodeId follower = cluster.nodes.LeaderOf(kEventual) == kC ? kB : kC;
  cluster.Write(follower, "deleted");
  cluster.Erase(follower, "deleted");
  cluster.nodes.Run(Seconds(30));
  const VersionVector have = cluster.LogsOf(kA).have();
  const Index last = cluster.nodes.raft(kA, kEventual).log().last().index;
  for (int i = 0; i < 3; ++i) {
    cluster.nodes.Restart(follower);
    cluster.nodes.Run(Seconds(10));
  }
  EXPECT_EQ(Render(cluster.LogsOf(kA).have()), Render(have));
  EXPECT_EQ(cluster.nodes.raft(kA, kEventual).log().last().index, last);
}

TEST(Restore, ASealedLogContinuesIfMoreOfItAppears) {
  RestoredCluster cluster;
  cluster.Write(kC, "sealed");
  cluster.nodes.Run(Seconds(1));
  const Cluster::Disk shorter = cluster.nodes.CopyDisk(kC);
  cluster.nodes.Isolate(kC);
  cluster.Write(kC, "unsent");
  const Cluster::Disk longer = cluster.nodes.CopyDisk(kC);
  cluster.BootAlone(kC, shorter);
  cluster.nodes.Heal();
  cluster.Write(kC, "superseding");
  cluster.nodes.Run(Seconds(20));
  ASSERT_NE(cluster.LogsOf(kA).have().seal(), Index());
  ASSERT_EQ(cluster.Read(kA, "unsent"), std::nullopt);
  cluster.BootAlone(kC, longer);
  for (const NodeId node : {kA, kB})
    cluster.nodes.Restart(node);  // no link here reports an old disk
  cluster.nodes.Heal();
  cluster.ExpectHealed();
}

// Two copies of one disk run in turn, so the log that is sealed has the later write.
TEST(Restore, TheClockOfABootStartsAfterTheSealedLogs) {
  RestoredCluster cluster;
  const Cluster::Disk common = cluster.nodes.CopyDisk(kC);
  cluster.BootAlone(kC, common);
  cluster.BootAlone(kC, cluster.nodes.CopyDisk(kC));
  cluster.Write(kC, "earlier");
  const Cluster::Disk of_later_boot = cluster.nodes.CopyDisk(kC);
  cluster.BootAlone(kC, common);
  cluster.Write(kC, "later");
  const WriterId sealed = cluster.ReplicaOf(kC).writer();
  const Stamp latest = cluster.LogsOf(kC).own_log().last().stamp;
  for (const NodeId node : {kA, kB}) cluster.nodes.Restart(node);
  cluster.nodes.Heal();
  cluster.nodes.Run(Seconds(5));
  cluster.BootAlone(kC, of_later_boot);
  for (const NodeId node : {kA, kB}) cluster.nodes.Restart(node);
  cluster.nodes.Heal();
  cluster.nodes.Run(Seconds(25));
  ASSERT_FALSE(cluster.LogsOf(kA).all().contains(sealed));
  ASSERT_EQ(cluster.Read(kA, "later"), "v");
  cluster.BootAlone(kA, cluster.nodes.CopyDisk(kA));
  EXPECT_GE(cluster.ReplicaOf(kA).era(kEventual)->clock().last(), latest);
}

// Both peers hold every committed entry when the disk is restored, so Raft itself loses nothing.
TEST(Restore, ConvergenceSurvivesCrashesAndLostMessagesAtAnyMoment) {
  for (std::uint64_t seed = 1; seed <= 15; ++seed) {
    SCOPED_TRACE(seed);
    std::uint64_t draws = 0;
    const auto below = [&](std::uint64_t bound) { return Prf(seed, 0, ++draws, 0) % bound; };
    const auto any_node = [&] { return NodeId(static_cast<std::uint32_t>(1 + below(3))); };
    RestoredCluster cluster(below(2) == 0 ? Compacting() : Cluster::TestOptions());
    Cluster& nodes = cluster.nodes;
    for (const std::string round : {"first", "second"}) {
      const NodeId restored = any_node();
      cluster.WriteMany(restored, round + "common", static_cast<int>(below(4)));
      const Cluster::Disk copy = nodes.CopyDisk(restored);
      cluster.WriteMany(restored, round + "forgotten", static_cast<int>(1 + below(6)));
      cluster.Erase(any_node(), round + "common0");
      nodes.Run(Seconds(2));
      cluster.BootAlone(restored, copy);
      cluster.WriteMany(restored, round + "alone", static_cast<int>(below(10)));
      nodes.Heal();
      for (int step = 0; step < 1500; ++step) {
        const std::uint64_t what = below(300);
        if (what == 0) nodes.Restart(below(2) == 0 ? restored : any_node(), below(3));
        if (what < 10) nodes.Drop(below(4));
        if (what < 5) nodes.Duplicate(below(4));
        if (what % 10 == 0) nodes.Pass(Milliseconds(20));
        for (int i = 0; i < 2; ++i) nodes.Deliver(below(3)) || nodes.Deliver(0);
        nodes.Sync(any_node());
        nodes.Work(any_node());
      }
      cluster.ExpectHealed();
      if (HasFailure()) return;
    }
  }
}

}  // namespace
}  // namespace quorate::restore_test
