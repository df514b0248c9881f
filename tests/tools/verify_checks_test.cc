// Each test changes one thing in a correct history.
#include "tools/cli/verify_checks.h"

#include <gtest/gtest.h>

#include "tools/cli/verify_fates.h"

namespace quorate::cli {
namespace {

constexpr WriteResult kApplied = WriteResult::kApplied;
constexpr WriteResult kNotApplied = WriteResult::kNotApplied;
constexpr WriteResult kUnknown = WriteResult::kUnknown;

template <typename History>
testing::AssertionResult Finds(const History& history, const std::string& text) {
  const std::string found = CheckHistoryOf(history);
  if (found.find(text) != std::string::npos) return testing::AssertionSuccess();
  return testing::AssertionFailure() << "found \"" << found << "\" in\n" << RenderHistory(history);
}

// Transfer 2 is in doubt and takes effect after transfer 3. Transfer 4 is refused.
BankHistory CorrectBank() {
  return {
      .transfers = {{1, 0, 1, 10, kApplied, {10, 20}, 1, {{0, 0}}},
                    {2, 1, 2, 5, kUnknown, {30, 40}, 0, {{10, 0}}},
                    {3, 3, 4, 7, kApplied, {50, 60}, 2, {{0, 0}}},
                    {4, 0, 4, 1, kNotApplied, {50, 60}}},
      .audits = {{{15, 45}, {-10, 10, 0, 0, 0}, {1}}, {{70, 80}, {-10, 5, 5, -7, 7}, {1, 3, 2}}}};
}

TEST(BankCheck, AcceptsATransferInDoubtThatIsAppliedLateOrNever) {
  BankHistory history = CorrectBank();
  EXPECT_EQ(CheckHistoryOf(history), "");
  history.audits[1] = {{70, 80}, {-10, 10, 0, -7, 7}, {1, 3}};
  EXPECT_EQ(CheckHistoryOf(history), "");
}

TEST(BankCheck, RejectsHalfATransfer) {
  BankHistory history = CorrectBank();
  history.audits[0].balances[1] = 0;
  EXPECT_TRUE(Finds(history, "a total of -10"));
}

TEST(BankCheck, RejectsBalancesWithTheRightTotalThatTheLogDoesNotGive) {
  BankHistory history = CorrectBank();
  history.audits[0].balances = {};
  EXPECT_TRUE(Finds(history, "but its log gives -10 10 0 0 0"));
}

TEST(BankCheck, RejectsATransferThatWatchShouldHaveAborted) {
  BankHistory history = CorrectBank();
  history.transfers[1].before = {0, 0};
  EXPECT_TRUE(Finds(history, "transfer 2 was applied to other balances"));
}

TEST(BankCheck, RejectsATransferThatWasRefusedUnsentOrRepeated) {
  BankHistory history = CorrectBank();
  history.audits[1].log.push_back(4);
  EXPECT_TRUE(Finds(history, "transfer 4 was applied, but was refused"));
  history.audits[1].log.back() = 9;
  EXPECT_TRUE(Finds(history, "transfer 9 was applied, but"));
  history.audits[1].log.back() = 2;
  EXPECT_TRUE(Finds(history, "transfer 2 was applied twice"));
}

TEST(BankCheck, RejectsALostTransfer) {
  BankHistory history = CorrectBank();
  history.audits[1] = {{70, 80}, {-10, 5, 5, 0, 0}, {1, 2}};
  EXPECT_TRUE(Finds(history, "transfer 3 was acknowledged as number 2"));
  history.audits[1] = {{70, 80}, {-10, 10, 0, 0, 0}, {1}};
  EXPECT_TRUE(Finds(history, "began after transfer 3 had finished"));
}

TEST(BankCheck, RejectsTwoOrders) {
  BankHistory history = CorrectBank();
  history.audits[0].log = {3};
  EXPECT_TRUE(Finds(history, "a different order"));
}

TEST(BankCheck, RejectsAnOrderAgainstRealTime) {
  BankHistory history = CorrectBank();
  history.transfers[1].time = {90, 95};
  EXPECT_TRUE(Finds(history, "transfer 2 began after the read sent at 70 us had finished"));
}

GroupRead ReadOf(RequestTime time, const std::optional<std::string>& value) {
  GroupRead read{.time = time};
  read.values.fill(value);
  return read;
}

GroupHistory CorrectGroup() {
  return {
      .writes = {{"a", true, kApplied, {10, 20}},
                 {"late", true, kUnknown, {21, 22}},
                 {std::nullopt, true, kApplied, {30, 40}, kGroupKeys},
                 {"b", true, kApplied, {50, 60}},
                 {"refused", true, kNotApplied, {61, 62}}},
      .reads = {ReadOf({5, 15}, std::nullopt), ReadOf({25, 35}, "a"),
                ReadOf({45, 46}, std::nullopt), ReadOf({70, 75}, "b"), ReadOf({80, 85}, "late")}};
}

TEST(GroupCheck, AcceptsConcurrentAndLateWrites) { EXPECT_EQ(CheckHistoryOf(CorrectGroup()), ""); }

TEST(GroupCheck, AcceptsThatAnEventualWriteLosesToAnEarlierOne) {
  const GroupHistory history = {
      .writes = {{"a", false, kApplied, {10, 20}}, {std::nullopt, false, kApplied, {30, 40}}},
      .reads = {ReadOf({50, 60}, "a")}};
  EXPECT_EQ(CheckHistoryOf(history), "");
}

TEST(GroupCheck, RejectsAPartialWriteOrDelete) {
  GroupHistory history = CorrectGroup();
  history.reads[1].values.back() = std::nullopt;
  EXPECT_TRUE(Finds(history, "a partial write"));
  history = CorrectGroup();
  history.writes[2].deleted = 3;
  EXPECT_TRUE(Finds(history, "found 3 of 8 keys"));
}

TEST(GroupCheck, RejectsAnOverwrittenRefusedOrFutureValue) {
  for (const GroupRead& read : {ReadOf({41, 42}, "a"), ReadOf({70, 75}, std::nullopt),
                                ReadOf({70, 75}, "refused"), ReadOf({41, 42}, "b")}) {
    GroupHistory history = CorrectGroup();
    history.reads.push_back(read);
    EXPECT_TRUE(Finds(history, "overwritten, refused or unsent"));
  }
}

// Holder 1 releases the lock, and holder 2 lets it expire.
LockHistory CorrectLock() {
  constexpr std::int64_t kExpiry = 45 + kLockGuaranteedUs;
  return {{{.id = 1, .time = {10, 20}, .fence = 1, .confirmed_us = 40, .released_us = 40},
           {.id = 2, .time = {45, 50}, .fence = 2, .confirmed_us = 60, .lost_us = kExpiry},
           {.id = 3, .time = {100, kExpiry}, .fence = 4, .confirmed_us = kExpiry + 10}}};
}

TEST(LockCheck, AcceptsReleaseExpiryAndSkippedFencingNumbers) {
  EXPECT_EQ(CheckHistoryOf(CorrectLock()), "");
}

TEST(LockCheck, AcceptsAGrantWhoseReplyArrivesAfterItsExpiry) {
  const LockHistory history = {{{.id = 1, .time = {0, kLockGuaranteedUs + 30}},
                                {.id = 2, .time = {10, kLockGuaranteedUs + 20}}}};
  EXPECT_EQ(CheckHistoryOf(history), "");
}

TEST(LockCheck, RejectsASecondHolderWithinTheTtl) {
  LockHistory history = CorrectLock();
  --history.grants[2].time.replied_us;
  EXPECT_TRUE(Finds(history, "holders 2 and 3 had the lock at once"));
}

TEST(LockCheck, RejectsASecondHolderBeforeTheRelease) {
  LockHistory history = CorrectLock();
  history.grants[0].released_us = 51;
  EXPECT_TRUE(Finds(history, "holders 1 and 2 had the lock at once"));
}

TEST(LockCheck, RejectsAnOldHolderThatStillCommits) {
  LockHistory history = CorrectLock();
  history.grants[1].lost_us.reset();
  history.grants[1].confirmed_us = 2 * kLockGuaranteedUs;
  EXPECT_TRUE(Finds(history, "holders 2 and 3 had the lock at once"));
}

TEST(LockCheck, RejectsALockThatVanishesEarly) {
  LockHistory history = CorrectLock();
  history.grants[1].lost_us = 70;
  EXPECT_TRUE(Finds(history, "holder 2 lost the lock"));
}

TEST(LockCheck, RejectsAFencingNumberThatRepeatsOrFalls) {
  LockHistory history = CorrectLock();
  history.grants[1].fence = 4;
  EXPECT_TRUE(Finds(history, "fencing number 4 was issued twice"));
  history.grants[1].fence = 5;
  EXPECT_TRUE(Finds(history, "holder 3 came after holder 2"));
}

TEST(OutageFates, EachAcknowledgedWriteIsCountedOnce) {
  FateCounts counts;
  EXPECT_EQ(JudgeFates({.local = {{"a"}, {"b"}}, .final_value = "b"}, counts), "");
  EXPECT_EQ(JudgeFates({.local = {{"a"}, {std::nullopt, OutageWrite::Reply::kUnknown}}}, counts),
            "");
  EXPECT_EQ(JudgeFates({{{"a"}}, {{"s"}}, "s", {"a"}}, counts), "");
  EXPECT_EQ(counts.visible, 2U);
  EXPECT_EQ(counts.overwritten, 2U);
  EXPECT_EQ(counts.listed, 1U);
}

TEST(OutageFates, OnlyAMissingWriteOfADiscardedDiskIsCountedAsDiscarded) {
  FateCounts counts;
  EXPECT_EQ(JudgeFates({.local = {{"a"}}, .is_discarded = true}, counts), "");
  EXPECT_EQ(JudgeFates({.local = {{"a"}}, .final_value = "a", .is_discarded = true}, counts), "");
  EXPECT_EQ(
      JudgeFates({.local = {{"a", OutageWrite::Reply::kUnknown}}, .is_discarded = true}, counts),
      "");
  EXPECT_EQ(counts.discarded, 1U);
  EXPECT_EQ(counts.visible, 1U);
  EXPECT_NE(JudgeFates({.strong = {{"s"}}, .is_discarded = true}, counts), "");
}

TEST(OutageFates, EachViolationIsFound) {
  const auto kind = [](const OutageKey& key) {
    FateCounts counts;
    const std::string why = JudgeFates(key, counts);
    return why.substr(0, why.find(':'));
  };
  const OutageWrite::Reply refused = OutageWrite::Reply::kNotApplied;
  EXPECT_EQ(kind({.local = {{"a"}}}), "LOST");
  EXPECT_EQ(kind({.local = {{"a"}, {std::nullopt, refused}}}), "LOST");
  EXPECT_EQ(kind({.local = {{"a"}, {"b"}}, .final_value = "a"}), "LOST");
  EXPECT_EQ(kind({{{"a"}}, {{"s"}}, "s"}), "LOST");
  EXPECT_EQ(kind({{{"a"}}, {{std::nullopt}}, "a"}), "LOST");
  EXPECT_EQ(kind({{{"a"}}, {}, "a", {"a"}}), "DECIDED TWICE");
  EXPECT_EQ(kind({{{"a", refused}}, {}, "a"}), "PHANTOM");
  EXPECT_EQ(kind({.listed = {"a"}}), "PHANTOM");
  EXPECT_EQ(kind({.strong = {{"one"}, {"two"}}, .final_value = "two"}), "GRANTED TWICE");
}

}  // namespace
}  // namespace quorate::cli
