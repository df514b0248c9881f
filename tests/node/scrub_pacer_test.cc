#include "node/scrub_pacer.h"

#include <gtest/gtest.h>

namespace quorate::scrub_pacer_test {
namespace {

constexpr std::size_t kMib = std::size_t{1} << 20;

MonoTime At(std::int64_t ms) { return MonoTime{} + Milliseconds(ms); }

void Step(ScrubPacer& pacer, std::int64_t ms, const ScrubStep& step, std::int64_t took_ms = 0) {
  pacer.BeginStep(At(ms - took_ms));
  EXPECT_EQ(pacer.NextTimer(), kNever);
  Now now;
  now.mono = At(ms);
  now.wall.ns = ms;
  pacer.EndStep(step, now);
}

TEST(ScrubPacer, StepsKeepTheRateAndAPauseFollowsAPass) {
  ScrubPacer pacer(4 * kMib, Seconds(60), At(5000));
  EXPECT_EQ(pacer.NextTimer(), At(5000));
  Step(pacer, 5000, {kMib, false, {}});
  EXPECT_EQ(pacer.NextTimer(), At(5250));
  Step(pacer, 6000, {kMib, true, {}});
  EXPECT_EQ(pacer.NextTimer(), At(66'000));
  EXPECT_EQ(pacer.last_full_pass().ns, 6000);
}

TEST(ScrubPacer, SlowStepsLowerTheRateToASixteenth) {
  ScrubPacer pacer(4 * kMib, Seconds(60), At(0));
  Step(pacer, 1000, {kMib, false, {}}, 1);
  EXPECT_EQ(pacer.NextTimer(), At(1250));
  Step(pacer, 2000, {kMib, false, {}}, 5);
  EXPECT_EQ(pacer.NextTimer(), At(3000));
  Step(pacer, 4000, {kMib, false, {}}, 900);
  EXPECT_EQ(pacer.NextTimer(), At(8000));
}

TEST(ScrubPacer, ARequestedPassBeginsAfterTheRequest) {
  ScrubPacer pacer(kMib, Seconds(60), At(0));
  Step(pacer, 1, {kMib, false, {}});
  pacer.RequestPass();
  Step(pacer, 2, {1, true, absl::DataLossError("bad block")});
  EXPECT_TRUE(pacer.report().is_running);
  EXPECT_EQ(pacer.NextTimer(), MonoTime{});
  Step(pacer, 3, {2, true, {}});
  EXPECT_FALSE(pacer.report().is_running);
  EXPECT_EQ(pacer.report().bytes, 3U);
  EXPECT_EQ(pacer.report().first_error, "bad block");
}

TEST(ScrubPacer, AtRateZeroOnlyRequestedPassesRun) {
  ScrubPacer pacer(0, Seconds(60), At(0));
  EXPECT_EQ(pacer.NextTimer(), kNever);
  pacer.RequestPass();
  EXPECT_EQ(pacer.NextTimer(), MonoTime{});
  Step(pacer, 1, {kMib, true, {}});
  EXPECT_EQ(pacer.NextTimer(), kNever);
}

TEST(ScrubPacer, APassThatSkippedAFileIsNotFull) {
  ScrubPacer pacer(kMib, Seconds(60), At(0));
  Step(pacer, 1, {0, false, absl::InternalError("too many open files")});
  Step(pacer, 2, {0, true, {}});
  EXPECT_EQ(pacer.last_full_pass().ns, 0);
}

}  // namespace
}  // namespace quorate::scrub_pacer_test
