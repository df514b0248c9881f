// Strong replicas compare digests. Rules: docs/internals/repair.md.
#include <gtest/gtest.h>

#include "engine/replica/digest_tally.h"
#include "tests/engine/replica_fixture.h"

namespace quorate::digest_step_test {
namespace {

using Fixture = ReplicaFixture;
using Verdict = DigestTally::Verdict;
constexpr GroupId kGroup = Fixture::kGroup;
constexpr Digest kOwn{11};
constexpr Digest kOther{22};
constexpr Index kApplied{10};

// Node 1 has applied entry 10, where its log starts.
Recovered Booted(std::uint32_t voters, NodeId rows_of = {}) {
  Recovered recovered = Fixture::Fresh(voters);
  RecoveredGroup& group = recovered.groups.front();
  group.hard.term = Term(1);
  group.applied = group.start.entry = {kApplied, Term(1)};
  group.last = kApplied;
  group.rows = kOwn;
  group.start.rows_of = rows_of;
  return recovered;
}

Effects Hear(Fixture& f, std::uint32_t from, Digest digest, Index index = kApplied) {
  return f.From(from, DigestReport{index, digest, NodeId(from)});
}

// The reports of one interval.
std::vector<DigestReport> PassInterval(Fixture& f, std::uint32_t to = 0) {
  return Fixture::Sent<DigestReport>(f.Pass(Fixture::DefaultOptions().election_timeout_max), to);
}

NodeSet Disagreeing(Fixture& f) { return f.replica().digests().Disagreeing(f.Group()); }

TEST(DigestTallyOf, ASingleVoterDoesNotOutvoteALearner) {
  Configuration members = ConfigurationOf({NodeId(2)});
  members.learners = {NodeId(1)};
  DigestTally tally(NodeId(1), Options().max_digest_samples);
  tally.Add(NodeId(1), kApplied, {kOwn, NodeId(1)});
  tally.Add(NodeId(2), kApplied, {kOther, NodeId(2)});
  EXPECT_EQ(tally.Compare(members, kApplied), Verdict::kOpen);
  EXPECT_EQ(tally.Disagreeing(members), NodeSet{NodeId(2)});
  members.incoming.push_back(NodeId(3));
  tally.Add(NodeId(3), kApplied, {kOther, NodeId(3)});
  EXPECT_EQ(tally.Compare(members, kApplied), Verdict::kDiverged);
}

// Once the learners vote, the voter and its copy would outvote node 3.
TEST(DigestTallyOf, ASingleVoterDoesNotConfirmItsCopy) {
  Configuration members = ConfigurationOf({NodeId(2)});
  members.learners = {NodeId(1), NodeId(3)};
  DigestTally tally(NodeId(1), Options().max_digest_samples);
  for (const NodeId node : {NodeId(1), NodeId(2)}) tally.Add(node, kApplied, {kOwn, NodeId(2)});
  EXPECT_EQ(tally.Compare(members, kApplied), Verdict::kOpen);
  tally.Add(NodeId(3), kApplied, {kOther, NodeId(3)});
  EXPECT_EQ(tally.Compare(members, kApplied), Verdict::kOpen);
  tally.Add(NodeId(3), kApplied, {kOwn, NodeId(3)});
  EXPECT_EQ(tally.Compare(members, kApplied), Verdict::kConfirmed);
}

TEST(DigestStep, AnIdleNamespaceIsComparedAfterABootAndThenCostsNoMessage) {
  Fixture f(Booted(3), Fixture::DefaultOptions());
  const DigestReport asked{kApplied, kOwn, NodeId(1), true};
  EXPECT_EQ(PassInterval(f), (std::vector{asked, asked}));
  Hear(f, 2, kOwn);
  EXPECT_EQ(PassInterval(f).size(), 1U) << "only the silent member is asked again";
  Hear(f, 3, kOwn);
  EXPECT_TRUE(PassInterval(f).empty());
  EXPECT_EQ(f.replica().digests().NextWakeup(), kNever);
}

TEST(DigestStep, ARequestIsAnsweredAndAnAnswerIsNot) {
  Fixture f(Booted(3), Fixture::DefaultOptions());
  EXPECT_EQ(Fixture::Sent<DigestReport>(f.From(2, DigestReport{kApplied, kOwn, NodeId(2), true})),
            (std::vector{DigestReport{kApplied, kOwn, NodeId(1), false}}));
  EXPECT_TRUE(Fixture::Sent<DigestReport>(Hear(f, 2, kOwn)).empty());
}

TEST(DigestStep, AnOutvotedFollowerRefusesItsPendingReadAndAsksForASnapshot) {
  Fixture f(Booted(3), Fixture::DefaultOptions());
  const HeartbeatItem beat{kGroup, Term(1), {}, {kApplied, Term(1)}};
  f.HeartbeatFrom(2, beat);
  f.Read();
  Hear(f, 2, kOther);
  EXPECT_EQ(f.Group().state_fault(), StateFault::kNone) << "one against one";
  EXPECT_EQ(Fixture::All<Reply>(Hear(f, 3, kOther)).at(0).outcome.refusal, Refusal::kLoading);
  EXPECT_EQ(f.Group().state_fault(), StateFault::kDiverged);
  EXPECT_EQ(Fixture::Sent<SnapshotReply>(f.HeartbeatFrom(2, beat)).at(0).verdict,
            SnapshotVerdict::kNeeds);
}

TEST(DigestStep, AnOutvotedLeaderTransfersLeadershipAndReturnsNoResult) {
  Fixture f(Booted(3), Fixture::DefaultOptions());
  f.Lead();
  f.Step(Applied{.group = kGroup,
                 .generation = Generation(1),
                 .upto = f.Group().log().last(),
                 .results = {},
                 .rows = kOwn});
  const Index compared = f.Group().applied();
  f.Propose("c");
  f.Persist();
  const EntryId write = f.Group().log().last();
  f.From(2, f.Accepted(write.index));
  Hear(f, 2, kOther, compared);
  EXPECT_EQ(Fixture::Sent<TimeoutNow>(Hear(f, 3, kOther, compared), 2).size(), 1U);
  const Applied late{kGroup, Generation(1), write, {{write.index, write.index, Payload("r")}}};
  EXPECT_TRUE(Fixture::All<Reply>(f.Step(late)).empty());
}

TEST(DigestStep, TwoReplicasThatDisagreeKeepTheirStatesUntilTheyAgree) {
  Fixture f(Booted(2), Fixture::DefaultOptions());
  Hear(f, 2, kOther);
  EXPECT_EQ(f.Group().state_fault(), StateFault::kNone);
  EXPECT_EQ(Disagreeing(f), NodeSet{NodeId(2)});
  EXPECT_EQ(PassInterval(f, 2).size(), 1U);
  Hear(f, 2, kOwn);
  EXPECT_TRUE(Disagreeing(f).empty());
}

TEST(DigestStep, ACopyIsNoSecondWitness) {
  Fixture f(Booted(3), Fixture::DefaultOptions());
  Hear(f, 2, kOther);
  f.From(3, DigestReport{kApplied, kOther, NodeId(2)});
  EXPECT_EQ(f.Group().state_fault(), StateFault::kNone);
  EXPECT_EQ(Disagreeing(f), (NodeSet{NodeId(2), NodeId(3)}));
}

TEST(DigestStep, ACopyIsConfirmedByAnIndependentWitness) {
  Fixture f(Booted(3, NodeId(2)), Fixture::DefaultOptions());
  EXPECT_TRUE(Fixture::Records<DropPrefix>(Hear(f, 2, kOwn)).empty());
  EXPECT_EQ(Fixture::Records<DropPrefix>(Hear(f, 3, kOwn)).at(0).start.rows_of, NodeId());
}

TEST(DigestStep, DigestsOfDifferentIndexesAreNotCompared) {
  Fixture f(Booted(3), Fixture::DefaultOptions());
  Hear(f, 2, kOther, Next(kApplied));
  Hear(f, 3, kOther, Next(kApplied));
  EXPECT_EQ(f.Group().state_fault(), StateFault::kNone);
  EXPECT_TRUE(Disagreeing(f).empty());
}

TEST(DigestStep, ABatchEndsAtACheckpointWhoseDigestIsReported) {
  Fixture f(Booted(3), Fixture::DefaultOptions());
  const Index checkpoint(Options().digest_checkpoint_every);
  const std::vector<Term> terms(Options().digest_checkpoint_every, Term(1));
  const Effects appended =
      f.From(2, f.Append(Term(1), {kApplied, Term(1)}, terms, Next(checkpoint)));
  EXPECT_EQ(kApplied + Count(Fixture::All<Apply>(appended).at(0).entries.size()), checkpoint);
  f.Persist();
  const Effects applied = f.Step(Applied{.group = kGroup,
                                         .generation = Generation(1),
                                         .upto = {checkpoint, Term(1)},
                                         .results = {},
                                         .rows = kOther});
  EXPECT_EQ(Fixture::Sent<DigestReport>(applied, 3),
            (std::vector{DigestReport{checkpoint, kOther, NodeId(1), false}}));
}

TEST(DigestTallyOf, LearnersDoNotOutvoteAndAJointConfigurationNeedsBothMajorities) {
  DigestTally tally(NodeId(1), Options().max_digest_samples);
  tally.Add(NodeId(1), kApplied, {kOwn, NodeId(1)});
  for (const NodeId node : {NodeId(2), NodeId(4)}) tally.Add(node, kApplied, {kOther, node});
  Configuration members = ConfigurationOf({NodeId(1), NodeId(2), NodeId(3)});
  members.learners = {NodeId(4)};
  EXPECT_EQ(tally.Compare(members, kApplied), Verdict::kOpen);
  Configuration joint = ConfigurationOf({NodeId(1), NodeId(2), NodeId(4)});
  EXPECT_EQ(tally.Compare(joint, kApplied), Verdict::kDiverged);
  joint.outgoing = members.incoming;
  EXPECT_EQ(tally.Compare(joint, kApplied), Verdict::kOpen);
}

TEST(DigestTallyOf, OnlyTheLatestSamplesAreKept) {
  DigestTally tally(NodeId(1), Options().max_digest_samples);
  for (std::uint64_t index = 1; index <= Options().max_digest_samples + 1; ++index)
    tally.Add(NodeId(2), Index(index), {kOther, NodeId(2)});
  EXPECT_FALSE(tally.Find(NodeId(2), Index(1)).has_value());
  EXPECT_TRUE(tally.Find(NodeId(2), Index(2)).has_value());
}

}  // namespace
}  // namespace quorate::digest_step_test
