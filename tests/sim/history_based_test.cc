// Strong eras that began with rows of an eventual one: nobody is told which, and each key has one at most.
#include <gtest/gtest.h>

#include "sim/history/version_check.h"
#include "sim/history/wgl.h"
#include "tests/sim/history_testing.h"

namespace quorate::sim::history_based_test {
namespace {

// Strong eras 0, 2, 4 …, and what clients see of them; each entry of the log is a revision, and stands where its version says.
class EraWithABase : public ::testing::Test {
 protected:
  static Version Eventual(std::uint64_t stamp) { return {.era = 1, .ord = stamp, .origin = 3}; }
  // A row that was written in this era, or in an earlier one.
  Version At(std::uint64_t index) const { return At(index, era_); }
  static Version At(std::uint64_t index, std::uint32_t era) {
    return {.era = era, .ord = index, .origin = 0};
  }

  // The next strong era, with whatever the eventual one between has made.
  void Begin() {
    era_ += 2;
    index_ += 10;
    eras_.push_back({.era = era_, .at = Index(index_), .revision = Revision(++revision_)});
  }
  // A command that changes the row of `key`; returns its version, unless it deletes.
  Version Do(const Command& command, std::optional<std::string> told = std::nullopt,
             const std::string& key = "k") {
    const bool erases = std::holds_alternative<Delete>(command);
    const Version version = erases ? Version{} : At(++index_);
    s.Alone(1, KeyTxnOf(command),
            Told(ReplyStatus::kOk, ++revision_, {{key, version, std::move(told)}}));
    return version;
  }
  void Refused(const Command& command, Version version, std::string value) {
    s.Alone(1, KeyTxnOf(command),
            Told(ReplyStatus::kConditionFailed, revision_, {{"k", version, std::move(value)}}));
  }
  void Saw(Version version, std::string value) {
    s.Alone(1, ReadOf("k"), Told(ReplyStatus::kOk, revision_, {{"k", version, std::move(value)}}));
  }
  void SawNone() { s.Alone(1, ReadOf("k"), SawNothing("k", revision_)); }

  History Whole() const {
    History history = s.history();
    history.based_eras[kDefaultNamespace] = eras_;
    return history;
  }
  std::string RuleBroken() const {
    const std::optional<VersionFinding> found = CheckVersions(Whole(), nullptr);
    return found ? found->rule : "none";
  }
  SearchVerdict Searched() const {
    return CheckLinearizable(ProblemsOf(Whole()), kDefaultBudget).verdict;
  }
  void ExpectLegal() const {
    EXPECT_EQ(RuleBroken(), "none");
    EXPECT_EQ(Searched(), SearchVerdict::kLinearizable);
  }
  void ExpectBroken(const std::string& rule) const {
    EXPECT_EQ(RuleBroken(), rule);
    EXPECT_EQ(Searched(), SearchVerdict::kViolation);
  }

  HandHistory s;
  std::uint64_t revision_ = 0;

 private:
  std::uint32_t era_ = 0;
  std::uint64_t index_ = 0;
  std::vector<BasedEra> eras_;
};

TEST_F(EraWithABase, WhoSeesItsRowFirstSaysWhichItWas) {
  Do(Put{"k", "old"});
  Begin();
  Saw(Eventual(77), "e");
  Saw(Eventual(77), "e");
  const Version written = Do(CasValue{"k", "e", "a"});
  Saw(written, "a");
  ExpectLegal();
}

TEST_F(EraWithABase, TheRowOfTheStrongEraBeforeMayStillBeThere) {
  const Version old = Do(Put{"k", "old"});
  Begin();
  Begin();  // nobody said anything in between
  Saw(old, "old");
  ExpectLegal();
}

TEST_F(EraWithABase, ARowMayBeGoneThoughNoStrongEraDeletedIt) {
  Do(Put{"k", "old"});
  Begin();
  SawNone();
  Do(PutIfAbsent{"k", "a"});
  ExpectLegal();
}

TEST_F(EraWithABase, WhatIsWrittenUnseenLeavesTheRowUnknown) {
  Begin();
  Do(Increment{"k", 2}, "44");
  Do(Increment{"k", 1}, "45");
  Do(Delete{"k"});
  Begin();
  Do(Delete{"k"});
  ExpectLegal();
}

TEST_F(EraWithABase, ConditionsTellWhatWasThere) {
  Begin();
  const Version written = Do(CasVersion{"k", Eventual(77), "a"});
  Begin();
  Refused(PutIfAbsent{"k", "b"}, written, "a");
  Refused(CasValue{"k", "x", "b"}, written, "a");
  ExpectLegal();
}

TEST_F(EraWithABase, AnUnknownOutcomeMayHaveWrittenWhatIsSeenFirst) {
  Begin();
  s.Info(s.Invoke(2, KeyTxnOf(Put{"k", "u"})));
  ++revision_;
  Saw(At(11), "u");
  ExpectLegal();
}

TEST_F(EraWithABase, ARowOfThisEraWasWrittenInIt) {
  Begin();
  Saw(At(11), "nobody's");
  ExpectBroken("value");
}

TEST_F(EraWithABase, ItsRowDoesNotChangeByItself) {
  Begin();
  Saw(Eventual(77), "e");
  Saw(Eventual(78), "f");
  ExpectBroken("base");
}

TEST_F(EraWithABase, ItsRowHasOneValue) {
  Begin();
  Saw(Eventual(77), "e");
  Saw(Eventual(77), "f");
  ExpectBroken("value");
}

TEST_F(EraWithABase, ItsRowDoesNotAppearLater) {
  Begin();
  SawNone();
  Saw(Eventual(77), "e");
  ExpectBroken("base");
}

TEST_F(EraWithABase, ItsRowDoesNotGoByItself) {
  Begin();
  Saw(Eventual(77), "e");
  SawNone();
  ExpectBroken("absent");
}

TEST_F(EraWithABase, ItsRowIsNotSeenBehindAWrite) {
  Begin();
  Do(Put{"k", "a"});
  Saw(Eventual(77), "e");
  ExpectBroken("version");
}

TEST_F(EraWithABase, ItsRowIsNotSeenBehindADelete) {
  Begin();
  Do(Delete{"k"});
  Saw(Eventual(77), "e");
  ExpectBroken("base");
}

TEST_F(EraWithABase, AConditionThatHeldAndAReadSpeakOfOneRow) {
  Begin();
  Do(Batch{.conditions = {{"k", std::string("e")}}, .writes = {{"j", "x"}}}, std::nullopt, "j");
  Saw(Eventual(77), "f");
  ExpectBroken("value");
}

// What holds from one era to the next, versions alone tell: each era is searched by itself.
TEST_F(EraWithABase, DoesNotBringBackWhatWasDeleted) {
  const Version old = Do(Put{"k", "old"});
  Do(Delete{"k"});
  Begin();
  Saw(old, "old");
  EXPECT_EQ(RuleBroken(), "version");
}

TEST_F(EraWithABase, DoesNotBringBackWhatWasReplaced) {
  Begin();
  Saw(Eventual(77), "e");
  Do(Put{"k", "a"});
  Begin();
  Saw(Eventual(78), "f");
  EXPECT_EQ(RuleBroken(), "version");
}

TEST_F(EraWithABase, HasOneRevisionThatNobodyMade) {
  Begin();
  ++revision_;
  SawNone();
  EXPECT_EQ(RuleBroken(), "revision");
}

}  // namespace
}  // namespace quorate::sim::history_based_test
