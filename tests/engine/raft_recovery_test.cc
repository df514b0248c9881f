// A node that returns with an old copy of its disk: docs/internals/old-disks.md. The test takes the links' part, and tells
// the node that its disk is old.
#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "tests/cluster/cluster.h"

namespace quorate::raft_recovery_test {
namespace {

constexpr NodeId kA{1};
constexpr NodeId kB{2};
constexpr NodeId kC{3};

constexpr Duration kStartWait = Seconds(10);

class OldDiskRecovery : public testing::Test {
 protected:
  OldDiskRecovery() {
    cluster_.Run(Seconds(3));
    for (const GroupId group : {kDefaultNamespace, kSystemGroup}) {
      cluster_.Feed(cluster_.LeaderOf(group), TransferLeadership{group, kA});
      cluster_.Run(Seconds(1));
    }
  }

  bool IsDone(RequestId request) {
    cluster_.Run(Seconds(3));
    const Cluster::Answer* const answer = cluster_.AnswerTo(request);
    return answer != nullptr && answer->outcome.kind == OutcomeKind::kDone;
  }
  bool Put(NodeId node) { return IsDone(cluster_.AskPut(node, "k", std::to_string(++puts_))); }
  void Restore(NodeId node, const Cluster::Disk& disk) {
    cluster_.RestoreDisk(node, disk);
    cluster_.Boot(node);
    cluster_.Feed(node, OldDisk{kB, {}});
  }
  std::vector<AlarmCase> CasesOf(NodeId node, std::string_view name) {
    const Host& host = *cluster_.host(node);
    for (const Alarm& alarm : host.health().Alarms(host.replica(), cluster_.NowAt(node), {})) {
      if (alarm.name == name) return alarm.cases;
    }
    ADD_FAILURE() << "no alarm " << name;
    return {};
  }
  bool IsRecovering(NodeId node) {
    return std::ranges::any_of(cluster_.host(node)->replica().groups(), [](const auto& one) {
      return one.second.recovery().is_recovering();
    });
  }

  const Recovery& RecoveryOf(NodeId node) { return cluster_.raft(node).recovery(); }
  std::optional<Refusal> RefusalOf(RequestId request) {
    cluster_.Settle();
    const Cluster::Answer* const answer = cluster_.AnswerTo(request);
    if (answer == nullptr || answer->outcome.kind != OutcomeKind::kNotApplied) return std::nullopt;
    return answer->outcome.refusal;
  }
  GroupId Create(const std::string& name, Mode mode) {
    EXPECT_TRUE(IsDone(cluster_.Ask(kA, RequestKind::kCatalogue, kSystemGroup,
                                    EncodeCatalogueCommand(CreateNamespace{name, mode}))));
    return std::prev(cluster_.host(kA)->replica().groups().end(), 2)->first;
  }

  static Options SkippingTerms() {
    Options options = Cluster::TestOptions();
    options.term_stride = kTermStride;
    return options;
  }

  Cluster cluster_{3, SkippingTerms()};
  int puts_ = 0;
};

TEST_F(OldDiskRecovery, ALaggingPeerAndARecoveringNodeWaitForTheThirdThroughARestart) {
  const Cluster::Disk copy = cluster_.CopyDisk(kC);
  cluster_.Isolate(kB);
  ASSERT_TRUE(Put(kA));
  const EntryId acknowledged = cluster_.raft(kA).log().last();
  cluster_.Crash(kA);
  cluster_.Heal();
  Restore(kC, copy);
  EXPECT_FALSE(Put(kB));
  cluster_.Restart(kC);
  EXPECT_FALSE(Put(kC));
  EXPECT_EQ(cluster_.LeaderOf(), NodeId());
  ASSERT_EQ(CasesOf(kC, "old_disk").size(), 1U);
  EXPECT_EQ(CasesOf(kC, "old_disk").front().effects, unsigned{kWeakensQuorum});

  cluster_.Boot(kA);
  EXPECT_TRUE(Put(kB));
  EXPECT_FALSE(IsRecovering(kC));
  for (const NodeId node : {kA, kB, kC}) {
    EXPECT_TRUE(cluster_.raft(node).log().Holds(acknowledged));
    EXPECT_TRUE(CasesOf(node, "writes_may_be_missing").empty());
  }
  cluster_.Crash(kA);
  EXPECT_TRUE(Put(kB)) << "the recovered node counts again";
}

TEST_F(OldDiskRecovery, ALeaderCommitsAndReadsNothingWithARecoveringNodeAlone) {
  const Cluster::Disk copy = cluster_.CopyDisk(kC);
  ASSERT_TRUE(Put(kA));
  cluster_.Isolate(kB);
  const Index commit = cluster_.raft(kA).commit();
  Restore(kC, copy);
  const RequestId read = cluster_.AskGet(kA, "k");
  EXPECT_FALSE(Put(kA));
  EXPECT_FALSE(IsDone(read));
  EXPECT_EQ(cluster_.raft(kA).commit(), commit);
  EXPECT_TRUE(cluster_.raft(kC).recovery().is_recovering()) << "although it has caught up";
  EXPECT_FALSE(cluster_.raft(kA).leads());
}

TEST_F(OldDiskRecovery, ItsRecordIsDurableBeforeLinksMayComeUp) {
  cluster_.Restart(kC);
  cluster_.Feed(kC, OldDisk{kB, {}});
  EXPECT_FALSE(cluster_.host(kC)->replica().has_recorded_old_disk());
  cluster_.Sync(kC);
  EXPECT_TRUE(cluster_.host(kC)->replica().has_recorded_old_disk());
}

TEST_F(OldDiskRecovery, ANamespaceThatTheCopyLacksStartsAsRecovering) {
  const Cluster::Disk copy = cluster_.CopyDisk(kC);
  ASSERT_TRUE(IsDone(cluster_.Ask(kA, RequestKind::kCatalogue, kSystemGroup,
                                  EncodeCatalogueCommand(CreateNamespace{"new", Mode::kStrong}))));
  Restore(kC, copy);
  const GroupMap& groups = cluster_.host(kC)->replica().groups();
  for (int steps = 0; steps < 1000 && groups.size() == 2; ++steps) {
    if (!cluster_.Deliver(0) && !cluster_.Sync(kA) && !cluster_.Sync(kB) && !cluster_.Sync(kC) &&
        !cluster_.Work(kC))
      cluster_.Pass(Milliseconds(10));
  }
  ASSERT_EQ(groups.size(), 3U);
  EXPECT_TRUE(std::next(groups.begin())->second.recovery().is_recovering());
  cluster_.Run(Seconds(3));
  EXPECT_FALSE(IsRecovering(kC));
}

// The parameter says whether the node's vote is durable by the time that its recovery ends.
class RecoveredCandidate : public OldDiskRecovery, public testing::WithParamInterface<bool> {};
INSTANTIATE_TEST_SUITE_P(EitherOrder, RecoveredCandidate, testing::Bool());

TEST_P(RecoveredCandidate, WinsWhileItWritesThatItHasRecovered) {
  const Cluster::Disk copy = cluster_.CopyDisk(kC);
  ASSERT_TRUE(Put(kA));
  Restore(kC, copy);
  const auto exchange = [&] {
    return cluster_.Deliver(0) || cluster_.Sync(kA) || cluster_.Sync(kB);
  };
  for (int steps = 0; steps < 1000 && RecoveryOf(kC).is_recovering(); ++steps) {
    if (!exchange() && !cluster_.Sync(kC) && !cluster_.Work(kA)) cluster_.Pass(Milliseconds(10));
  }
  ASSERT_EQ(RecoveryOf(kC).stage(), Recovery::Stage::kApplying);
  while (exchange() || cluster_.Sync(kC)) continue;

  const LinkSession session = cluster_.host(kC)->replica().peers().SessionOf(kA);
  const TimeoutNow order{cluster_.raft(kC).term()};
  cluster_.Feed(kC, FrameReceived{kA, session, {{kDefaultNamespace, order}}});
  if (GetParam()) cluster_.Sync(kC, 1);
  while (cluster_.Work(kC)) continue;
  ASSERT_EQ(RecoveryOf(kC).stage(), Recovery::Stage::kConfirmed);
  if (!GetParam()) cluster_.Sync(kC, 1);
  while (exchange()) continue;
  EXPECT_TRUE(cluster_.raft(kC).leads());
  EXPECT_FALSE(cluster_.raft(kC).hard_state_durable());
  EXPECT_TRUE(Put(kC));
}

TEST_F(OldDiskRecovery, AMajorityOfOldDisksServesWithAllVotersAndRaisesTheAlarm) {
  const Cluster::Disk of_b = cluster_.CopyDisk(kB);
  const Cluster::Disk of_c = cluster_.CopyDisk(kC);
  ASSERT_TRUE(Put(kA));
  const EntryId acknowledged = cluster_.raft(kA).log().last();
  cluster_.Crash(kA);
  cluster_.Crash(kC);
  Restore(kB, of_b);
  Restore(kC, of_c);
  EXPECT_FALSE(Put(kB));
  cluster_.Boot(kA);
  cluster_.Run(Seconds(3));
  EXPECT_TRUE(Put(kB));
  EXPECT_FALSE(IsRecovering(kB) || IsRecovering(kC));
  EXPECT_TRUE(cluster_.raft(kC).log().Holds(acknowledged));
  EXPECT_FALSE(CasesOf(kA, "writes_may_be_missing").empty());
}

TEST_F(OldDiskRecovery, ALateNoticeRaisesTheAlarmAndBlocksNothing) {
  const Cluster::Disk copy = cluster_.CopyDisk(kC);
  cluster_.Crash(kA);
  cluster_.RestoreDisk(kC, copy);
  cluster_.Boot(kC);
  ASSERT_TRUE(Put(kB));
  cluster_.Feed(kC, OldDisk{kA, {}});
  EXPECT_TRUE(Put(kB));
  EXPECT_FALSE(CasesOf(kC, "writes_may_be_missing").empty());
}

// Nothing tells it that its disk is old.
TEST_F(OldDiskRecovery, ARestoredSoleVoterLeadsANewTermSoItsLearnersKeepWhatItHasLost) {
  cluster_.Feed(kA,
                ChangeConfiguration{kDefaultNamespace,
                                    {{ChangeKind::kAddLearner, kB}, {ChangeKind::kAddLearner, kC}},
                                    Transition::kAuto,
                                    cluster_.raft(kA).configuration().epoch});
  ASSERT_TRUE(Put(kA));
  ASSERT_FALSE(cluster_.raft(kA).configuration().HasVoterBesides(kA));
  const Cluster::Disk copy = cluster_.CopyDisk(kA);
  cluster_.AllowSplitLogs();
  Digest kept;
  for (int restores = 0; restores < 4; ++restores) {
    cluster_.RestoreDisk(kA, copy);
    cluster_.Boot(kA);
    cluster_.Run(Seconds(3));
    ASSERT_TRUE(Put(kA));
    if (restores == 0) kept = cluster_.host(kA)->machine(kDefaultNamespace)->digest();
    for (const NodeId learner : {kB, kC}) {
      EXPECT_EQ(cluster_.host(learner)->machine(kDefaultNamespace)->digest(), kept);
      EXPECT_EQ(CasesOf(learner, "contradicted").empty(), restores == 0);
    }
  }
}

TEST_F(OldDiskRecovery, ARecoveringNodeNeverSaysThatItLacksAnEntry) {
  const Cluster::Disk copy = cluster_.CopyDisk(kC);
  ASSERT_TRUE(Put(kA));
  const EntryId last = cluster_.raft(kA).log().last();
  cluster_.Crash(kB);
  Restore(kC, copy);
  cluster_.Sync(kC);
  const LinkSession session = cluster_.host(kC)->replica().peers().SessionOf(kA);
  const RepairRequest request{
      {.era = 0, .origin = {}, .number = last.index.value(), .term = last.term}};
  cluster_.Feed(kC, FrameReceived{kA, session, {{kDefaultNamespace, request}}});
  const auto* const reply = std::get_if<RepairReply>(&cluster_.packets().back().message.message);
  ASSERT_NE(reply, nullptr);
  EXPECT_EQ(reply->verdict, RepairVerdict::kDamaged);
}

// ---- a copy of the files

TEST_F(OldDiskRecovery, ACopyOfTheFilesRecoversWithoutAnyPeerThatRevealsIt) {
  const Cluster::Disk copy = cluster_.CopyDisk(kC);
  cluster_.Isolate(kB);
  ASSERT_TRUE(Put(kA));
  const EntryId acknowledged = cluster_.raft(kA).log().last();
  cluster_.Crash(kA);
  cluster_.Heal();
  cluster_.RestoreDisk(kC, copy);
  cluster_.SetCopied(kC, true);
  cluster_.Boot(kC);
  EXPECT_FALSE(Put(kB));
  EXPECT_FALSE(cluster_.host(kC)->replica().has_recovered());
  cluster_.Boot(kA);
  EXPECT_TRUE(Put(kB));
  EXPECT_TRUE(cluster_.raft(kB).log().Holds(acknowledged));
  EXPECT_TRUE(cluster_.host(kC)->replica().has_recovered());
}

TEST_F(OldDiskRecovery, OnlyTheBirthFileKeepsTheRecoveryOfACopy) {
  cluster_.Crash(kA);
  cluster_.SetCopied(kC, true);
  cluster_.Restart(kC);
  EXPECT_FALSE(Put(kB));
  cluster_.SetCopied(kC, false);
  cluster_.Restart(kC);
  EXPECT_TRUE(Put(kB));
}

TEST_F(OldDiskRecovery, AClusterOfCopiesServesAfterTheWaitAndRaisesTheAlarm) {
  cluster_.options().start_wait = kStartWait;
  for (const NodeId node : {kA, kB, kC}) cluster_.Crash(node);
  for (const NodeId node : {kA, kB, kC}) {
    cluster_.SetCopied(node, true);
    cluster_.Boot(node);
  }
  cluster_.Run(kStartWait - Milliseconds(10));
  EXPECT_EQ(cluster_.LeaderOf(), NodeId());
  cluster_.Run(Seconds(3));
  EXPECT_TRUE(Put(kB));
  EXPECT_FALSE(CasesOf(cluster_.LeaderOf(), "writes_may_be_missing").empty());
}

TEST_F(OldDiskRecovery, ARecoveringNodeRefusesTheClientsOfEitherMode) {
  const GroupId eventual = Create("sessions", Mode::kEventual);
  const auto refusals = [&] {
    std::vector<std::optional<Refusal>> all;
    for (const GroupId group : {kDefaultNamespace, eventual}) {
      all.push_back(RefusalOf(cluster_.Ask(kC, RequestKind::kRead, group, GetTxn("k"))));
      all.push_back(RefusalOf(cluster_.Ask(kC, RequestKind::kWrite, group, PutTxn("k", "v"))));
    }
    return all;
  };
  cluster_.Isolate(kC);
  cluster_.SetCopied(kC, true);
  cluster_.Restart(kC);
  cluster_.Run(Seconds(3));
  EXPECT_EQ(refusals(), std::vector(4, std::optional(Refusal::kLoading)));
  cluster_.Heal();
  cluster_.Run(Seconds(3));
  EXPECT_EQ(refusals(), std::vector(4, std::optional<Refusal>()));
}

// ---- the wait after a start

class StartWait : public OldDiskRecovery {
 protected:
  StartWait() { cluster_.options().start_wait = kStartWait; }
};

TEST_F(StartWait, EndsWithABarrierAndRaisesNoAlarm) {
  for (const NodeId node : {kC, kB, kA}) {
    cluster_.Restart(node);
    EXPECT_TRUE(RecoveryOf(node).is_waiting());
    cluster_.Run(Seconds(1));
    EXPECT_EQ(RecoveryOf(node).stage(), Recovery::Stage::kConfirmed);
    EXPECT_TRUE(CasesOf(node, "old_disk").empty());
  }
}

TEST_F(StartWait, DoesNotDelayAClusterWhoseNodesAllRestart) {
  for (const NodeId node : {kA, kB, kC}) cluster_.Crash(node);
  for (const NodeId node : {kA, kB, kC}) cluster_.Boot(node);
  EXPECT_TRUE(Put(kB));
  for (const NodeId node : {kA, kB, kC}) {
    EXPECT_EQ(RecoveryOf(node).stage(), Recovery::Stage::kConfirmed);
    EXPECT_TRUE(CasesOf(node, "writes_may_be_missing").empty());
  }
}

TEST_F(StartWait, CompletesNoMajorityUntilItRunsOut) {
  for (const NodeId down : {kB, kA}) {  // a follower, and then the leader
    cluster_.Crash(down);
    cluster_.Restart(kC);
    const Index commit = cluster_.raft(down == kA ? kB : kA).commit();
    const RequestId read = cluster_.AskGet(kC, "k");
    EXPECT_FALSE(Put(kC));
    EXPECT_FALSE(IsDone(read));
    EXPECT_EQ(cluster_.raft(down == kA ? kB : kA).commit(), commit);
    cluster_.Run(kStartWait);
    EXPECT_TRUE(Put(kC));
    cluster_.Boot(down);
    cluster_.Run(Seconds(1));
    cluster_.Feed(cluster_.LeaderOf(), TransferLeadership{kDefaultNamespace, kA});
    cluster_.Run(Seconds(1));
  }
}

TEST_F(StartWait, ProtectsTheWritesThatARollbackHasLost) {
  const Cluster::Disk copy = cluster_.CopyDisk(kC);
  cluster_.Isolate(kB);
  ASSERT_TRUE(Put(kA));
  const EntryId acknowledged = cluster_.raft(kA).log().last();
  cluster_.Crash(kA);
  cluster_.Heal();
  cluster_.RestoreDisk(kC, copy);
  cluster_.Boot(kC);
  EXPECT_FALSE(Put(kB));
  cluster_.Boot(kA);
  EXPECT_TRUE(Put(kB));
  EXPECT_TRUE(cluster_.raft(kB).log().Holds(acknowledged));
}

TEST_F(StartWait, LeavesAnIdleEventualNamespaceAlone) {
  const GroupId eventual = Create("sessions", Mode::kEventual);
  cluster_.Run(Seconds(3));
  const NodeId follower = cluster_.LeaderOf(eventual) == kC ? kB : kC;
  const EntryId last = cluster_.raft(kA, eventual).log().last();
  cluster_.Restart(follower);
  cluster_.Run(kStartWait + Seconds(3));
  EXPECT_EQ(cluster_.raft(kA, eventual).log().last(), last);

  cluster_.Isolate(follower);
  cluster_.Restart(follower);
  EXPECT_TRUE(IsDone(cluster_.Ask(follower, RequestKind::kWrite, eventual, PutTxn("k", "v"))));
}

// ---- beyond the fault model

TEST_F(OldDiskRecovery, TheLastHolderOfLostWritesKeepsThemAndTheOthersServe) {
  const Cluster::Disk copy = cluster_.CopyDisk(kC);
  cluster_.Isolate(kB);
  ASSERT_TRUE(Put(kA));
  const Digest kept = cluster_.host(kA)->machine(kDefaultNamespace)->digest();
  cluster_.Heal();
  cluster_.Isolate(kA);
  cluster_.AllowSplitLogs();
  cluster_.RestoreDisk(kC, copy);
  cluster_.Boot(kC);
  cluster_.Run(Seconds(3));
  ASSERT_TRUE(Put(kB));
  cluster_.Heal();
  EXPECT_TRUE(Put(kB));
  EXPECT_TRUE(Put(kC));
  EXPECT_FALSE(cluster_.host(kA)->stopped());
  EXPECT_EQ(cluster_.host(kA)->machine(kDefaultNamespace)->digest(), kept);
  EXPECT_EQ(CasesOf(kA, "contradicted").size(), 1U);
  EXPECT_EQ(RefusalOf(cluster_.AskGet(kA, "k")), Refusal::kLoading);
}

}  // namespace
}  // namespace quorate::raft_recovery_test
