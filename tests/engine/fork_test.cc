// A node returns with an old copy of its disk, on a cluster of real hosts.
#include <gtest/gtest.h>

#include <map>
#include <optional>
#include <set>
#include <string>

#include "engine/base/prf.h"
#include "engine/kv/reply.h"
#include "tests/cluster/cluster.h"

namespace quorate::fork_test {
namespace {

constexpr NodeId kA{1};
constexpr NodeId kB{2};
constexpr NodeId kC{3};
constexpr GroupId kEventual{1};

class ForkedCluster {
 public:
  explicit ForkedCluster(const Options& options = Cluster::TestOptions()) : nodes(3, options) {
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
  Outcome Submit(NodeId node, const Command& command) {
    return OutcomeOf(nodes.Ask(node, RequestKind::kWrite, kEventual, EncodeCommand(command)));
  }
  // These note what every node has to show in the end.
  void Write(NodeId node, const std::string& key, const std::string& value = "v") {
    ASSERT_EQ(Submit(node, Put{key, value}).kind, OutcomeKind::kDone) << key;
    expected_[key] = value;
  }
  void WriteMany(NodeId node, const std::string& prefix, int count) {
    for (int i = 0; i < count; ++i) Write(node, prefix + std::to_string(i));
  }
  void Erase(NodeId node, const std::string& key) {
    ASSERT_EQ(Submit(node, Delete{key}).kind, OutcomeKind::kDone) << key;
    expected_[key] = std::nullopt;
  }
  std::optional<std::string> Read(NodeId node, const std::string& key) {
    const auto reply =
        DecodeReply(nodes.host(node)->machine(kEventual)->Answer(EncodeQuery(Get{key}))->bytes());
    return reply->rows.empty() ? std::nullopt : reply->rows.front().value;
  }
  void BootAlone(NodeId node, const Cluster::Disk& disk) {
    nodes.RestoreDisk(node, disk);
    nodes.Run(Seconds(1));
    nodes.Isolate(node);
    nodes.Boot(node);
    nodes.Run(Seconds(2));
  }
  // Like `Cluster::Run`, but loses some packets.
  void RunLosing(Duration span, const auto& is_lost) {
    for (const MonoTime end = nodes.now().mono + span; nodes.now().mono < end;) {
      bool has_moved = !nodes.packets().empty();
      if (has_moved && is_lost(nodes.packets().front())) {
        nodes.Drop(0);
      } else {
        nodes.Deliver(0);
      }
      for (const NodeId node : {kA, kB, kC}) has_moved |= nodes.Sync(node) || nodes.Work(node);
      if (!has_moved) nodes.Pass(Milliseconds(10));
    }
  }
  void LoseState(NodeId node, const std::string& bad_key) {
    const MapSpace space = nodes.host(node)->machine(kEventual)->space();
    nodes.map(node).bad_key[space] = bad_key;
    nodes.Feed(node, StateDamaged{space.group, space.generation});
    nodes.Work(node);
  }
  // Node C is alone afterwards. Entries 1 to 3 of its origin are common.
  void ForkNodeC(int forgotten, int alone) {
    WriteMany(kC, "common", 3);
    const Cluster::Disk copy = nodes.CopyDisk(kC);
    WriteMany(kC, "forgotten", forgotten);
    nodes.Run(Seconds(2));
    BootAlone(kC, copy);
    WriteMany(kC, "alone", alone);
  }
  const Replica& ReplicaOf(NodeId node) { return nodes.host(node)->replica(); }
  bool HasAlarm(NodeId node) { return ReplicaOf(node).fork_repair().is_alarm_on(); }

  void ExpectHealed() {
    nodes.Run(Seconds(25));
    for (const NodeId node : {kA, kB, kC}) {
      ASSERT_FALSE(ReplicaOf(node).stopped());
      Write(node, "later" + std::to_string(node.value()));
    }
    nodes.Run(Seconds(2));
    for (const NodeId node : {kA, kB, kC}) {
      SCOPED_TRACE(node.value());
      EXPECT_FALSE(HasAlarm(node));
      EXPECT_EQ(Render(ReplicaOf(node).era(kEventual)->logs().merged()),
                Render(ReplicaOf(kA).era(kEventual)->logs().have()));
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
          .payload = Payload(EncodeQuery(Get{key})),
          .timeout = {}};
}

bool HasTips(const Cluster::Packet& packet) {
  const auto* const gossip = std::get_if<EraGossip>(&packet.message.message);
  const auto* const have = gossip == nullptr ? nullptr : std::get_if<EraHave>(&gossip->message);
  return have != nullptr && !have->tips.empty();
}

Options Compacting() {
  Options options = Cluster::TestOptions();
  options.era.drop_every = 2;
  options.era.collect_every = Milliseconds(200);
  options.era.cache_entries = 0;
  options.max_append_entries = 3;
  return options;
}

TEST(Fork, BothBranchesSpreadWhicheverIsLonger) {
  for (const Options& options : {Cluster::TestOptions(), Compacting()}) {
    for (const int after_restore : {0, 3, 8, 20}) {
      SCOPED_TRACE(after_restore);
      ForkedCluster cluster(options);
      cluster.WriteMany(kC, "common", 2);
      const Cluster::Disk copy = cluster.nodes.CopyDisk(kC);
      cluster.WriteMany(kC, "forgotten", 8);
      cluster.nodes.Run(Seconds(2));
      cluster.BootAlone(kC, copy);
      cluster.WriteMany(kC, "alone", after_restore);
      cluster.nodes.Heal();
      cluster.nodes.Run(Seconds(3));
      EXPECT_TRUE(cluster.HasAlarm(kC));
      EXPECT_EQ(cluster.HasAlarm(kA) || cluster.HasAlarm(kB), after_restore > 0);
      cluster.ExpectHealed();
      EXPECT_EQ(cluster.ReplicaOf(kC).era(kEventual)->logs().own(), OriginId(4));
    }
  }
}

TEST(Fork, ANodeWithoutAStateGivesUpItsBranch) {
  for (const int alone : {2, 20}) {
    for (const bool have_all_lost : {false, true}) {
      SCOPED_TRACE(testing::Message() << alone << " " << have_all_lost);
      ForkedCluster cluster(Compacting());
      cluster.ForkNodeC(8, alone);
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

TEST(Fork, ADamagedEntryOfEitherBranchIsNotReplacedByTheOther) {
  for (const bool compacts : {false, true}) {
    for (const NodeSet& damaged : {NodeSet{kC}, NodeSet{kA, kB}}) {
      for (const std::uint64_t entry : {2U, 3U, 4U}) {
        SCOPED_TRACE(testing::Message() << compacts << " " << damaged.size() << " " << entry);
        Options options = Compacting();
        if (!compacts) options.era.drop_every = 1000;
        ForkedCluster cluster(options);
        cluster.ForkNodeC(8, 8);
        for (const NodeId node : damaged)
          cluster.nodes.log(node).Damage(kEventual, entry, OriginId(3));
        cluster.nodes.Heal();
        cluster.ExpectHealed();
      }
    }
  }
}

// The peers have compacted entries 1 to 4, and the rows cannot replace overwritten entries.
TEST(Fork, TheRestoredNodeSkipsAGapThatReachesThePeersLogs) {
  for (const auto& [common, last_damaged] : {std::pair(4U, 4U), {6U, 4U}, {6U, 5U}, {6U, 6U}}) {
    SCOPED_TRACE(::testing::Message() << common << " " << last_damaged);
    ForkedCluster cluster(Compacting());
    Cluster& nodes = cluster.nodes;
    nodes.Cut(kB, kC);  // node C cannot compact without its reports
    for (unsigned entry = 1; entry <= common; ++entry) {
      cluster.Write(kC, "overwritten", std::to_string(entry));
      if (entry != 4) continue;
      nodes.Run(Seconds(12));
      nodes.Crash(kB);
    }
    const Cluster::Disk copy = nodes.CopyDisk(kC);
    cluster.WriteMany(kC, "forgotten", 2);
    cluster.BootAlone(kC, copy);
    cluster.WriteMany(kC, "alone", 2);
    for (const NodeId node : {kA, kC}) {
      ASSERT_EQ(
          cluster.ReplicaOf(node).era(kEventual)->logs().at(OriginId(3)).dropped().seq.value(),
          node == kA ? 4U : 0U);
    }
    for (std::uint64_t entry = 1; entry <= last_damaged; ++entry)
      nodes.log(kC).Damage(kEventual, entry, OriginId(3));
    nodes.Heal();
    // Otherwise it compacts past the gap before it knows of the fork.
    cluster.RunLosing(Seconds(3), [](const Cluster::Packet& packet) {
      return std::holds_alternative<RepairReply>(packet.message.message);
    });
    nodes.Run(Seconds(10));
    EXPECT_EQ(cluster.Read(kA, "alone1"), "v");
    nodes.Boot(kB);
    cluster.ExpectHealed();
  }
}

TEST(Fork, AnUnreadableBranchIsGivenUpOnlyIfAllOfItWasRepublished) {
  for (const std::uint64_t republished : {3U, 6U}) {
    SCOPED_TRACE(republished);
    ForkedCluster cluster(Compacting());
    Cluster& nodes = cluster.nodes;
    cluster.ForkNodeC(8, 0);
    for (int i = 0; i < 6; ++i) cluster.Write(kC, "overwritten", std::to_string(i));
    nodes.Heal();
    const Era& era = *cluster.ReplicaOf(kC).era(kEventual);
    const auto count = [&era] { return era.logs().have().Of(OriginId(4)).value(); };
    for (int step = 0; step < 100'000 && count() < republished; ++step) {
      bool has_moved = nodes.Deliver(0);
      for (const NodeId node : {kA, kB, kC}) has_moved |= nodes.Sync(node) || nodes.Work(node);
      if (!has_moved) nodes.Pass(Milliseconds(10));
    }
    ASSERT_EQ(count(), republished);
    ASSERT_FALSE(era.branches().IsAdopted(OriginId(3)));
    nodes.Crash(kC, nodes.log(kC).unsynced());
    for (std::uint64_t entry = 4; entry <= 9; ++entry)
      nodes.log(kC).Damage(kEventual, entry, OriginId(3));
    nodes.Boot(kC);
    if (republished == 6) {
      cluster.ExpectHealed();
    } else {
      nodes.Run(Seconds(15));
      EXPECT_EQ(cluster.ReplicaOf(kC).stop_reason(), StopReason::kDataLoss);
    }
  }
}

TEST(Fork, ALeavingMemberHandsOverItsBranch) {
  for (const bool has_lost_state : {false, true}) {
    ForkedCluster cluster;
    cluster.ForkNodeC(8, 2);
    if (has_lost_state) cluster.LoseState(kC, "alone0");
    cluster.OutcomeOf(cluster.nodes.Ask(kA, RequestKind::kCatalogue, kSystemGroup,
                                        EncodeCatalogueCommand(ChangeMembers{{}, "", kC})));
    cluster.nodes.Run(Seconds(2));
    cluster.nodes.Heal();
    cluster.RunLosing(Seconds(5), [](const Cluster::Packet& packet) {
      return std::holds_alternative<OriginRequest>(packet.message.message);
    });
    EXPECT_TRUE(cluster.nodes.raft(kA, kEventual).configuration().IsMember(kC));
    cluster.nodes.Run(Seconds(15));
    EXPECT_FALSE(cluster.nodes.raft(kA, kEventual).configuration().IsMember(kC));
    for (const NodeId node : {kA, kB}) EXPECT_EQ(cluster.Read(node, "alone1"), "v");
  }
}

TEST(Fork, RepublishedWritesLoseToLaterOnesAndBringNoDeletedKeyBack) {
  ForkedCluster cluster(Compacting());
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

TEST(Fork, AWriteWithAClockThatIsBehindStillWins) {
  ForkedCluster cluster;
  const Cluster::Disk copy = cluster.nodes.CopyDisk(kC);
  cluster.nodes.Run(Seconds(20));
  cluster.Write(kC, "k", "forgotten");
  cluster.nodes.SetWallError(kC, Seconds(-15));
  cluster.BootAlone(kC, copy);
  cluster.Write(kC, "k", "alone");
  cluster.nodes.Heal();
  cluster.ExpectHealed();
}

TEST(Fork, APeerThatHasReceivedTheNewBranchGivesItUpToo) {
  for (const int after_restore : {2, 4, 9}) {
    SCOPED_TRACE(after_restore);
    ForkedCluster cluster;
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
void RestoreNodeCBesideB(ForkedCluster& cluster) {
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

TEST(Fork, TheOnlyHolderOfABranchMergesTheEntryAfterADamagedOne) {
  ForkedCluster cluster;
  Cluster& nodes = cluster.nodes;
  cluster.Write(kC, "common");
  nodes.Run(Seconds(1));
  const Cluster::Disk copy = nodes.CopyDisk(kC);
  nodes.Crash(kB);
  for (const char* value : {"1", "2"}) cluster.Write(kC, "overwritten", value);
  nodes.Run(Seconds(1));
  const FakeMap flushed = nodes.map(kA);
  cluster.Write(kC, "unflushed");
  nodes.RestoreDisk(kA, {nodes.log(kA), flushed});
  nodes.RestoreDisk(kC, copy);
  for (const NodeId node : {kB, kC}) nodes.Boot(node);
  nodes.Run(Seconds(2));
  cluster.WriteMany(kC, "new", 5);
  for (const std::uint64_t entry : {2U, 3U}) nodes.log(kA).Damage(kEventual, entry, OriginId(3));
  nodes.Boot(kA);
  cluster.ExpectHealed();
}

// The adopted branch ends at entry 4.
TEST(Fork, APeerThatMissedTheRepairYieldsWhereverItsLogIsDamaged) {
  for (const auto& [first, last] :
       {std::pair(2U, 3U), {2U, 4U}, {2U, 6U}, {4U, 4U}, {4U, 5U}, {5U, 6U}, {1U, 9U}}) {
    SCOPED_TRACE(::testing::Message() << first << " " << last);
    ForkedCluster cluster;
    Cluster& nodes = cluster.nodes;
    RestoreNodeCBesideB(cluster);
    for (int i = 0; i < 8; ++i) cluster.Write(kC, "overwritten", std::to_string(i));
    nodes.Crash(kB);
    nodes.Heal();
    nodes.Run(Seconds(8));
    for (std::uint64_t entry = first; entry <= last; ++entry)
      nodes.log(kB).Damage(kEventual, entry, OriginId(3));
    nodes.Boot(kB);
    cluster.ExpectHealed();
  }
}

TEST(Fork, APeerThatFetchesTheOtherBranchIsNoCopy) {
  for (const int delay_ms : {0, 300, 600}) {
    SCOPED_TRACE(delay_ms);
    ForkedCluster cluster;
    Cluster& nodes = cluster.nodes;
    RestoreNodeCBesideB(cluster);
    nodes.Run(Milliseconds(delay_ms));
    nodes.Heal();
    for (const NodeId to : {kA, kB}) nodes.Cut(kC, to);
    nodes.Cut(kA, kC);
    ClientRequest write = ReadOf("k");
    write.kind = RequestKind::kWrite;
    write.payload = Payload(EncodeCommand(Put{"k", "v"}));
    write.copies = Copies(2);
    const RequestId id = nodes.Ask(kC, write);
    cluster.WriteMany(kC, "new", 4);
    nodes.Link(kA, kB);
    // Node B reports in every step, and only its reports without tips arrive.
    for (int i = 0; i < 10; ++i) {
      nodes.Feed(kB, FrameReceived{kC,
                                   cluster.ReplicaOf(kB).peers().SessionOf(kC),
                                   {{kEventual, EraGossip{0, EraAsk{}}}}});
      cluster.RunLosing(Milliseconds(100), [](const Cluster::Packet& packet) {
        return packet.to == kC && HasTips(packet);
      });
    }
    EXPECT_EQ(cluster.Read(kB, "forgotten2"), "v");
    EXPECT_NE(cluster.OutcomeOf(id).kind, OutcomeKind::kDone);
  }
}

TEST(Fork, PeersRepairItWhileTheRestoredNodeIsAway) {
  ForkedCluster cluster;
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

TEST(Fork, APeerKeepsADamagedBranchWhileTheRestoredNodeIsAway) {
  ForkedCluster cluster;
  Cluster& nodes = cluster.nodes;
  RestoreNodeCBesideB(cluster);
  for (int i = 0; i < 5; ++i) cluster.Write(kC, "overwritten", std::to_string(i));
  nodes.Run(Seconds(1));
  const FakeMap flushed = nodes.map(kB);
  nodes.RestoreDisk(kB, {nodes.log(kB), flushed});
  for (const std::uint64_t entry : {1U, 2U, 3U})
    nodes.log(kB).Damage(kEventual, entry, OriginId(3));
  nodes.Heal();
  nodes.Isolate(kC);
  nodes.Boot(kB);
  nodes.Run(Seconds(15));
  EXPECT_EQ(cluster.Read(kB, "overwritten"), "4");
  cluster.Write(kB, "meanwhile");
  nodes.Heal();
  cluster.ExpectHealed();
}

TEST(Fork, TheRestoredNodeFindsItInItsUncachedLogEvenIfItsEntriesAreLost) {
  ForkedCluster cluster(Compacting());
  cluster.ForkNodeC(2, 8);
  cluster.nodes.Heal();
  cluster.RunLosing(Seconds(5), [](const Cluster::Packet& packet) {
    const auto* const gossip = std::get_if<EraGossip>(&packet.message.message);
    return gossip != nullptr && std::holds_alternative<EraEntries>(gossip->message);
  });
  EXPECT_TRUE(cluster.HasAlarm(kC));
  cluster.ExpectHealed();
}

TEST(Fork, TheRepairTurnsToAnotherPeerIfOneFallsSilent) {
  ForkedCluster cluster;
  cluster.ForkNodeC(8, 2);
  cluster.nodes.Heal();
  NodeId silent;
  cluster.RunLosing(Seconds(12), [&silent](const Cluster::Packet& packet) {
    if (silent == NodeId() && std::holds_alternative<RepairRequest>(packet.message.message))
      silent = packet.to;
    return packet.from == silent || packet.to == silent;
  });
  EXPECT_EQ(cluster.Read(silent == kA ? kB : kA, "alone1"), "v");
  EXPECT_EQ(cluster.Read(kC, "forgotten7"), "v");
}

TEST(Fork, TheOnlyNodeWithTheOldBranchLagsBehindTheCompactedRaftLog) {
  Options options = Cluster::TestOptions();
  options.snapshot_every = 1;
  options.log_keep = 0;
  ForkedCluster cluster(options);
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

TEST(Fork, ASnapshotOfTheOtherBranchStaysRefusedAfterAReconnect) {
  Options options = Cluster::TestOptions();
  options.snapshot_every = 1;
  options.log_keep = 0;
  ForkedCluster cluster(options);
  Cluster& nodes = cluster.nodes;
  RestoreNodeCBesideB(cluster);
  nodes.Crash(kA);
  cluster.WriteMany(kC, "new", 2);
  for (int i = 0; i < 10; ++i) {  // each leader logs an entry
    nodes.Feed(kB, TransferLeadership{kEventual, i % 2 == 0 ? kB : kC});
    nodes.Run(Milliseconds(300));
  }
  nodes.Heal();
  nodes.Boot(kA);
  cluster.RunLosing(Milliseconds(500), [](const Cluster::Packet& packet) {
    return std::holds_alternative<RepairReply>(packet.message.message);
  });
  ASSERT_TRUE(nodes.raft(kA, kEventual).incoming());
  const NodeId sender = nodes.raft(kA, kEventual).incoming()->from;
  const Era& era = *cluster.ReplicaOf(kA).era(kEventual);
  for (int i = 0; i < 200 && era.reports().CountAdoptedBy(sender) == 0; ++i) {
    cluster.RunLosing(Milliseconds(10), [](const Cluster::Packet& packet) {
      return packet.to == kA && std::holds_alternative<SnapshotChunk>(packet.message.message);
    });
  }
  ASSERT_EQ(era.reports().CountAdoptedBy(sender), 1);
  nodes.Isolate(kA);
  nodes.Link(kA, sender);
  nodes.Run(Seconds(4));
  EXPECT_EQ(cluster.Read(kA, "forgotten0"), "v");
  nodes.Heal();
  cluster.ExpectHealed();
}

TEST(Fork, APeerGivesUpANewBranchWhoseClockWasBehind) {
  ForkedCluster cluster;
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

TEST(Fork, ATokenOfTheBranchThatWasGivenUpIsStillServed) {
  ForkedCluster cluster;
  const Cluster::Disk copy = cluster.nodes.CopyDisk(kC);
  cluster.Write(kC, "forgotten");
  cluster.BootAlone(kC, copy);
  cluster.WriteMany(kC, "alone", 3);
  ClientRequest read = ReadOf("k");
  read.token = cluster.Submit(kC, Put{"k", "mine"}).token;
  cluster.nodes.Heal();
  cluster.ExpectHealed();
  for (const NodeId node : {kA, kC}) {
    const Outcome outcome = cluster.OutcomeOf(cluster.nodes.Ask(node, read));
    EXPECT_NE(outcome.result.bytes().find("mine"), std::string::npos);
  }
}

TEST(Fork, ATokenOfARetiredOriginCountsWhileItsNodeMayStillWrite) {
  ForkedCluster cluster;
  cluster.Write(kC, "k", "old");
  cluster.nodes.Isolate(kC);
  cluster.nodes.Run(Seconds(2));
  cluster.nodes.Heal();
  cluster.nodes.Run(Seconds(3));
  // Its origin is retired, but node C is cut off before it learns of that.
  const NodeId leader = cluster.nodes.LeaderOf(kSystemGroup);
  const OriginId retired = cluster.ReplicaOf(kC).era(kEventual)->logs().own();
  cluster.nodes.Isolate(kC);
  cluster.nodes.Feed(leader, FrameReceived{kC,
                                           cluster.ReplicaOf(leader).peers().SessionOf(kC),
                                           {{kSystemGroup, OriginRequest{retired}}}});
  cluster.nodes.Run(Seconds(2));
  ASSERT_TRUE(cluster.ReplicaOf(kA).catalogue().IsRetired(retired));
  ClientRequest read = ReadOf("k");
  read.token = cluster.Submit(kC, Put{"k", "mine"}).token;
  EXPECT_NE(cluster.OutcomeOf(cluster.nodes.Ask(kA, read)).kind, OutcomeKind::kDone);
}

TEST(Fork, TombstonesWaitForEveryTipOfARetiredOrigin) {
  ForkedCluster cluster(Compacting());
  const Cluster::Disk copy = cluster.nodes.CopyDisk(kC);
  cluster.Write(kC, "forgotten");
  cluster.BootAlone(kC, copy);
  cluster.nodes.Heal();
  cluster.ExpectHealed();
  const NodeId leader = cluster.nodes.LeaderOf(kEventual);
  const NodeId other = leader == kA ? kB : kA;
  const auto has_tips = [other](const Cluster::Packet& packet) {
    return packet.from == other && HasTips(packet);
  };
  const auto horizon = [&] {
    return cluster.ReplicaOf(leader).era(kEventual)->collector().horizon();
  };
  const Stamp before = horizon();
  cluster.Erase(leader, "forgotten");
  cluster.nodes.Restart(other);
  cluster.RunLosing(Seconds(5), has_tips);
  EXPECT_EQ(horizon(), before);
  cluster.nodes.Run(Seconds(5));
  EXPECT_GT(horizon(), before);
}

TEST(Fork, BelowClusterVersion4TheNodeStops) {
  Options options = Cluster::TestOptions();
  options.max_cluster_version = kClusterVersion3;
  ForkedCluster cluster(options);
  const Cluster::Disk copy = cluster.nodes.CopyDisk(kC);
  cluster.Write(kC, "forgotten");
  cluster.BootAlone(kC, copy);
  cluster.WriteMany(kC, "alone", 3);
  cluster.nodes.Heal();
  cluster.nodes.Run(Seconds(3));
  EXPECT_EQ(cluster.ReplicaOf(kC).stop_reason(), StopReason::kDataLoss);
  for (const NodeId node : {kA, kB}) EXPECT_EQ(cluster.Read(node, "forgotten"), "v");
}

// Both peers hold every committed entry when the disk is restored, so Raft itself loses nothing.
TEST(Fork, TheRepairSurvivesCrashesAndLostMessagesAtAnyMoment) {
  for (std::uint64_t seed = 1; seed <= 40; ++seed) {
    SCOPED_TRACE(seed);
    std::uint64_t draws = 0;
    const auto below = [&](std::uint64_t bound) { return Prf(seed, 0, ++draws, 0) % bound; };
    const auto any_node = [&] { return NodeId(static_cast<std::uint32_t>(1 + below(3))); };
    ForkedCluster cluster(below(2) == 0 ? Compacting() : Cluster::TestOptions());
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
}  // namespace quorate::fork_test
