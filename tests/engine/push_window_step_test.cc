// The window of one peer: a state and one input give the next state, and how much may be sent.
#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <string>

#include "engine/eventual/push_window.h"

namespace quorate::push_window_test {
namespace {

class PushWindowStep : public testing::Test {
 protected:
  PushWindowStep() {
    options_.max_in_flight = 4;
    window_.OnLinkUp(options_, held_);
  }

  void Append(int count, std::size_t bytes = 1) {
    for (int i = 0; i < count; ++i) {
      const OriginEntry entry{Next(log_.last().stamp), Payload(std::string(bytes, 'x'))};
      log_.Append({&entry, 1}, PersistSeq(1));
    }
  }
  void SendUpTo(std::uint64_t last) { window_.OnSent(now_, OriginSeq(last)); }
  void Acknowledge(std::uint64_t held) { Report({held_, OriginSeq(held), false}); }
  void ReportGap(std::uint64_t held) { Report({held_, OriginSeq(held), true}); }
  void Report(const PushWindow::Report& report) {
    held_ = report.held;
    window_.OnReport(options_, now_, report);
  }
  void Pass(Duration span) {
    now_ = now_ + span;
    window_.CheckTimeout(options_, now_, log_, held_);
  }
  bool Pull(std::uint64_t after) { return window_.OnPull(OriginSeq(after), held_); }
  std::size_t Capacity() const { return window_.Capacity(options_, log_, held_); }
  // The log has ten entries, of which the peer has acknowledged the first.
  void StartReplicating() {
    Append(10);
    SendUpTo(1);
    Acknowledge(1);
  }

  EraOptions options_;
  OriginLog log_;
  PushWindow window_;
  OriginSeq held_;
  MonoTime now_{};
};

TEST_F(PushWindowStep, ANewLinkIsProbedWithOneMessage) {
  EXPECT_EQ(Capacity(), 0U) << "the log is empty";
  Append(10);
  EXPECT_EQ(Capacity(), 4U);
  SendUpTo(1);
  EXPECT_EQ(window_.Render(), "probing sent=1");
  EXPECT_EQ(Capacity(), 0U);
}

TEST_F(PushWindowStep, OnlyAnAcknowledgementOfNewEntriesEndsProbing) {
  Append(10);
  SendUpTo(2);
  Acknowledge(0);
  EXPECT_EQ(window_.Render(), "probing sent=2");
  Acknowledge(1);
  EXPECT_EQ(window_.Render(), "replicating sent=2");
  EXPECT_EQ(Capacity(), 3U);
}

TEST_F(PushWindowStep, TheWindowIsLimitedInEntriesAndInBytes) {
  StartReplicating();
  SendUpTo(5);
  EXPECT_EQ(Capacity(), 0U);
  Acknowledge(2);
  EXPECT_EQ(Capacity(), 1U);
  options_.max_in_flight_bytes = 3 * (LogSizes::kOverhead + 1);
  EXPECT_EQ(Capacity(), 0U);
  Acknowledge(3);
  EXPECT_EQ(Capacity(), 2U);
}

TEST_F(PushWindowStep, TheTimerRunsFromTheFirstSendOrTheLastProgress) {
  StartReplicating();
  EXPECT_EQ(window_.resend_at(), kNever);
  SendUpTo(2);
  const MonoTime first = now_ + options_.resend;
  Pass(Milliseconds(50));
  SendUpTo(3);
  EXPECT_EQ(window_.resend_at(), first);
  Acknowledge(2);
  EXPECT_EQ(window_.resend_at(), now_ + options_.resend);
  Acknowledge(3);
  EXPECT_EQ(window_.resend_at(), kNever);
}

TEST_F(PushWindowStep, ATimeoutGoesBackAndDoublesUpToTheLimit) {
  StartReplicating();
  for (const std::int64_t timeout_ms : {200, 400, 800, 800}) {
    SendUpTo(3);
    Pass(Milliseconds(timeout_ms - 1));
    EXPECT_EQ(window_.sent(), OriginSeq(3));
    Pass(Milliseconds(1));
    EXPECT_EQ(window_.Render(), "probing sent=1");
  }
  SendUpTo(3);
  Acknowledge(2);
  EXPECT_EQ(window_.resend_at(), now_ + Milliseconds(200));
}

TEST_F(PushWindowStep, LargeEntriesExtendTheTimeoutOnce) {
  Append(1, std::size_t{512} << 10);
  SendUpTo(1);
  Pass(options_.resend);
  EXPECT_EQ(window_.sent(), OriginSeq(1));
  EXPECT_EQ(window_.resend_at(), now_ + options_.resend * 2);
  Pass(options_.resend * 2);
  EXPECT_EQ(window_.sent(), OriginSeq());
}

TEST_F(PushWindowStep, AGapGoesBackOnlyOnce) {
  StartReplicating();
  SendUpTo(5);
  ReportGap(1);
  EXPECT_EQ(window_.Render(), "probing sent=1");
  SendUpTo(3);
  ReportGap(1);
  EXPECT_EQ(window_.Render(), "probing sent=3") << "it may answer a message before the probe";
}

TEST_F(PushWindowStep, EntriesThatThePeerGotElsewhereAreNotSent) {
  StartReplicating();
  Acknowledge(7);
  EXPECT_EQ(window_.Render(), "replicating sent=7");
}

TEST_F(PushWindowStep, APullIsLeftToPushesThatWork) {
  StartReplicating();
  SendUpTo(4);
  EXPECT_FALSE(Pull(2));
  ReportGap(1);
  SendUpTo(4);
  EXPECT_FALSE(Pull(1)) << "the probe brings what it asks for";
  EXPECT_EQ(window_.sent(), OriginSeq(4));
}

TEST_F(PushWindowStep, AProbedPeerMayPullFromAnotherPlaceButNotBeforeWhatItHolds) {
  StartReplicating();
  SendUpTo(4);
  ReportGap(1);
  SendUpTo(4);
  EXPECT_TRUE(Pull(2));
  EXPECT_EQ(window_.sent(), OriginSeq(2));
  EXPECT_TRUE(Pull(0));
  EXPECT_EQ(window_.sent(), OriginSeq(1));
}

TEST_F(PushWindowStep, AProbedPeerThatReportsProgressAndAGapStaysSilent) {
  Append(10);
  SendUpTo(3);
  ReportGap(1);
  EXPECT_EQ(window_.Render(), "probing sent=1");
  EXPECT_TRUE(Pull(1));
  Acknowledge(1);
  EXPECT_FALSE(Pull(1));
}

TEST_F(PushWindowStep, NothingIsPushedToAPeerThatLacksCompactedEntries) {
  StartReplicating();
  log_.OnPersisted(PersistSeq(1));
  log_.OnMerged(OriginSeq(3));
  log_.DropTo(log_.KnownPlaceUpTo(OriginSeq(3)));
  EXPECT_EQ(Capacity(), 0U);
  Acknowledge(3);
  EXPECT_EQ(Capacity(), 4U);
}

TEST_F(PushWindowStep, APeerThatHoldsLessIsProbedFromTheStart) {
  StartReplicating();
  window_.OnPeerHoldsLess();
  EXPECT_EQ(window_.Render(), "probing sent=0");
}

TEST_F(PushWindowStep, ANewLogStopsTheTimer) {
  StartReplicating();
  SendUpTo(4);
  window_.OnNewLog(OriginSeq());
  EXPECT_EQ(window_.Render(), "replicating sent=0");
  EXPECT_EQ(window_.resend_at(), kNever);
}

}  // namespace
}  // namespace quorate::push_window_test
