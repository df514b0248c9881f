#include "engine/eventual/lag_tracker.h"

#include "engine/eventual/options.h"

#include <gtest/gtest.h>

#include <vector>

namespace quorate::lag_tracker_test {
namespace {

constexpr NodeId kPeer{2};
constexpr NodeId kAbsent{3};
constexpr OriginId kOrigin{1};

Stamp AtMs(std::uint64_t ms) { return Stamp(ms << kCounterBits); }

EraHave Holding(std::uint64_t seq, std::vector<MemberProgress> progress = {}) {
  EraHave message{.have = {}, .progress = std::move(progress)};
  message.have.Raise(kOrigin, OriginSeq(seq));
  return message;
}

TEST(Timeline, StaysSmallAndDatesEachEntryWithinASixteenthOfItsAge) {
  Timeline timeline;
  std::vector<std::uint64_t> times = {1};
  for (std::uint64_t seq = 1; seq <= 20'000; ++seq) {
    times.push_back(times.back() + (seq % 7'001 == 0 ? 86'400'000 : 1 + seq % 50));
    timeline.Add(OriginSeq(seq), AtMs(times.back()), EraOptions().spans_between_coarsenings);
  }
  EXPECT_LT(timeline.size(), 300u);
  for (std::uint64_t seq = 1; seq < times.size(); ++seq) {
    const std::uint64_t dated =
        MillisOf(timeline.SpanFrom(OriginSeq(seq)).value_or(Timeline::Span()).first_stamp);
    ASSERT_LE(dated, times[seq]);
    ASSERT_LE(times[seq] - dated, 10 + (times.back() - times[seq]) / 16);
  }
}

class RestartedTracker : public testing::Test {
 protected:
  RestartedTracker() { lag.Reset(kOrigin, {OriginSeq(100), AtMs(5'000), {}}); }
  std::optional<OriginSeq> Held() const { return lag.Held(kAbsent, {kOrigin, OriginSeq()}); }
  std::optional<Stamp> Oldest() const { return lag.OldestMissing(kAbsent, kOrigin, Held()); }
  void Append(std::uint64_t seq, std::uint64_t ms) {
    lag.OnAppended(kOrigin, OriginSeq(seq), std::vector{OriginEntry{AtMs(ms), {}}},
                   EraOptions().spans_between_coarsenings);
  }

  LagTracker lag;
};

TEST_F(RestartedTracker, DatesOnlyNewEntriesForAnUnknownMember) {
  EXPECT_EQ(Held(), std::nullopt);
  EXPECT_EQ(Oldest(), std::nullopt);
  Append(101, 9'000);
  EXPECT_EQ(Oldest(), AtMs(9'000));
}

TEST_F(RestartedTracker, KeepsTheBestOfThePeersReports) {
  lag.OnHave(kPeer, Holding(100, {{kAbsent, kOrigin, OriginSeq(40), AtMs(2'000)}}));
  lag.OnHave(kPeer, Holding(100, {{kAbsent, kOrigin, OriginSeq(30), AtMs(1'000)}}));
  lag.OnHave(kPeer, Holding(100, {{kAbsent, kOrigin, OriginSeq(40), AtMs(5'000)}}));
  EXPECT_EQ(Held(), OriginSeq(40));
  EXPECT_EQ(Oldest(), AtMs(2'000));
}

TEST_F(RestartedTracker, BelievesAMemberThatHoldsLessThanWasRelayed) {
  lag.OnHave(kPeer, Holding(100, {{kAbsent, kOrigin, OriginSeq(40), AtMs(2'000)}}));
  lag.OnHave(kAbsent, Holding(10));
  EXPECT_EQ(lag.Held(kAbsent, {kOrigin, OriginSeq(10)}), OriginSeq(10));
}

TEST_F(RestartedTracker, FollowsACatchUpBetweenReports) {
  lag.OnHave(kPeer, Holding(200, {{kAbsent, kOrigin, OriginSeq(100), AtMs(6'000)}}));
  Append(101, 6'000);
  Append(102, 8'000);
  EXPECT_EQ(lag.OldestMissing(kAbsent, kOrigin, OriginSeq(102)), AtMs(8'000));
  EXPECT_EQ(lag.OldestMissing(kAbsent, kOrigin, OriginSeq(200)), std::nullopt);
}

}  // namespace
}  // namespace quorate::lag_tracker_test
