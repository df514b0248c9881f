// The work of one step does not grow with the number of namespaces, or with the entries that a node has missed.
#include <gtest/gtest.h>

#include <algorithm>
#include <string>

#include "engine/replica/pacer.h"
#include "tests/cluster/cluster.h"
#include "tests/engine/replica_fixture.h"

namespace quorate::bounded_steps_test {
namespace {

using Fixture = ReplicaFixture;

constexpr NodeId kA{1};
constexpr NodeId kOld{3};
constexpr NodeId kNew{4};
constexpr std::size_t kGroupsAtOnce = Options().groups_at_once;
constexpr std::size_t kNamespaces = 2 * kGroupsAtOnce + 10;

TEST(Pacer, ServesEveryKeyThatAlwaysHasWork) {
  Pacer<int> pacer;
  std::vector<int> served;
  for (int pass = 0; pass < 4; ++pass) {
    pacer.BeginPass(2);
    for (int key = 0; key < 5; ++key) {
      if (!pacer.Admits(key)) continue;
      pacer.Count();
      served.push_back(key);
    }
  }
  EXPECT_EQ(served, (std::vector{0, 1, 2, 3, 4, 0, 1}));
}

class ManyNamespaces : public testing::Test {
 protected:
  static Options ShortLogs() {
    Options options = Cluster::TestOptions();
    options.snapshot_every = 20;  // the new member gets the catalogue as a snapshot
    options.log_keep = 1;
    return options;
  }

  ManyNamespaces() {
    cluster_.Crash(kNew);
    cluster_.Run(Seconds(1));
    for (std::size_t i = 1; i < kNamespaces; ++i) {
      Ask(CreateNamespace{"n" + std::to_string(i), i % 4 == 0 ? Mode::kStrong : Mode::kEventual});
      cluster_.Settle();
    }
    cluster_.Run(Seconds(1));
  }

  void Ask(const CatalogueCommand& command) {
    cluster_.Ask(kA, RequestKind::kCatalogue, kSystemGroup, EncodeCatalogueCommand(command));
  }
  const Replica& replica(NodeId node) { return cluster_.host(node)->replica(); }
  std::size_t GroupsOf(NodeId node) { return replica(node).groups().size() - 1; }
  std::size_t GroupsWith(NodeId member) {
    return static_cast<std::size_t>(std::ranges::count_if(replica(kA).groups(), [&](auto& one) {
      return one.first != kSystemGroup && one.second.configuration().IsMember(member);
    }));
  }
  // Until the new member has created its first groups.
  void BeginReplacement() {
    cluster_.Crash(kOld);
    cluster_.Run(Seconds(1));
    Ask(ChangeMembers{kNew, "new:1", kOld, /*lost=*/true});
    cluster_.Run(Seconds(1));
    cluster_.Boot(kNew);
    for (int steps = 0; replica(kNew).catalogue().OriginOf(kNew, kFirstIncarnation) == OriginId();
         ++steps) {
      ASSERT_LT(steps, 100'000);
      if (cluster_.Deliver(0) || cluster_.Sync(kNew) || cluster_.Work(kNew)) continue;
      for (const NodeId node : {kA, NodeId(2)}) {
        while (cluster_.Sync(node) || cluster_.Work(node)) {
        }
      }
      if (cluster_.packets().empty()) cluster_.Pass(Milliseconds(10));
    }
  }
  void ExpectReplacementToEnd() {
    cluster_.Run(Seconds(5));
    EXPECT_EQ(GroupsOf(kNew), kNamespaces);
    EXPECT_EQ(GroupsWith(kNew), kNamespaces);
    EXPECT_EQ(GroupsWith(kOld), 0U);
    EXPECT_FALSE(replica(kA).PendingMemberChange(cluster_.now().mono));
  }

  Cluster cluster_{4, ShortLogs(), /*voters=*/3};
};

TEST_F(ManyNamespaces, ALeaderChangesTheMembersOfAFewPerHeartbeat) {
  for (const auto& one : replica(kA).groups()) cluster_.Feed(kA, TransferLeadership{one.first, kA});
  cluster_.Run(Seconds(1));
  Ask(ChangeMembers{kNew, "new:1", NodeId()});
  std::size_t most = 0;
  for (int step = 0; step < 100; ++step) {
    const std::size_t before = GroupsWith(kNew);
    cluster_.Run(Milliseconds(10));
    most = std::max(most, GroupsWith(kNew) - before);
  }
  EXPECT_EQ(most, kGroupsAtOnce);
  EXPECT_EQ(GroupsWith(kNew), kNamespaces);
}

TEST_F(ManyNamespaces, ANewMemberCreatesAFewGroupsPerStep) {
  BeginReplacement();
  EXPECT_LE(GroupsOf(kNew), kGroupsAtOnce + 1);
  const std::size_t before = GroupsOf(kNew);
  EXPECT_LE(replica(kNew).NextWakeup(), cluster_.now().mono);
  cluster_.Feed(kNew, Wakeup{});
  EXPECT_EQ(GroupsOf(kNew), before + kGroupsAtOnce);
  ExpectReplacementToEnd();
}

TEST_F(ManyNamespaces, ARestartCreatesTheGroupsThatASnapshotHasLeftMissing) {
  BeginReplacement();
  cluster_.Sync(kNew);
  cluster_.Isolate(kNew);
  ASSERT_LT(GroupsOf(kNew), kNamespaces);
  cluster_.Restart(kNew);
  cluster_.Run(Milliseconds(10));
  const RaftLog& log = cluster_.raft(kNew, kSystemGroup).log();
  ASSERT_EQ(log.last(), log.start().entry);  // nothing to replay
  EXPECT_EQ(GroupsOf(kNew), kNamespaces);
  cluster_.Heal();
  ExpectReplacementToEnd();
}

TEST(BoundedSteps, AFewTimersFirePerStep) {
  Recovered recovered = Fixture::Fresh(3);
  for (std::uint32_t id = 1; id < kNamespaces; ++id)
    recovered.groups.emplace_back(recovered.groups.front()).group = GroupId(id);
  Fixture f(recovered, Fixture::DefaultOptions());
  const auto campaigns = [](const Effects& effects) {
    return Fixture::Sent<VoteRequest>(effects, 2).size();
  };
  EXPECT_EQ(campaigns(f.Pass(Seconds(1))), kGroupsAtOnce);
  EXPECT_LE(f.replica().NextWakeup(), f.now().mono);
  EXPECT_EQ(campaigns(f.Pass(Duration())), kGroupsAtOnce);
  EXPECT_EQ(campaigns(f.Pass(Duration())), kNamespaces - 2 * kGroupsAtOnce);
  EXPECT_GT(f.replica().NextWakeup(), f.now().mono);
}

TEST(BoundedSteps, OneReadOfTheLogIsAppliedInSmallBatches) {
  constexpr std::size_t kBatchBytes = Options().max_apply_batch_bytes;
  constexpr std::size_t kValueBytes = 10'000;
  constexpr int kPuts = 100;
  Cluster cluster(1);
  cluster.Run(Seconds(1));
  for (int i = 0; i < kPuts; ++i) {
    cluster.AskPut(kA, "key" + std::to_string(i), std::string(kValueBytes, 'v'));
    cluster.Settle();
  }
  cluster.Restart(kA);
  std::size_t reads = 0;
  std::uint64_t rows = 0;
  for (int step = 0; rows < kPuts; ++step) {
    ASSERT_LT(step, 1000);
    for (const ReadLog& read : cluster.log(kA).TakeReads()) {
      reads += read.group == kDefaultNamespace ? 1 : 0;
      cluster.Feed(kA, cluster.log(kA).AnswerRead(read));
    }
    if (cluster.host(kA)->HasWork()) {
      cluster.Work(kA);
    } else if (!cluster.Sync(kA)) {
      cluster.Pass(Milliseconds(10));
    }
    const std::uint64_t before =
        std::exchange(rows, cluster.host(kA)->machine(kDefaultNamespace)->size().rows);
    EXPECT_LE(rows - before, kBatchBytes / kValueBytes);
  }
  EXPECT_EQ(reads, 1U);
}

}  // namespace
}  // namespace quorate::bounded_steps_test
