// The checkers of watches and leases accept what a correct service does, and report each broken promise under its own ID.
#include <gtest/gtest.h>

#include "sim/check/leases.h"
#include "sim/check/watches.h"
#include "sim/history/connection_request.h"
#include "sim/history/reference_model.h"
#include "tests/sim/history_testing.h"

namespace quorate::sim::check_watches_test {
namespace {

using service::WatchEnd;
using service::WatchMessage;
using Kind = WatchMessage::Kind;

constexpr std::int64_t kMs = 1'000'000;

class HistoryChecks : public ::testing::Test {
 protected:
  // Revisions 2 and 3 put "a" and "b", and 4 deletes both.
  HistoryChecks() {
    Commit(history::Configure{});
    Commit(history::Write{"a", "1"});
    Commit(history::Write{"b", "2"});
    Commit(history::Erase{{"a", "c"}});
  }

  void Commit(const Entry& entry, std::int64_t now_ns) {
    index_ = Next(index_);
    serial_.OnCommitted(kDefaultNamespace, index_, entry);
    leases_.OnCommitted(kDefaultNamespace, now_ns);
  }
  void Commit(const history::Step& step, std::int64_t now_ns = 0) {
    Commit(CommandEntry(0, 0, Transactions{BatchOfOne(EncodedTxn({HistoryOpOf(step)}))}), now_ns);
  }
  const HistoryModel& model() const { return serial_.model(kDefaultNamespace)->history(); }

  void Add(service::AddWatch spec, std::int64_t acknowledged = 0) {
    spec.key = "a";
    spec.end = "z";
    watches_.OnSubmitted(spec, acknowledged);
    Take({.kind = Kind::kCreated, .watch = 0, .revision = 4});
  }
  void AddFrom(std::int64_t revision) {
    Add({.key = {}, .from_revision = revision, .with_previous = true});
  }
  void Take(const WatchMessage& message) { watches_.OnMessage({verdicts_, &model()}, message); }
  void TakeChanges(const std::vector<history::Change>& changes, Kind kind = Kind::kChanges) {
    WatchMessage message{.kind = kind, .watch = 0, .revision = 4};
    for (const history::Change& change : changes)
      message.changes.push_back(std::make_shared<const history::Change>(change));
    Take(message);
  }
  std::vector<history::Change> At(std::int64_t revision) const {
    return model().revisions().at(revision).changes;
  }
  void Drain(const WatchedState& state) { watches_.OnDrained({verdicts_, &model()}, state); }
  bool AwaitsLeader(std::int64_t now_ns) {
    return leases_.AwaitsLeader(kDefaultNamespace, now_ns, 100 * kMs);
  }
  std::string found() const { return verdicts_.first().value_or(Violation{}).id; }

  Index index_;
  Verdicts verdicts_;
  SerialChecker serial_{KvLimits{}, verdicts_};
  LeaseCheck leases_{verdicts_, serial_};
  WatchCheck watches_{10};
};

TEST_F(HistoryChecks, AWatchThatResumesAfterItsLastChangePasses) {
  AddFrom(2);
  TakeChanges(At(2));
  const std::vector<service::AddWatch> resumed = watches_.Reconnect();
  ASSERT_EQ(resumed.size(), 1U);
  EXPECT_EQ(resumed[0].from_revision, 3);
  Take({.kind = Kind::kCreated, .watch = 0, .revision = 4});
  TakeChanges(At(3));
  TakeChanges(At(4));
  Take({.kind = Kind::kProgress, .revision = 4});
  Drain({.revision = 4, .is_current = true});
  EXPECT_EQ(found(), "");
}

TEST_F(HistoryChecks, AGapIsReported) {
  AddFrom(2);
  TakeChanges(At(3));
  EXPECT_EQ(found(), "WATCH-1");
}

TEST_F(HistoryChecks, ADuplicateIsReported) {
  AddFrom(2);
  TakeChanges(At(2));
  TakeChanges(At(2));
  EXPECT_EQ(found(), "WATCH-1");
}

TEST_F(HistoryChecks, ASplitRevisionIsReported) {
  AddFrom(4);
  TakeChanges({At(4).front()});
  EXPECT_EQ(found(), "WATCH-1");
}

TEST_F(HistoryChecks, AWrongPreviousValueIsReported) {
  AddFrom(4);
  std::vector<history::Change> changes = At(4);
  changes.back().previous = changes.front().previous;
  TakeChanges(changes);
  EXPECT_EQ(found(), "WATCH-1");
}

TEST_F(HistoryChecks, RowsMustBeThoseOfTheirRevision) {
  Add({.key = {}, .resets = true, .starts_with_rows = true});
  Take({.kind = Kind::kReset, .watch = 0, .revision = 3});
  TakeChanges(At(2), Kind::kRows);
  EXPECT_EQ(found(), "");
  Take({.kind = Kind::kSynced, .watch = 0, .revision = 3});
  EXPECT_EQ(found(), "WATCH-1");
}

TEST_F(HistoryChecks, ProgressMustNotOvertakeAChange) {
  AddFrom(2);
  Take({.kind = Kind::kProgress, .revision = 2});
  EXPECT_EQ(found(), "WATCH-2");
}

TEST_F(HistoryChecks, ProgressMustNotPrecedeTheStart) {
  AddFrom(9);
  Take({.kind = Kind::kProgress, .revision = 4});
  EXPECT_EQ(found(), "WATCH-2");
}

TEST_F(HistoryChecks, ProgressMustNotCrossARestart) {
  AddFrom(5);
  Commit({Term(1), EntryKind::kRestartHistory, {}}, 0);
  EXPECT_EQ(model().now().floor, 4 + history::kRecoveryJump + 2);
  Take({.kind = Kind::kProgress, .revision = model().now().revision});
  EXPECT_EQ(found(), "WATCH-2");
}

TEST_F(HistoryChecks, AWatchAtTheFloorIsNotCompacted) {
  Commit(history::Compact{3});
  const WatchMessage ended{
      .kind = Kind::kEnded, .watch = 0, .why = WatchEnd::kCompacted, .floor = 3};
  AddFrom(2);
  Take(ended);
  EXPECT_EQ(found(), "");
  AddFrom(3);
  Take(ended);
  EXPECT_EQ(found(), "WATCH-2");
}

TEST_F(HistoryChecks, AWatchStartsAfterWhatItsNodeHasAcknowledged) {
  Add({}, 5);
  EXPECT_EQ(found(), "WATCH-2");
}

TEST_F(HistoryChecks, ADrainedWatchMustNotBeBehind) {
  AddFrom(4);
  Drain({.revision = 3});
  EXPECT_EQ(found(), "");
  Drain({.revision = 4});
  EXPECT_EQ(found(), "WATCH-3");
}

TEST_F(HistoryChecks, AProgressRequestMustBeAnswered) {
  Add({});
  watches_.OnSubmitted(service::RequestProgress{}, 0);
  Drain({.revision = 4, .is_current = true});
  EXPECT_EQ(found(), "WATCH-3");
}

TEST_F(HistoryChecks, AViewMayLackOnlyExpiredRows) {
  Add({.key = {}, .resets = true, .starts_with_rows = true});
  Take({.kind = Kind::kReset, .watch = 0});
  Take({.kind = Kind::kSynced, .watch = 0});
  const ModelRows rows{{"a", {.value = "1", .expiry_ms = 10}}};
  Drain({.rows = rows, .date_ms = 10});
  EXPECT_EQ(found(), "");
  Drain({.rows = rows, .date_ms = 9});
  EXPECT_EQ(found(), "WATCH-3");
}

TEST_F(HistoryChecks, ALeaseLastsItsTimeFromTheLastRenewalApartFromDrift) {
  leases_.OnBoot(-2'000);
  Commit(history::Grant{7, 1'000}, 0);
  Commit(history::Age{7, 1, 1'000}, 999 * kMs);
  EXPECT_EQ(found(), "");
  EXPECT_TRUE(model().now().leases.empty());
  Commit(history::Grant{7, 1'000}, 1'000 * kMs);
  Commit(history::Renew{7}, 1'010 * kMs);
  Commit(history::Age{7, 3, 1'000}, 2'000 * kMs);
  EXPECT_EQ(found(), "LEASE-1");
}

TEST_F(HistoryChecks, ALeaseMustExpireInAHealedCluster) {
  EXPECT_FALSE(AwaitsLeader(0));
  Commit(history::Grant{7, 1'000});
  EXPECT_TRUE(AwaitsLeader(0));
  EXPECT_TRUE(AwaitsLeader(1'100 * kMs));
  EXPECT_FALSE(AwaitsLeader(1'101 * kMs));
  EXPECT_EQ(found(), "LEASE-2");
}

TEST_F(HistoryChecks, ALeaseAgesFromItsLoggedAgeAfterAFault) {
  const auto look = [&](bool serves, std::int64_t now_ms) {
    leases_.OnLook(kDefaultNamespace, serves, now_ms * kMs, {1'000 * kMs, 100 * kMs});
  };
  Commit(history::Grant{7, 9'000});
  look(true, 0);
  look(true, 1'100);
  Commit(history::Age{7, 1, 1'000}, 1'100 * kMs);
  look(false, 5'000);
  look(true, 6'000);
  look(true, 7'100);
  EXPECT_EQ(found(), "");
  look(true, 7'101);
  EXPECT_EQ(found(), "LEASE-3");
}

TEST_F(HistoryChecks, TimeWithoutALeaderMustNotAgeALease) {
  Commit(history::Grant{7, 9'000});
  leases_.OnLeaderSeen(kDefaultNamespace, false, 1'000 * kMs, 500 * kMs);
  leases_.OnLeaderSeen(kDefaultNamespace, false, 6'000 * kMs, 500 * kMs);
  Commit(history::Age{7, 1, 2'500}, 7'000 * kMs);
  EXPECT_EQ(found(), "");
  Commit(history::Age{7, 1, 4'000}, 8'000 * kMs);
  EXPECT_EQ(found(), "LEASE-4");
}

TEST_F(HistoryChecks, AStreamMustNotOutlastItsLeader) {
  const Options options;
  const Duration bound = options.election_timeout_max * 2 + options.election_timeout_min;
  WatchCheck::OnDrainedWithoutLeader({verdicts_}, bound, options);
  EXPECT_EQ(found(), "");
  WatchCheck::OnDrainedWithoutLeader({verdicts_}, bound + Milliseconds(1), options);
  EXPECT_EQ(found(), "WATCH-4");
}

TEST_F(HistoryChecks, TrimmingMustMakeProgressUntilTheRetentionIsMet) {
  Commit(history::Configure{.max_revisions = 1});
  EXPECT_TRUE(AwaitsLeader(0));
  Commit(history::Trim{1});
  EXPECT_TRUE(AwaitsLeader(150 * kMs));
  EXPECT_FALSE(AwaitsLeader(251 * kMs));
  EXPECT_EQ(found(), "HIST-1");
}

}  // namespace
}  // namespace quorate::sim::check_watches_test
