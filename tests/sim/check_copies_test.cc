// Whether disks still hold a namespace, and which losses of a recovery are admitted.
#include <gtest/gtest.h>

#include "sim/check/copies.h"
#include "sim/machine/log_history.h"
#include "storage/keys.h"

namespace quorate::sim::check_copies_test {
namespace {

// Three voters that have applied the committed entries 1 to 10.
class Copies : public testing::Test {
 protected:
  Copies() {
    for (const NodeId node : voters_)
      copies_.push_back({node, {}, {}, {{{}, {0, 10}}}, DiskCopy::State{Index(10)}});
  }
  DiskCopy& Copy(std::size_t node) { return copies_[node]; }
  DiskCopy::Log& Log(std::size_t node) { return copies_[node].logs.at({}); }
  DiskCopy::State& State(std::size_t node) { return copies_[node].state.value(); }
  void AddVoter() {
    Insert(voters_, NodeId(4));
    copies_.push_back(copies_.back());
    copies_.back().node = NodeId(4);
  }
  std::string Loss(const NodeSet& recovering = {}) const {
    const auto committed_term = [](Index index) {
      return index <= Index(10) ? std::optional(Term(1)) : std::nullopt;
    };
    return FindLoss(copies_, {{voters_},
                              voters_,
                              Index(10),
                              [](NodeId, Index) { return Term(1); },
                              committed_term,
                              false,
                              recovering})
        .value_or("");
  }

 private:
  NodeSet voters_ = {NodeId(1), NodeId(2), NodeId(3)};
  std::vector<DiskCopy> copies_;
};

TEST_F(Copies, ARowIsLostOnlyWithEveryStateAndEveryCompleteLog) {
  for (const std::size_t node : {0U, 1U, 2U}) State(node).bad_rows = {"a"};
  Log(0).start = Log(1).start = 5;
  EXPECT_EQ(Loss(), "");
  Log(2).start = 5;
  EXPECT_EQ(Loss(), "a row");
  State(2).bad_rows = {"b"};
  EXPECT_EQ(Loss(), "");
}

TEST_F(Copies, AnIntactStateCountsOnlyIfTheLogsContinueIt) {
  State(0).bad_rows = State(1).bad_rows = {"a"};
  State(2).applied = Index(4);
  Log(2) = {2, 4};
  Log(0).start = Log(1).start = 4;
  EXPECT_EQ(Loss(), "");
  Log(0).start = Log(1).start = 5;
  EXPECT_EQ(Loss(), "a row");
}

TEST_F(Copies, AnEntryIsLostOnlyIfNoLogAndNoStateHasIt) {
  for (const std::size_t node : {0U, 1U, 2U}) Log(node).holes = {8};
  State(0).applied = State(1).applied = Index(7);
  EXPECT_EQ(Loss(), "");
  State(2).applied = Index(7);
  EXPECT_EQ(Loss(), "entry 8");
  Log(1).holes = {9};
  EXPECT_EQ(Loss(), "");
}

TEST_F(Copies, AnEntryThatAMajorityLacksIsNotNeeded) {
  Log(0) = {0, 11, {11}};
  EXPECT_EQ(Loss(), "");
  Log(1) = Log(0);
  EXPECT_EQ(Loss(), "entry 11");
}

TEST_F(Copies, ARecoveringVoterMayHaveHeldAnEntryThatItLacks) {
  Log(0) = {0, 11, {11}};
  EXPECT_EQ(Loss({NodeId(2)}), "entry 11");
}

TEST_F(Copies, AnEntryIsUndecidedUntilAVoterHasLearnedThatItsRecoveryIsOver) {
  Log(0) = {0, 11, {11}};
  Copy(1).is_recovering = true;
  EXPECT_EQ(Loss(), "entry 11");
  Copy(1).is_recovering = false;
  EXPECT_EQ(Loss(), "");
}

TEST_F(Copies, AnEntryThatHalfOfTheVotersLackIsNotNeeded) {
  AddVoter();
  Log(0) = Log(1) = {0, 11, {11}};
  EXPECT_EQ(Loss(), "");
  Log(2) = Log(0);
  EXPECT_EQ(Loss(), "entry 11");
}

// Three synced writes of one metadata row.
class Recovery : public testing::Test {
 protected:
  Recovery() {
    EXPECT_TRUE(handle_->Create({1, 64}, true).ok());
    for (const std::size_t at : {0U, 1U, 2U}) {
      const std::string value = std::to_string(at + 1);
      EXPECT_TRUE(handle_->Write(1, at, value).ok());
      history_.OnWrite({KvPut{key_, value}}, files_.LastWrite());
      history_.OnSync();
    }
  }
  void DamageWrite(std::size_t number) { EXPECT_TRUE(handle_->Write(1, number - 1, "x").ok()); }
  void SyncMirror() { history_.OnMirrorSync(); }
  std::string Recover(const std::string& value) {
    return history_.RollBackTo({{key_, value}}, files_).value_or("");
  }

 private:
  std::string key_ = GroupKey(LogTag::kTail, kSystemGroup);
  SimFiles files_;
  std::unique_ptr<SegmentFiles> handle_ = files_.Open();
  LogHistory history_;
};

TEST_F(Recovery, MayLoseADamagedLastWrite) {
  DamageWrite(3);
  EXPECT_EQ(Recover("2"), "");
}

TEST_F(Recovery, MustKeepWhatTheMirrorCovers) {
  SyncMirror();
  DamageWrite(3);
  EXPECT_EQ(Recover("2"), "loses a write that its mirror covers");
}

TEST_F(Recovery, MustKeepWhatALaterRecordShowsAsSynced) {
  DamageWrite(2);
  EXPECT_EQ(Recover("1"), "loses a write although a later record shows that it was synced");
}

TEST_F(Recovery, MustNotInventMetadata) {
  for (const std::size_t number : {1U, 2U, 3U}) DamageWrite(number);
  EXPECT_EQ(Recover("4"), "recovers metadata that it never had");
}

}  // namespace
}  // namespace quorate::sim::check_copies_test
