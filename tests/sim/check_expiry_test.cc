// The checkers of rows that are over bite: each test tells them of a cluster that does what it may not.
#include <gtest/gtest.h>

#include "engine/eventual/collect.h"
#include "engine/kv/envelope.h"
#include "engine/kv/expire.h"
#include "engine/mode/switch.h"
#include "sim/check/dates.h"
#include "sim/check/serial_check.h"
#include "sim/history/expiring.h"
#include "sim/history/version_check.h"
#include "sim/history/wgl.h"
#include "tests/sim/history_testing.h"

namespace quorate::sim::check_expiry_test {
namespace {

constexpr GroupId kCarts{4};
constexpr EraId kEra{kCarts, 0};
constexpr std::int64_t kEpochNs =
    1'000'000'000'000;  // virtual time 0 on a wall clock that is right

Entry ExpireEntry(std::uint64_t upto_ms) {
  return {Term(1), EntryKind::kExpire, Payload(Encode(Expire{upto_ms}))};
}

class DateChecks : public ::testing::Test {
 protected:
  std::string found() const { return verdicts.found() ? verdicts.first()->id : ""; }
  // At virtual time `now_ms`, by how many milliseconds a wall clock and an agreed date are ahead.
  void Clocks(std::int64_t now_ms, std::int64_t wall_ms, std::int64_t agreed_ms) {
    const std::int64_t right = kEpochNs + Milliseconds(now_ms).ns;
    dates.OnClocks(Milliseconds(now_ms).ns, {right + Milliseconds(wall_ms).ns},
                   WallTime{right + Milliseconds(agreed_ms).ns});
  }
  static std::uint64_t At(std::uint64_t now_ms) { return kEpochNs / 1'000'000 + now_ms; }

  Verdicts verdicts;
  Dates dates{verdicts, Milliseconds(500)};
};

TEST_F(DateChecks, NoDateIsAheadOfEveryClock) {
  Clocks(100, 50, 50);
  dates.OnAppended(kCarts, ExpireEntry(At(650)));
  dates.OnRead(kEra, At(650));
  EXPECT_EQ(found(), "");
  dates.OnAppended(kCarts, ExpireEntry(At(651)));
  EXPECT_EQ(found(), "EXP-1");
}

TEST_F(DateChecks, NoKeyExpiresByAWallClockThatIsAheadOfClusterTime) {
  Clocks(100, 60'000, 0);
  dates.OnAppended(kCarts, ExpireEntry(At(600)));
  EXPECT_EQ(found(), "");
  dates.OnAppended(kCarts, ExpireEntry(At(601)));
  EXPECT_EQ(found(), "EXP-7");
}

TEST_F(DateChecks, AReadGoesByNoDateAheadOfEveryClock) {
  Clocks(100, 50, 0);
  dates.OnRead(kEra, At(651));
  EXPECT_EQ(found(), "EXP-1");
}

TEST_F(DateChecks, AnEraEndsByNoEarlierDateThanItsReads) {
  Clocks(100, 0, 0);
  dates.OnRead(kEra, At(100));
  dates.OnEnded(kEra, At(100));
  EXPECT_EQ(found(), "");
  dates.OnRead(kEra, At(101));  // by a node that has not heard of it
  EXPECT_EQ(found(), "EXP-3");
}

TEST_F(DateChecks, WhereDatesAreFurtherApartNothingIsOwed) {
  Clocks(100, 0, 0);
  Clocks(100, 600, 501);
  dates.OnRead(kEra, At(600));
  dates.OnEnded(kEra, At(100));
  EXPECT_EQ(found(), "");
}

// ---- histories -----------------------------------------------------------------------------------------------

TEST(SerialCheckOfExpiry, ARowThatTheLogHasEndedIsNotShown) {
  for (const bool shown : {false, true}) {
    Verdicts verdicts;
    SerialChecker checker({}, verdicts);
    const std::string put = EncodeCommand(Put{"k", "v", 50});
    checker.OnCommitted(
        kCarts, Index(1),
        {Term(1), EntryKind::kCommand, Payload(EncodeEnvelope(SessionId(), SessionSeq(), put))});
    checker.OnCommitted(kCarts, Index(2), ExpireEntry(50));
    Recorder recorder;
    const OpId id = recorder.Invoke(
        {.client = 1, .group = kCarts, .call = Read{.key = "k"}, .session = {}, .seq = {}});
    checker.OnInvoke(id, recorder.at(id));
    Completion completion;
    completion.outcome = OutcomeClass::kOk;
    completion.serial = Index(2);
    completion.reply = {ReplyStatus::kNotFound, Revision(2), {{"k", Version{}, std::nullopt}}, {}};
    if (shown) completion.reply = {ReplyStatus::kOk, Revision(2), {{"k", {0, 1, 0}, "v", 50}}, {}};
    recorder.Complete(id, completion);
    checker.OnComplete(id, recorder.at(id));
    EXPECT_EQ(verdicts.found() ? verdicts.first()->id : "", shown ? "EXP-2" : "");
  }
}

std::string RuleBroken(const HandHistory& script) {
  const std::optional<VersionFinding> found = CheckVersions(script.history(), nullptr);
  return found ? found->rule : "none";
}

TEST(VersionCheckOfExpiry, AKeyWithAnExpiryIsLeftOutAndItsEndMakesOneRevision) {
  HandHistory s;
  s.Alone(1, KeyTxnOf(Put{"k", "a", 50}), Wrote("k", 1, 1));
  s.Alone(1, KeyTxnOf(Put{"other", "b"}), Wrote("other", 3, 3));
  s.Alone(2, ReadOf("k"), SawNothing("k", 3));
  EXPECT_EQ(RuleBroken(s), "none");
  s.Alone(1, KeyTxnOf(Put{"other", "c"}), Wrote("other", 9, 5));
  EXPECT_EQ(RuleBroken(s), "revision");  // nobody can have made the fourth
}

TEST(VersionCheckOfExpiry, TheOtherKeysAreJudgedAsEver) {
  HandHistory s;
  s.Alone(1, KeyTxnOf(Put{"k", "a", 50}), Wrote("k", 1, 1));
  s.Alone(1, KeyTxnOf(Put{"other", "b"}), Wrote("other", 2, 2));
  s.Alone(2, ReadOf("other"), SawNothing("other", 2));
  EXPECT_EQ(RuleBroken(s), "absent");
}

TEST(SearchWithExpiry, AKeyWithAnExpiryIsLeftOutAndTheRestIsNot) {
  HandHistory s;
  s.Alone(1, KeyTxnOf(Put{"k", "a", 50}), Wrote("k", 1, 1));
  s.Alone(1, KeyTxnOf(Put{"other", "b"}), Wrote("other", 2, 2));
  s.Alone(2, ReadOf("k"), SawNothing("k", 3));
  s.Alone(2, ScanOf("", ""), Told(ReplyStatus::kOk, 3, {{"other", V(2), "b"}}));
  EXPECT_EQ(CheckLinearizable(ProblemsOf(s.history()), kDefaultBudget).verdict,
            SearchVerdict::kLinearizable);
  s.Alone(2, ReadOf("other"), SawNothing("other", 3));
  EXPECT_EQ(CheckLinearizable(ProblemsOf(s.history()), kDefaultBudget).verdict,
            SearchVerdict::kViolation);
}

}  // namespace
}  // namespace quorate::sim::check_expiry_test
