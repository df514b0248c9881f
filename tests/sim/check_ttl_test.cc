// The checker of cluster time reports what no correct cluster does, and nothing else.
#include <gtest/gtest.h>

#include "sim/check/expiry.h"

namespace quorate::sim::check_ttl_test {
namespace {

constexpr NodeId kA{1};
constexpr NodeId kB{2};

class ClusterTimeCheck : public ::testing::Test {
 protected:
  // At true time `now_ms`, cluster time and the wall clock are ahead by so much.
  static ExpiryCheck::Reading At(std::int64_t now_ms, std::int64_t date_ms,
                                 std::int64_t wall_ms = 0) {
    return {Milliseconds(now_ms).ns,
            {Milliseconds(now_ms + wall_ms).ns},
            {Milliseconds(now_ms + date_ms).ns},
            true};
  }
  std::string found() const { return verdicts_.first().value_or(Violation{}).id; }

  Verdicts verdicts_;
  ExpiryCheck check_{verdicts_, Milliseconds(500)};
};

TEST_F(ClusterTimeCheck, TimeMayNotFollowAWallClockAhead) {
  check_.OnClock(kA, At(0, 0), Wakeup{});
  check_.OnClock(kA, At(10'000, 510, 60'000), Wakeup{});
  EXPECT_EQ(found(), "");
  check_.OnClock(kA, At(10'000, 511, 60'000), Wakeup{});
  EXPECT_EQ(found(), "EXP-4");
}

TEST_F(ClusterTimeCheck, TimeMayNotFallBehind) {
  check_.OnClock(kA, At(0, 0), Wakeup{});
  check_.OnClock(kA, At(1'000, -400), Wakeup{});
  EXPECT_EQ(found(), "");
  check_.OnClock(kA, At(2'000, -800), Wakeup{});
  EXPECT_EQ(found(), "EXP-4");
}

TEST_F(ClusterTimeCheck, OnlyAColdStartMayTakeTheWallClock) {
  check_.OnClock(kA, At(0, 0), Wakeup{});
  check_.OnBoot(kA, 0);
  check_.OnClock(kA, At(1'000, 60'000, 60'000), Wakeup{});
  EXPECT_EQ(found(), "");
  const ClockNotice notice{{}, At(1'000, 60'000).date};
  check_.OnClock(kB, At(1'000, 0), FrameReceived{kA, LinkSession(1), {{kEveryGroup, notice}}});
  EXPECT_EQ(found(), "EXP-4");
}

TEST_F(ClusterTimeCheck, ATtlMayNotStartFromAWrongEstimate) {
  ExpiryCheck::Reading estimate = At(100'000, -60'000, -60'000);
  estimate.verified = false;
  ClientRequest write;
  write.id = RequestId(1);
  write.payload = Payload(EncodeCommand(PutIfAbsent{"lock", "a", 70'000}));
  check_.OnRequest(kA, estimate, write);
  check_.OnClock(kA, At(100'000, 0), Wakeup{});
  Outcome done;
  done.kind = OutcomeKind::kDone;
  check_.OnReply(kA, write.id, done, estimate.now_ns);
  EXPECT_EQ(found(), "EXP-4");
}

}  // namespace
}  // namespace quorate::sim::check_ttl_test
