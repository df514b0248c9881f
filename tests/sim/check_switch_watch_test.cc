// Who is fenced for too long, which switch does not end, and what is a reason
// for it.
#include <gtest/gtest.h>

#include "sim/check/switch_watch.h"

namespace quorate::sim::check_switch_watch_test {
namespace {

constexpr GroupId kCarts{2};

// One node of a cluster that is sound unless a test says otherwise.
class Switching : public ::testing::Test {
 protected:
  Switching() {
    look_.sound = true;
    look_.places.push_back({NodeId(1), kCarts, Under(Phase::kPredrain), false});
  }
  static ModeState Under(Phase phase, std::uint64_t change = 7) {
    const std::uint32_t epoch = phase == Phase::kPredrain ? 1 : 2;
    return {.mode = Mode::kEventual, .epoch = epoch, .phase = phase, .change = Index(change)};
  }
  void Look(std::int64_t now) {
    look_.now = now;
    watch_.OnLook(look_);
  }
  SwitchWatch::Place& place() { return look_.places.front(); }
  std::string Found() const { return verdicts_.found() ? verdicts_.first()->id : "nothing"; }

  Verdicts verdicts_;
  SwitchWatch watch_{verdicts_, {.asked = 100, .fenced = 200}};
  SwitchWatch::Look look_;
};

TEST_F(Switching, ComesToItsFenceInTime) {
  Look(10);
  Look(110);
  EXPECT_EQ(Found(), "nothing");
  Look(111);
  EXPECT_EQ(Found(), "LIVE-7");
}

TEST_F(Switching, MayWaitForAState) {
  Look(10);
  place().waits = true;
  Look(100);
  place().waits = false;
  Look(200);
  EXPECT_EQ(Found(), "nothing");
  Look(201);
  EXPECT_EQ(Found(), "LIVE-7");
}

TEST_F(Switching, IsFencedForSoLongInBothPhases) {
  Look(10);
  place().mode = Under(Phase::kFenced);
  Look(20);
  place().mode = Under(Phase::kDraining);
  Look(220);
  EXPECT_EQ(Found(), "nothing");
  Look(221);
  EXPECT_EQ(Found(), "LIVE-7");
}

TEST_F(Switching, IsOwedNothingUntilAllIsSoundForLongEnough) {
  place().mode = Under(Phase::kFenced);
  Look(10);
  look_.sound = false;
  Look(200);
  look_.sound = true;
  Look(400);
  EXPECT_EQ(Found(), "nothing");
  Look(401);
  EXPECT_EQ(Found(), "LIVE-7");
}

TEST_F(Switching, IsGivenUpByALeaderThatHasAMajorityWhoeverIsLost) {
  look_.sound = false;
  place().mode = Under(Phase::kFenced);
  place().led = Term(2);
  Look(10);
  Look(150);
  place().led = Term(3);  // it knows since when nobody writes
  Look(160);
  Look(210);
  EXPECT_EQ(Found(), "nothing");
  Look(211);
  EXPECT_EQ(Found(), "LIVE-7");
}

TEST_F(Switching, MayTakeLongerWhereNobodyLeads) {
  look_.sound = false;
  place().mode = Under(Phase::kFenced);
  place().led = Term(2);
  Look(10);
  place().led = std::nullopt;
  Look(150);
  place().led = Term(3);
  Look(160);
  Look(360);
  EXPECT_EQ(Found(), "nothing");
  Look(361);
  EXPECT_EQ(Found(), "LIVE-7");
}

TEST_F(Switching, IsAnotherOneIfItIsAskedForAgain) {
  Look(10);
  place().mode = Under(Phase::kPredrain, 9);
  Look(90);
  Look(190);
  EXPECT_EQ(Found(), "nothing");
}

TEST_F(Switching, IsGivenUpForAReason) {
  Look(10);
  place().mode = {.mode = Mode::kEventual, .epoch = 3, .given_up = GivenUp::kMemberAway};
  Look(20);
  place().mode = Under(Phase::kPredrain, 9);
  place().mode.epoch = 4;
  Look(30);
  EXPECT_EQ(Found(), "nothing");
  place().mode = {.mode = Mode::kEventual, .epoch = 5};
  Look(40);
  EXPECT_EQ(Found(), "LIVE-7");
}

TEST_F(Switching, MayHaveBegunTheNextEra) {
  Look(10);
  place().mode = {.mode = Mode::kEventual, .era = 2, .epoch = 4};
  Look(20);
  EXPECT_EQ(Found(), "nothing");
}

}  // namespace
}  // namespace quorate::sim::check_switch_watch_test
