// What nodes tell of a namespace's mode is held against each other: each test lets one say what it may not.
#include <gtest/gtest.h>

#include "engine/mode/switch.h"
#include "sim/check/standings.h"

namespace quorate::sim::check_standings_test {
namespace {

constexpr GroupId kCarts{4};
constexpr NodeId kA{1};
constexpr NodeId kB{2};

class StandingChecks : public ::testing::Test {
 protected:
  // A request that is answered: `token`: by an eventual era.
  void Answer(NodeId node, std::optional<Standing> standing, ClientRequest request = {},
              bool token = false) {
    request.id = RequestId(++last_);
    request.group = kCarts;
    standings.OnRequest(node, request);
    Outcome outcome{
        .kind = OutcomeKind::kDone, .refusal = Refusal::kNone, .serial = Index(1), .result = {}};
    if (token) outcome.token = Payload("t");
    outcome.standing = standing;
    standings.OnReply(node, request.id, outcome);
  }
  // An inspection that is answered "unknown".
  void LeaveInDoubt(NodeId node, Refusal refusal) {
    ClientRequest request;
    request.id = RequestId(++last_);
    request.group = kCarts;
    request.kind = RequestKind::kInspect;
    standings.OnRequest(node, request);
    standings.OnReply(
        node, request.id,
        {.kind = OutcomeKind::kUnknown, .refusal = refusal, .serial = {}, .result = {}});
  }
  std::string found() const { return verdicts.found() ? verdicts.first()->id : ""; }

  Verdicts verdicts;
  Standings standings{verdicts};
  std::uint64_t last_ = 0;
};

TEST_F(StandingChecks, WhatRisesPasses) {
  Answer(kA, Standing{Mode::kStrong, 0, 0});
  Answer(kB, Standing{Mode::kEventual, 1, 1}, {}, true);
  Answer(kA, Standing{Mode::kEventual, 1, 1}, {}, true);
  Answer(kA, Standing{Mode::kEventual, 1, 3}, {}, true);
  Answer(kB, Standing{Mode::kStrong, 2, 4});
  EXPECT_EQ(found(), "");
}

TEST_F(StandingChecks, AnEpochHasOneMode) {
  Answer(kA, Standing{Mode::kStrong, 0, 0});
  Answer(kB, Standing{Mode::kEventual, 0, 0}, {}, true);
  EXPECT_EQ(found(), "SW-1");
}

TEST_F(StandingChecks, ASwitchIsToldAsItIs) {
  Answer(kA, Standing{Mode::kStrong, 0, 0});
  ClientRequest request;
  request.id = RequestId(100);
  request.group = kCarts;
  request.kind = RequestKind::kSwitchMode;
  standings.OnRequest(kB, request);
  const SwitchReply reply{SwitchStatus::kSwitched, {.mode = Mode::kEventual, .era = 1, .epoch = 0}};
  Outcome outcome{.kind = OutcomeKind::kDone,
                  .refusal = Refusal::kNone,
                  .serial = Index(1),
                  .result = Payload(Encode(reply))};
  outcome.standing = Standing{Mode::kStrong, 0, 0};
  standings.OnReply(kB, request.id, outcome);
  EXPECT_EQ(found(), "SW-1");
}

TEST_F(StandingChecks, ARestartTakesNothingBack) {
  Answer(kA, Standing{Mode::kEventual, 1, 1}, {}, true);
  standings.OnCrash(kA);
  Answer(kA, Standing{Mode::kStrong, 0, 0});
  EXPECT_EQ(found(), "SW-2");
}

TEST_F(StandingChecks, AnEmptiedDiskKnowsNothing) {
  Answer(kA, Standing{Mode::kEventual, 1, 1}, {}, true);
  standings.OnCrash(kA);
  standings.OnWiped(kA);
  Answer(kA, Standing{Mode::kStrong, 0, 0});
  EXPECT_EQ(found(), "");
}

TEST_F(StandingChecks, AnAnswerSaysHowItStands) {
  Answer(kA, std::nullopt);
  EXPECT_EQ(found(), "SW-2");
}

TEST_F(StandingChecks, WhoAsksForAnEpochIsServedInIt) {
  ClientRequest request;
  request.min_epoch = 2;
  Answer(kA, Standing{Mode::kStrong, 0, 0}, request);
  EXPECT_EQ(found(), "SW-2");
}

TEST_F(StandingChecks, WhoAsksForAModeIsServedInIt) {
  ClientRequest request;
  request.require_mode = Mode::kStrong;
  Answer(kA, Standing{Mode::kEventual, 1, 1}, request, true);
  EXPECT_EQ(found(), "SW-2");
}

TEST_F(StandingChecks, ANodeThatStopsMayWithholdAnInspection) {
  LeaveInDoubt(kA, Refusal::kStopped);
  standings.OnCrash(kA);
  standings.OnStillRunning(kA);
  EXPECT_EQ(found(), "");
  LeaveInDoubt(kA, Refusal::kTimeout);
  EXPECT_EQ(found(), "SW-1");
}

TEST_F(StandingChecks, ARunningNodeMayNotWithholdAnInspection) {
  LeaveInDoubt(kA, Refusal::kStopped);
  standings.OnStillRunning(kA);
  EXPECT_EQ(found(), "SW-1");
}

}  // namespace
}  // namespace quorate::sim::check_standings_test
