// A replica whose state store is missing or older than its log. Rules: docs/internals/repair.md.
#include <gtest/gtest.h>

#include "engine/mode/switch.h"
#include "tests/engine/replica_fixture.h"

namespace quorate::lost_state_step_test {
namespace {

using Fixture = ReplicaFixture;
constexpr GroupId kGroup = Fixture::kGroup;

// The log is (10, 12], the node has acted on entry 12, and the state store is empty.
Recovered BehindTheLog() {
  Recovered recovered = Fixture::Fresh(3);
  RecoveredGroup& group = recovered.groups.front();
  group.hard.term = Term(1);
  group.start.entry = At(10, 1);
  group.last = group.acted = Index(12);
  group.terms = {{Index(11), Term(1)}};
  return recovered;
}

Effects Beat(Fixture& f) { return f.HeartbeatFrom(2, {kGroup, Term(1), {}, At(12, 1)}); }

Effects SendSnapshot(Fixture& f, EntryId entry, Term term = Term(1)) {
  return f.From(2, SnapshotChunk{.term = term,
                                 .name = {entry, Generation(1), BootNumber(1)},
                                 .number = 0,
                                 .last = true,
                                 .rows = Payload("r"),
                                 .configuration_index = {},
                                 .configuration = f.Group().configuration()});
}

bool IsRefusedAsLoading(const Effects& effects) {
  const std::vector<Reply> replies = Fixture::All<Reply>(effects);
  return replies.size() == 1 && replies[0].outcome.kind == OutcomeKind::kNotApplied &&
         replies[0].outcome.refusal == Refusal::kLoading;
}

class LostState : public testing::Test {
 protected:
  // Returns the number of election timeouts that it took.
  int TimeOutUntilItCampaigns() {
    int timeouts = 1;
    while (Fixture::Sent<VoteRequest>(f_.TimeOut()).empty() && timeouts < 20) ++timeouts;
    return timeouts;
  }

  Fixture f_{BehindTheLog(), Fixture::DefaultOptions()};
};

TEST_F(LostState, AsksTheLeaderForASnapshotAndAppliesNothing) {
  EXPECT_EQ(f_.Group().state_fault(), StateFault::kLost);
  const Effects effects = Beat(f_);
  ASSERT_EQ(Fixture::Sent<SnapshotReply>(effects, 2).size(), 1U);
  EXPECT_EQ(Fixture::Sent<SnapshotReply>(effects, 2)[0].verdict, SnapshotVerdict::kNeeds);
  const Effects appended = f_.From(2, f_.Append(Term(1), At(12, 1), {Term(1)}, Index(13)));
  EXPECT_EQ(Fixture::Sent<AppendReply>(appended).at(0).match, Index(13)) << "it still replicates";
  EXPECT_TRUE(Fixture::All<Apply>(appended).empty());
  EXPECT_TRUE(Fixture::All<ReadLog>(appended).empty());
}

TEST_F(LostState, RefusesASnapshotOlderThanWhatItActedOn) {
  const Effects effects = SendSnapshot(f_, At(11, 1));
  EXPECT_TRUE(Fixture::All<InstallChunk>(effects).empty());
  EXPECT_EQ(Fixture::Sent<SnapshotReply>(effects).at(0).verdict, SnapshotVerdict::kTooOld);
}

// Entries 11 and 12 are committed here, and the leader has another entry 11.
TEST(Contradiction, NeitherTheLogNorTheStateIsReplacedUntilTheOperatorAllowsIt) {
  Recovered recovered = BehindTheLog();
  recovered.groups.front().applied = At(12, 1);
  Fixture f(recovered, Fixture::DefaultOptions());
  const Effects refused = f.From(2, f.Append(Term(2), At(10, 1), {Term(2)}, Index(10)));
  EXPECT_TRUE(Fixture::Sent<AppendReply>(refused).empty());
  EXPECT_TRUE(f.Group().recovery().is_contradicted());
  EXPECT_EQ(f.Group().leader(), NodeId());
  for (const Term term : {Term(2), Term(3)})
    EXPECT_TRUE(Fixture::All<InstallChunk>(SendSnapshot(f, At(20, 2), term)).empty());
  EXPECT_EQ(f.Group().log().last(), At(12, 1));
  EXPECT_TRUE(IsRefusedAsLoading(f.Read()));

  f.Step(ClearContradictions{});
  EXPECT_EQ(Fixture::All<InstallChunk>(SendSnapshot(f, At(20, 2), Term(3))).size(), 1U);
}

TEST_F(LostState, RefusesClientsUntilTheSnapshotIsInUse) {
  Beat(f_);
  EXPECT_TRUE(IsRefusedAsLoading(f_.Read()));
  EXPECT_TRUE(IsRefusedAsLoading(f_.Propose("c")));
  const InstallChunk install = Fixture::All<InstallChunk>(SendSnapshot(f_, At(12, 1))).at(0);
  const FlushMap flush =
      Fixture::All<FlushMap>(f_.Step(ChunkInstalled{install.id, kGroup, 0, true})).at(0);
  ASSERT_EQ(Fixture::All<SwitchGeneration>(f_.Step(MapFlushed{flush.id, {}, true})).size(), 1U);
  EXPECT_TRUE(IsRefusedAsLoading(f_.Read())) << "the host still has the old state";
  f_.Persist();
  f_.Step(GenerationSwitched{kGroup, install.generation, At(12, 1), true});
  EXPECT_EQ(f_.Group().state_fault(), StateFault::kNone);
  EXPECT_EQ(Fixture::Sent<ReadIndexRequest>(f_.Read()).size(), 1U);
}

TEST_F(LostState, IgnoresAnOrderToCampaign) {
  EXPECT_TRUE(Fixture::Sent<VoteRequest>(f_.From(2, TimeoutNow{Term(1)})).empty());
  EXPECT_EQ(f_.Group().term(), Term(1));
}

TEST_F(LostState, CampaignsOnlyAfterTheOthersHadThreeElectionTimeouts) {
  f_.TimeOut();
  Beat(f_);
  EXPECT_EQ(TimeOutUntilItCampaigns(), 4);
}

TEST_F(LostState, AsLeaderTakesNoProposalAndTransfersAtOnce) {
  TimeOutUntilItCampaigns();
  f_.From(2, f_.Grant(VoteKind::kPreVote));
  f_.Persist();
  f_.From(2, f_.Grant(VoteKind::kVote));
  ASSERT_TRUE(f_.Group().leads());
  const Index barrier = f_.Group().log().last().index;
  const Effects forwarded =
      f_.From(3, Forward{f_.Group().term(), {{RequestId(1), EntryKind::kCommand, Payload("c")}}});
  EXPECT_EQ(Fixture::Sent<ForwardReply>(forwarded).at(0).outcomes.at(0).verdict,
            ForwardVerdict::kBusy);
  EXPECT_EQ(f_.Group().log().last().index, barrier);
  EXPECT_EQ(Fixture::Sent<TimeoutNow>(f_.From(2, f_.Accepted(barrier)), 2).size(), 1U);
}

// Node 2 cannot finish its recovery, because node 3 acknowledges nothing without a snapshot.
TEST_F(LostState, AsLeaderStepsDownIfOnlyARecoveringPeerHasAState) {
  TimeOutUntilItCampaigns();
  f_.From(2, f_.Grant(VoteKind::kPreVote));
  f_.Persist();
  f_.From(2, f_.Grant(VoteKind::kVote));
  const Term term = f_.Group().term();
  const auto leads_on = [&](SnapshotVerdict of_recovering) {
    for (int beat = 0; beat < 40 && f_.Group().leads(); ++beat) {
      f_.From(2, SnapshotReply{term, {}, of_recovering, 0, Index(12), true});
      f_.From(3, SnapshotReply{term, {}, SnapshotVerdict::kNeeds, 0, {}});
      f_.Persist();
      f_.Pass(Milliseconds(50));
    }
    return f_.Group().leads();
  };
  EXPECT_TRUE(leads_on(SnapshotVerdict::kNeeds));
  EXPECT_FALSE(leads_on(SnapshotVerdict::kHolds));
}

TEST(LostStateOfAPeer, LeadershipIsNotTransferredToIt) {
  Fixture f;
  f.Lead();
  f.From(2, SnapshotReply{f.Group().term(), {}, SnapshotVerdict::kNeeds, 0, {}});
  f.Step(TransferLeadership{kGroup, NodeId(2)});
  EXPECT_FALSE(f.Group().leadership()->transfer.has_value());
}

// The log is complete, but its entry 2 ends an eventual era whose origin logs were dropped.
Effects ReplayToTheEndOfADroppedEra(Fixture& f) {
  VersionVector cut;
  cut.Raise(OriginId(2), OriginSeq(1));
  const SwitchStep complete{.kind = StepKind::kComplete, .change = Index(1), .upto = cut};
  const PortRequest read = Fixture::All<ReadLog>(f.start_effects()).at(0).id;
  return f.Step(LogRead{
      read, kGroup, Index(2), {{Term(1), EntryKind::kSwitchStep, Payload(Encode(complete))}}});
}

Recovered BeforeTheEndOfADroppedEra(std::uint32_t voters) {
  Recovered recovered = Fixture::Fresh(voters);
  RecoveredGroup& group = recovered.groups.front();
  group.hard.term = Term(1);
  group.last = group.acted = Index(2);
  group.terms = {{Index(1), Term(1)}};
  group.applied = At(1, 1);
  group.mode = {
      .mode = Mode::kEventual, .phase = Phase::kFenced, .change = Index(1), .fence = Index(1)};
  return recovered;
}

TEST(DroppedEra, IsFoundDuringReplayAndItsGossipIsIgnored) {
  Fixture f(BeforeTheEndOfADroppedEra(3), Fixture::DefaultOptions());
  EXPECT_EQ(f.Group().state_fault(), StateFault::kNone);
  ReplayToTheEndOfADroppedEra(f);
  EXPECT_EQ(f.Group().state_fault(), StateFault::kLost);
  EraHave lagging;
  lagging.have.Raise(OriginId(1), OriginSeq(5));
  f.From(2, EraGossip{0, lagging});
  EXPECT_FALSE(f.replica().stopped()) << "its own entries were dropped, not forgotten";
}

TEST(DroppedEra, StopsANodeThatHasNoPeer) {
  Fixture f(BeforeTheEndOfADroppedEra(1), Fixture::DefaultOptions());
  ReplayToTheEndOfADroppedEra(f);
  EXPECT_EQ(f.replica().stop_reason(), StopReason::kDataLoss);
}

}  // namespace
}  // namespace quorate::lost_state_step_test
