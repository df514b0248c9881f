// When a follower concludes from its leader's messages that it has caught up.
#include "engine/health/catch_up.h"

#include <gtest/gtest.h>

#include "tests/engine/replica_fixture.h"

namespace quorate::catch_up_step_test {
namespace {

constexpr GroupId kGroup = ReplicaFixture::kGroup;

// Of a follower that has applied one entry of term 3, and then gets nothing but heartbeats.
Freshness AfterHeartbeatsOf(Term term, Duration link_age = Seconds(1)) {
  ReplicaFixture follower;
  follower.From(2, follower.Append(Term(3), At(0, 0), {Term(3)}, Index(1)));
  follower.Persist();
  follower.Step(Applied{
      .group = kGroup, .generation = Generation(1), .upto = At(1, 3), .results = {}, .mode = {}});
  CatchUp catch_up;
  const MonoTime now = follower.now().mono;
  catch_up.OnInput(LinkUp{NodeId(2), BootNumber(1), follower.session()}, now - link_age);
  const Heartbeat heartbeat{{{kGroup, term, ReadCounter(1), At(1, 3)}}};
  const Input input = FrameReceived{NodeId(2), follower.session(), {{kEveryGroup, heartbeat}}};
  for (int i = 0; i < 4; ++i) {
    catch_up.OnInput(input, now);
    follower.Step(input);
    catch_up.Update(follower.replica(), now);
  }
  return catch_up.FreshnessOf(kGroup);
}

TEST(CatchUpEvidence, HeartbeatsWithACommitOfTheirTermSuffice) {
  EXPECT_EQ(AfterHeartbeatsOf(Term(3)), Freshness::kCaughtUp);
}

TEST(CatchUpEvidence, HeartbeatsOnANewLinkDoNot) {
  EXPECT_EQ(AfterHeartbeatsOf(Term(3), Milliseconds(499)), Freshness::kUnconfirmed);
}

TEST(CatchUpEvidence, HeartbeatsWithACommitOfAnEarlierTermDoNot) {
  EXPECT_EQ(AfterHeartbeatsOf(Term(5)), Freshness::kUnconfirmed);
}

// Old disks have made the cluster forget what the leader of term 2 reported.
TEST(CatchUpEvidence, ACommitInALaterTermReplacesAHigherOneOfALostBranch) {
  ReplicaFixture follower;
  CatchUp catch_up;
  const MonoTime now = follower.now().mono;
  const auto receive = [&](std::uint32_t peer, const AppendRequest& append) {
    const Input input = FrameReceived{NodeId(peer), follower.session(), {{kGroup, append}}};
    catch_up.OnInput(LinkUp{NodeId(peer), BootNumber(1), follower.session()}, now - Seconds(1));
    catch_up.OnInput(input, now);
    follower.Step(input);
    catch_up.Update(follower.replica(), now);
  };
  receive(3, follower.Append(Term(2), At(60, 2), {}, Index(60)));
  receive(2, follower.Append(Term(3), At(0, 0), {Term(3)}, Index(1)));
  follower.Persist();
  follower.Step(Applied{
      .group = kGroup, .generation = Generation(1), .upto = At(1, 3), .results = {}, .mode = {}});
  receive(2, follower.Append(Term(3), At(1, 3), {}, Index(1)));
  EXPECT_EQ(catch_up.FreshnessOf(kGroup), Freshness::kCaughtUp);
}

}  // namespace
}  // namespace quorate::catch_up_step_test
