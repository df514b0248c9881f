// Rule 18: a group in which nothing happens sleeps, and is woken by whatever its leader's node does not say.
#include <gtest/gtest.h>

#include "tests/engine/replica_fixture.h"

namespace quorate::raft_sleep_step_test {
namespace {

using Fixture = ReplicaFixture;

ModeState SinceOne() {
  ModeState mode;
  mode.mode = Mode::kEventual;
  mode.era = 1;
  return mode;
}

Recovered Eventual() {
  Recovered recovered = Fixture::Fresh(3);
  recovered.groups.front().mode = SinceOne();
  return recovered;
}

// Node 1, among two peers that hold all it holds.
class RuleEighteen : public ::testing::Test {
 protected:
  RuleEighteen() : f_(Eventual(), Fixture::DefaultOptions()) {}

  void Lead() {
    f_.Lead();
    f_.From(3, f_.Accepted(Last()));
    Apply();
  }
  void Apply() {
    f_.Step(Applied{.group = Fixture::kGroup,
                    .generation = Generation(1),
                    .upto = f_.Group().log().last(),
                    .results = {},
                    .mode = SinceOne()});
  }
  Index Last() const { return f_.Group().log().last().index; }
  // Passes a beat in which both peers answer, and returns what node 2 was sent.
  Heartbeat Beat(bool rests = true) {
    const std::vector<Heartbeat> sent = Fixture::Sent<Heartbeat>(f_.Pass(Milliseconds(50)), 2);
    if (sent.empty()) return {};
    for (const std::uint32_t peer : {2u, 3u}) {
      HeartbeatReply reply{.items = {}, .asleep = sent[0].asleep, .agrees = true};
      for (const HeartbeatItem& item : sent[0].items)
        reply.items.push_back({item.group, item.term, item.counter, true, rests});
      From(peer, reply);
    }
    return sent[0];
  }
  const Effects& From(std::uint32_t peer, Message message) {
    return f_.Step(FrameReceived{NodeId(peer), f_.session(), {{kEveryGroup, std::move(message)}}});
  }
  void LeadAsleep() {
    Lead();
    Beat();
    const Heartbeat last = Beat();
    ASSERT_EQ(last.items.size(), 1u);
    EXPECT_TRUE(last.items[0].sleeps);
    ASSERT_TRUE(f_.Group().asleep());
  }
  // Node 2 leads, and says that the group sleeps.
  void FollowAsleep() {
    f_.From(2, f_.Append(Term(4), At(0, 0), {Term(4)}, Index(1)));
    f_.Persist();
    From(2, Heartbeat{.items = {{Fixture::kGroup, Term(4), ReadCounter(1), At(1, 4), true}},
                      .asleep = AllAsleep()});
    ASSERT_TRUE(f_.Group().asleep());
  }
  static std::uint64_t AllAsleep() {
    Sleepers sleepers(NodeId(2));
    sleepers.Put(Fixture::kGroup, {NodeId(2), Term(4), {NodeId(1)}}, MonoTime());
    return sleepers.FollowedBy(NodeId(1)).digest;
  }

  Fixture f_;
};

TEST_F(RuleEighteen, NobodyIsToldAnythingForAGroupInWhichNothingHappens) {
  LeadAsleep();
  for (int beat = 0; beat < 100; ++beat) {
    const Heartbeat told = Beat();
    EXPECT_TRUE(told.items.empty());
    EXPECT_NE(told.asleep, 0u);
  }
  EXPECT_TRUE(f_.Group().leads());
}

TEST_F(RuleEighteen, AStrongGroupThatWasJustWrittenOrOneThatLacksAnAnswerStaysAwake) {
  Fixture strong;
  strong.Lead();
  strong.Pass(Milliseconds(50));
  EXPECT_FALSE(strong.Group().asleep());
  f_.Lead();  // node 3 has not answered
  Apply();
  Beat();
  Beat();
  EXPECT_FALSE(f_.Group().asleep());
}

TEST_F(RuleEighteen, AGroupStaysAwakeUntilEachFollowerSaysThatItMaySleep) {
  Lead();
  for (int beat = 0; beat < 10; ++beat) Beat(false);
  EXPECT_FALSE(f_.Group().asleep());
  Beat();
  Beat();
  EXPECT_TRUE(f_.Group().asleep());
  f_.From(3, Vote(VoteKind::kPreVote, f_.Group().term().value(), At(1, 1)));
  f_.Pass(Milliseconds(50));  // what was said before it woke counts for nothing
  EXPECT_FALSE(f_.Group().asleep());
}

TEST_F(RuleEighteen, WhoWasVotedOutAndLooksForALeaderWakesNobody) {
  LeadAsleep();
  f_.Link(NodeId(4));
  const Effects told = f_.From(4, Vote(VoteKind::kPreVote, f_.Group().term().value(), At(1, 1)));
  EXPECT_EQ(Fixture::Sent<VoteReply>(told, 4).size(), 1u);
  EXPECT_TRUE(f_.Group().asleep());
}

TEST_F(RuleEighteen, ADifferenceWakesOnlyWhatItsSpeakerLeads) {
  LeadAsleep();
  From(2, Heartbeat{.items = {}, .asleep = 77});
  EXPECT_TRUE(f_.Group().asleep());
}

TEST_F(RuleEighteen, WhoIsAwayWithoutAnAnswerDoesNotEndALeadershipThatSleeps) {
  f_.Lead();
  Apply();
  f_.Step(LinkDown{NodeId(3), f_.session()});
  const auto beat = [&] {
    const std::vector<Heartbeat> sent = Fixture::Sent<Heartbeat>(f_.Pass(Milliseconds(50)), 2);
    HeartbeatReply reply{.items = {}, .asleep = sent.at(0).asleep, .agrees = true};
    for (const HeartbeatItem& item : sent[0].items)
      reply.items.push_back({item.group, item.term, item.counter, true, true});
    From(2, reply);
  };
  beat();
  beat();
  ASSERT_TRUE(f_.Group().asleep());
  for (int i = 0; i < 20; ++i) beat();
  EXPECT_TRUE(f_.Group().leads());
  EXPECT_TRUE(f_.Group().asleep());
}

TEST_F(RuleEighteen, WhoeverAsksTheLeaderWakesTheGroup) {
  LeadAsleep();
  const Effects woken = f_.From(3, Vote(VoteKind::kPreVote, f_.Group().term().value(), At(1, 1)));
  ASSERT_EQ(Fixture::Sent<Heartbeat>(woken, 2).size(), 1u);
  EXPECT_FALSE(Fixture::Sent<Heartbeat>(woken, 2)[0].items.at(0).sleeps);
  EXPECT_FALSE(f_.Group().asleep());
}

TEST_F(RuleEighteen, AFollowerThatKnowsOfOthersWakesWhatTheyHaveInCommon) {
  LeadAsleep();
  const std::uint64_t asleep = Beat().asleep;
  From(2, HeartbeatReply{.items = {}, .asleep = asleep + 1, .agrees = false});  // of what was
  EXPECT_TRUE(f_.Group().asleep());
  From(2, HeartbeatReply{.items = {}, .asleep = asleep, .agrees = false});
  EXPECT_FALSE(f_.Group().asleep());
}

TEST_F(RuleEighteen, ALeaderWhoseFollowersAreSilentLeavesAsSoonAsAwake) {
  LeadAsleep();
  Beat();
  const MonoTime heard = f_.now().mono;
  while (f_.Group().leads()) f_.PassTo(f_.replica().NextWakeup());
  EXPECT_LE(f_.now().mono, heard + Milliseconds(350));
}

TEST_F(RuleEighteen, ALinkThatEndsOrComesUpWakesTheGroup) {
  LeadAsleep();
  f_.Step(LinkDown{NodeId(3), f_.session()});
  EXPECT_FALSE(f_.Group().asleep());
  Beat();
  Beat();
  EXPECT_TRUE(f_.Group().asleep());  // with whoever is there
  f_.Step(LinkUp{NodeId(3), BootNumber(2), LinkSession(9)});
  EXPECT_FALSE(f_.Group().asleep());
}

TEST_F(RuleEighteen, AFollowerWaitsForItsLeadersNode) {
  FollowAsleep();
  for (int beat = 0; beat < 100; ++beat) {
    f_.Pass(Milliseconds(50));
    const Effects answer = From(2, Heartbeat{.items = {}, .asleep = AllAsleep()});
    ASSERT_EQ(Fixture::Sent<HeartbeatReply>(answer, 2).size(), 1u);
    EXPECT_TRUE(Fixture::Sent<HeartbeatReply>(answer, 2)[0].agrees);
  }
  EXPECT_EQ(f_.Group().role(), Role::kFollower);
  const MonoTime heard = f_.now().mono;
  while (f_.Group().role() == Role::kFollower) f_.PassTo(f_.replica().NextWakeup());
  EXPECT_LE(f_.now().mono, heard + Milliseconds(300));
}

TEST_F(RuleEighteen, AFollowerWhoseLeaderDoesNotKnowThatItSleepsWakes) {
  FollowAsleep();
  From(2, Heartbeat{.items = {}, .asleep = 0});
  EXPECT_FALSE(f_.Group().asleep());
  EXPECT_NE(f_.Group().next_wakeup(), kNever);
}

}  // namespace
}  // namespace quorate::raft_sleep_step_test
