#include <gtest/gtest.h>

#include "sim/check/fences.h"

namespace quorate::sim::check_fences_test {
namespace {

constexpr GroupId kCarts{2};
constexpr NodeId kA{1}, kB{2};
constexpr Index kFence{7};

VersionVector Vector(std::uint64_t seq) {
  VersionVector vector;
  vector.Raise(OriginId(1), OriginSeq(seq));
  return vector;
}

class FenceChecks : public ::testing::Test {
 protected:
  void Fence(NodeId node) {
    ModeState mode{.mode = Mode::kEventual, .era = 0, .epoch = 2, .phase = Phase::kFenced};
    mode.fence = kFence;
    fences.OnMode(node, kCarts, mode, kBoth);
  }
  void Cut(NodeId node, VersionVector cut) {
    ModeState mode{.mode = Mode::kEventual, .era = 0, .epoch = 2, .phase = Phase::kDraining};
    mode.fence = kFence;
    mode.cut = std::move(cut);
    fences.OnMode(node, kCarts, mode, kBoth);
  }
  void GiveUp(NodeId node) {
    fences.OnMode(node, kCarts, {.mode = Mode::kEventual, .era = 0, .epoch = 3}, kBoth);
  }
  void Say(NodeId node, std::uint64_t held, Index fence, bool still = false) {
    fences.OnSaid(node, kCarts, 0, {.have = Vector(held), .fence = fence, .still = still});
  }
  const Configuration kBoth = ConfigurationOf({kA, kB});
  std::string found() const { return verdicts.found() ? verdicts.first()->id : ""; }

  Verdicts verdicts;
  Fences fences{verdicts};
};

TEST_F(FenceChecks, ASwitchMayCutAndEnd) {
  Fence(kA);
  Fence(kB);
  Say(kA, 5, kFence, true);
  Say(kB, 4, kFence, true);
  Cut(kA, Vector(5));
  Say(kB, 5, Index());  // not all of it is durable yet
  Say(kB, 5, kFence, true);
  fences.OnEnded(kCarts, 0, Vector(5));
  EXPECT_EQ(found(), "");
}

TEST_F(FenceChecks, WhoIsFencedTakesNothing) {
  Fence(kA);
  Say(kA, 5, kFence);
  Say(kA, 6, Index());
  EXPECT_EQ(found(), "SW-3");
}

TEST_F(FenceChecks, WhoKnowsThatItIsOverGoesOn) {
  Fence(kA);
  Say(kA, 5, kFence);
  GiveUp(kA);
  Say(kA, 6, Index());
  EXPECT_EQ(found(), "");
}

TEST_F(FenceChecks, ACutWaitsForAll) {
  Fence(kA);
  Say(kA, 5, kFence);
  Cut(kA, Vector(5));
  EXPECT_EQ(found(), "SW-3");
}

TEST_F(FenceChecks, ACutLeavesNothingOut) {
  Fence(kA);
  Say(kA, 5, kFence);
  Say(kB, 4, kFence);
  Cut(kA, Vector(4));
  EXPECT_EQ(found(), "SW-3");
}

TEST_F(FenceChecks, AnEraEndsOnceAllHaveMergedIt) {
  Fence(kA);
  Say(kA, 5, kFence, true);
  Say(kB, 5, kFence);
  fences.OnEnded(kCarts, 0, Vector(5));
  EXPECT_EQ(found(), "SW-3");
}

}  // namespace
}  // namespace quorate::sim::check_fences_test
