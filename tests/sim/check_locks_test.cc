#include <gtest/gtest.h>

#include "sim/check/locks.h"

namespace quorate::sim::check_locks_test {
namespace {

class LockChecks : public ::testing::Test {
 protected:
  LockChecks() {
    state_.is_configured = true;
    state_.leases = {{1, {}}, {2, {}}};
    rows_["m/2"] = {.key = "m/2", .created = 5, .lease = 2};
    rows_["m/1"] = {.key = "m/1", .created = 6, .lease = 1};
    rows_["n/1"] = {.key = "n/1", .created = 4, .lease = 1};
    check_.OnAcquired(0, {"m", "m/2", 2});
  }
  std::string Found() {
    state_.rows = std::make_shared<KeyValues>(rows_);
    check_.Verify(state_, revisions_);
    return verdicts_.first().value_or(Violation()).id;
  }

  Verdicts verdicts_;
  LockCheck check_{verdicts_};
  HistoryState state_;
  KeyValues rows_;
  std::map<std::int64_t, ModelRevision> revisions_;
};

TEST_F(LockChecks, ASecondHolderIsReported) {
  EXPECT_EQ(Found(), "");
  check_.OnAcquired(1, {"m", "m/1", 1});
  EXPECT_EQ(Found(), "LOCK-1");
}

TEST_F(LockChecks, AHolderWithoutItsKeyIsReported) {
  rows_.clear();
  EXPECT_EQ(Found(), "LOCK-1");
}

TEST_F(LockChecks, OnlyAFlushMayDeleteAHoldersKey) {
  history::Change deletion;
  deletion.is_delete = true;
  deletion.row.key = "m/2";
  revisions_[7] = {.rows = {}, .changes = {deletion}, .is_ordered = false};
  rows_.clear();
  EXPECT_EQ(Found(), "");
  revisions_[7].is_ordered = true;
  EXPECT_EQ(Found(), "LOCK-1");
}

TEST_F(LockChecks, AReleaseOrTheEndOfTheLeaseFreesTheLock) {
  rows_.erase("m/2");
  state_.leases.erase(2);
  check_.OnAcquired(1, {"m", "m/1", 1});
  EXPECT_EQ(Found(), "");
  check_.OnReleasing(1);
  rows_.erase("m/1");
  EXPECT_EQ(Found(), "");
}

}  // namespace
}  // namespace quorate::sim::check_locks_test
