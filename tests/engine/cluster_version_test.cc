// The cluster version: of a new cluster, after a migration, and in an upgrade from the previous release.
#include <gtest/gtest.h>

#include "engine/version.h"
#include "tests/cluster/cluster.h"

namespace quorate::cluster_version_test {
namespace {

constexpr NodeId kA{1};
constexpr NodeId kB{2};
constexpr NodeId kC{3};
constexpr ClusterVersion kPrevious = kBaseClusterVersion;
constexpr ClusterVersion kLatest = kLatestClusterVersion;

// Three founders, which are initialised and do not run.
class Versions : public testing::Test {
 protected:
  Versions() {
    for (const NodeId node : {kA, kB, kC}) cluster_.Wipe(node);
  }

  void Start(std::initializer_list<NodeId> nodes, ClusterVersion supported) {
    cluster_.options().max_cluster_version = supported;
    for (const NodeId node : nodes) cluster_.Restart(node);
  }
  void Run(std::initializer_list<NodeId> nodes, ClusterVersion supported) {
    Start(nodes, supported);
    cluster_.Run(Seconds(2));
  }
  // As an older release has left it: its first leader logged a plain barrier, and then this version.
  void StoreOldLog(ClusterVersion version) {
    const Term term(1);
    AppendEntries append{kSystemGroup, Index(1), {{term, EntryKind::kBarrier, {}}}};
    if (version > kClusterVersion1) {
      const ClusterId id(version >= kClusterVersion4 ? 77 : 0);
      append.entries.push_back(
          {term, EntryKind::kClusterVersion, Payload(EncodeClusterVersion(version, id))});
    }
    const std::vector<LogRecord> records = {SetHardState{kSystemGroup, {term, kA}}, append};
    for (const NodeId node : {kA, kB, kC}) {
      cluster_.log(node).Append(PersistSeq(1), records);
      cluster_.log(node).Crash(1);
    }
  }
  const Catalogue& CatalogueAt(NodeId node) { return cluster_.host(node)->replica().catalogue(); }
  ClusterVersion VersionAt(NodeId node) { return CatalogueAt(node).version(); }
  Payload ResultOf(RequestId id) {
    cluster_.Run(Seconds(1));
    const Cluster::Answer* answer = cluster_.AnswerTo(id);
    return answer == nullptr ? Payload() : answer->outcome.result;
  }

  Cluster cluster_{3};
};

TEST_F(Versions, AMajorityOfFoundersReachesTheLatest) {
  Run({kA, kB}, kLatest);
  for (const NodeId node : {kA, kB}) EXPECT_EQ(VersionAt(node), kLatest);
  Run({kC}, kLatest);
  EXPECT_EQ(VersionAt(kC), kLatest);
  EXPECT_NE(CatalogueAt(kC).cluster_id(), ClusterId());
  EXPECT_EQ(cluster_.raft(kC, kSystemGroup).log().last().index, Index(1));
}

class OldFounder : public Versions, public testing::WithParamInterface<std::uint32_t> {};
INSTANTIATE_TEST_SUITE_P(EachNode, OldFounder, testing::Range(1U, 4U));

TEST_P(OldFounder, HoldsANewClusterIfItIsLinked) {
  const NodeId old(GetParam());
  for (const NodeId node : {kA, kB, kC}) Start({node}, node == old ? kPrevious : kLatest);
  cluster_.Run(Seconds(2));
  EXPECT_EQ(VersionAt(kA), kPrevious);
}

class OldVersion : public Versions, public testing::WithParamInterface<std::uint32_t> {};
INSTANTIATE_TEST_SUITE_P(Each, OldVersion, testing::Range(1U, kPrevious.value()));

TEST_P(OldVersion, IsMigratedByAMajorityBeforeAnyCommand) {
  const ClusterVersion old(GetParam());
  StoreOldLog(old);
  Start({kA, kB}, kLatest);
  EXPECT_EQ(cluster_.host(kA)->replica().cluster_version(), kPrevious);
  const RequestId id = cluster_.Ask(kA, RequestKind::kCatalogue, kSystemGroup,
                                    EncodeCatalogueCommand(SetCalendar{-5, 7}));
  EXPECT_EQ(DecodeCatalogueReply(ResultOf(id).bytes()).value().status,
            CatalogueStatus::kCalendarSet);
  EXPECT_EQ(VersionAt(kA), kPrevious);
  EXPECT_EQ(CatalogueAt(kA).cluster_id() == ClusterId(77), old >= kClusterVersion4);
  Run({kC}, kLatest);
  EXPECT_EQ(VersionAt(kC), kLatest);
}

TEST_F(Versions, AMigrationNeedsNoDiskSpace) {
  StoreOldLog(kClusterVersion1);
  Start({kA, kB}, kLatest);
  for (const NodeId node : {kA, kB}) cluster_.Feed(node, DiskSpace{Space::kLow});
  cluster_.Run(Seconds(2));
  for (const NodeId node : {kA, kB}) EXPECT_EQ(VersionAt(node), kPrevious);
}

TEST_F(Versions, AVoterAsksToLeadIfTheLeaderKeepsAnOldVersion) {
  StoreOldLog(kClusterVersion1);
  Start({kA, kB}, kLatest);
  const LinkSession session = cluster_.packets().back().session;
  const auto asks_after = [&](PeerMessage message) {
    cluster_.Feed(kB, FrameReceived{kA, session, {std::move(message)}});
    return std::ranges::any_of(cluster_.packets(), [](const Cluster::Packet& packet) {
      return packet.message == PeerMessage{kSystemGroup, TransferRequest{kB}};
    });
  };
  const PeerMessage notice{kEveryGroup, ClockNotice{}};
  EXPECT_FALSE(asks_after(notice));
  asks_after({kSystemGroup, CommitNotice{Term(1), {Index(1), Term(1)}}});
  cluster_.Run(Milliseconds(20));
  ASSERT_EQ(cluster_.raft(kB, kSystemGroup).applied(), Index(1));
  EXPECT_TRUE(asks_after(notice));
}

TEST_F(Versions, RiseOnceWithTheLastMemberAndNeverFall) {
  Run({kA, kB, kC}, kPrevious);
  Run({kA, kB}, kLatest);
  EXPECT_EQ(VersionAt(kA), kPrevious);
  Run({kC}, kLatest);
  for (const NodeId node : {kA, kB, kC}) EXPECT_EQ(VersionAt(node), kLatest);
  Run({kA, kB, kC}, kPrevious);
  EXPECT_EQ(VersionAt(kA), kLatest);
  const Index last = cluster_.raft(kA, kSystemGroup).log().last().index;
  const LogRead log = cluster_.log(kA).AnswerRead(ReadLog{{}, kSystemGroup, Index(1), last, 1000});
  EXPECT_EQ(std::ranges::count(log.entries, EntryKind::kClusterVersion, &Entry::kind), 2);
}

TEST_F(Versions, AMemberThatWentBackOrIsDownHoldsThem) {
  Run({kA, kB, kC}, kPrevious);
  Run({kA}, kLatest);
  Run({kA}, kPrevious);
  Run({kB, kC}, kLatest);
  EXPECT_EQ(VersionAt(kB), kPrevious);
  cluster_.Crash(kC);
  Run({kA}, kLatest);
  EXPECT_EQ(VersionAt(kB), kPrevious);
}

TEST_F(Versions, TheLimitsOfTheAcceptingNodeDecideOnEveryReplicaAndInReplay) {
  const auto run_with_limit = [&](NodeId node, std::size_t max_value_bytes) {
    cluster_.options().kv.max_value_bytes = max_value_bytes;
    Run({node}, kLatest);
  };
  const auto put = [&](NodeId node, std::size_t bytes) {
    return TxnResultOf(ResultOf(cluster_.AskPut(node, "k", std::string(bytes, 'x')))).status;
  };
  for (const NodeId node : {kA, kB, kC}) run_with_limit(node, node == kA ? 100 : 10);
  EXPECT_EQ(put(kA, 50), ReplyStatus::kOk);
  EXPECT_EQ(put(kB, 60), ReplyStatus::kTooBig);
  run_with_limit(kA, 5);
  run_with_limit(kB, 100);
  for (const NodeId node : {kA, kB, kC})
    EXPECT_EQ(ValueIn(ResultOf(cluster_.AskGet(node, "k"))), std::string(50, 'x'));
}

}  // namespace
}  // namespace quorate::cluster_version_test
