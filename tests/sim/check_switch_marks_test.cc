// What comes between the steps of a switch is marked, and what only looks like it is not.
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "engine/base/check.h"
#include "engine/eventual/entry.h"
#include "engine/kv/envelope.h"
#include "engine/mode/switch.h"
#include "sim/check/switch_marks.h"
#include "tests/engine/txn_testing.h"

namespace quorate::sim::check_switch_marks_test {
namespace {

constexpr GroupId kCarts{2};
constexpr NodeId kA{1}, kB{2}, kC{3};
constexpr Index kAsked{7};
constexpr std::int64_t kSecond = 1'000'000'000;

std::vector<std::string>& Reached() {
  static std::vector<std::string> marks;
  return marks;
}

class SwitchMarksOf : public ::testing::Test {
 protected:
  SwitchMarksOf()
      : before_(SetMarkHandler([](const char* name) { Reached().emplace_back(name); })) {
    Reached().clear();
    for (const NodeId node : {kA, kB, kC}) {
      marks.OnBoot(node);
      marks.OnMode(node, kCarts, {.mode = Mode::kEventual});
    }
  }
  ~SwitchMarksOf() override { SetMarkHandler(before_); }

  static ModeState Under(Phase phase, std::uint32_t epoch) {
    return {.mode = Mode::kEventual, .epoch = epoch, .phase = phase, .change = kAsked};
  }
  static ModeState GivenUpIn(std::uint32_t epoch) {
    return {.mode = Mode::kEventual, .epoch = epoch, .given_up = GivenUp::kMemberAway};
  }
  static AppendOrigin Entry(std::uint64_t seq, const char* key = "k") {
    const EventualWrite write{.key = key, .value = "v", .replaced = {}};
    const Payload writes(EncodeWrites({&write, 1}));
    return {kCarts, 0, OriginId(3), OriginSeq(seq), {{Stamp(seq), writes}}};
  }
  static EraGossip Sent(const AppendOrigin& append) {
    return {append.era, EraEntries{append.origin, {}, append.entries}};
  }
  static quorate::Entry Asks(Mode to, std::uint32_t epoch) {
    return {Term(1), EntryKind::kSwitchMode, Payload(Encode(SwitchMode{to, epoch}))};
  }
  static std::ptrdiff_t Times(const char* mark) {
    return std::count(Reached().begin(), Reached().end(), mark);
  }

  SwitchMarks marks{Options()};

 private:
  MarkHandler before_;
};

TEST_F(SwitchMarksOf, WritesOfWhoWasCutOffWhileASwitchWasGivenUp) {
  marks.OnTime(kSecond);
  marks.OnWrite(kC, Entry(1));
  marks.OnMode(kA, kCarts, Under(Phase::kPredrain, 1));
  marks.OnMode(kA, kCarts, GivenUpIn(2));
  marks.OnWrite(kA, Entry(1));  // it was there all the time
  EXPECT_EQ(Times("mode.writes_of_who_was_cut_off"), 0);
  marks.OnWrite(kC, Entry(2));
  marks.OnTime(5 * kSecond);
  marks.OnHeard(kC);
  marks.OnWrite(kA, Entry(2));
  EXPECT_EQ(Times("mode.writes_of_who_was_cut_off"), 1);
  marks.OnWrite(kB, Entry(2));  // it has spread before
  EXPECT_EQ(Times("mode.writes_of_who_was_cut_off"), 1);
}

TEST_F(SwitchMarksOf, WhoIsFencedAndHearsNobodyWhileTheOthersGiveUp) {
  for (const NodeId node : {kA, kC}) marks.OnMode(node, kCarts, Under(Phase::kFenced, 2));
  EXPECT_EQ(Times("mode.fenced"), 2);
  marks.OnTime(kSecond);
  marks.OnMode(kA, kCarts, GivenUpIn(3));
  marks.OnHeard(kA);  // it has given up itself
  EXPECT_EQ(Times("mode.cut_off_behind_the_fence"), 0);
  marks.OnTime(2 * kSecond);
  marks.OnHeard(kC);
  EXPECT_EQ(Times("mode.cut_off_behind_the_fence"), 1);
  marks.OnHeard(kC);
  EXPECT_EQ(Times("mode.cut_off_behind_the_fence"), 1);
}

TEST_F(SwitchMarksOf, TheLastHolderOfWhatIsFetched) {
  ModeState drains = Under(Phase::kDraining, 2);
  drains.cut.Raise(OriginId(3), OriginSeq(2));
  marks.OnWrite(kC, Entry(1));
  marks.OnWrite(kC, Entry(2));
  marks.OnWrite(kA, Entry(1));
  marks.OnCrash(kC, kCarts, false);  // nobody fetches anything yet
  EXPECT_EQ(Times("mode.last_holder_lost"), 0);
  marks.OnMode(kA, kCarts, drains);
  marks.OnCrash(kB, kCarts, false);  // it holds nothing
  EXPECT_EQ(Times("mode.last_holder_lost"), 0);
  marks.OnCrash(kC, kCarts, false);
  EXPECT_EQ(Times("mode.last_holder_lost"), 1);
  marks.OnWrite(kA, Entry(2));
  marks.OnCrash(kC, kCarts, false);
  EXPECT_EQ(Times("mode.last_holder_lost"), 1);
}

TEST_F(SwitchMarksOf, TheEndOfAStrongEraThatOnlyItsLeaderKnew) {
  for (const NodeId node : {kA, kB, kC})
    marks.OnMode(node, kCarts, {.mode = Mode::kStrong, .era = 1, .epoch = 3});
  marks.OnApply(kA, kCarts, Index(9), Asks(Mode::kEventual, 3));
  marks.OnMode(kA, kCarts, {.mode = Mode::kEventual, .era = 2, .epoch = 4});
  EXPECT_EQ(Times("mode.became_eventual"), 1);
  marks.OnApply(kA, kCarts, Index(10), Asks(Mode::kEventual, 3));
  marks.OnCrash(kA, kCarts, true);
  marks.OnApply(kB, kCarts, Index(9), Asks(Mode::kEventual, 3));   // the first time
  marks.OnApply(kB, kCarts, Index(11), Asks(Mode::kEventual, 4));  // another switch
  EXPECT_EQ(Times("mode.asked_again_behind_a_lost_leader"), 0);
  marks.OnApply(kB, kCarts, Index(12), Asks(Mode::kEventual, 3));
  EXPECT_EQ(Times("mode.asked_again_behind_a_lost_leader"), 1);
}

TEST_F(SwitchMarksOf, AnOldPutOfAKeyThatIsDeleted) {
  marks.OnMode(kA, kCarts, {.mode = Mode::kStrong, .era = 1, .epoch = 3});
  const auto command = [](const std::string& what) {
    return quorate::Entry{Term(1), EntryKind::kCommand,
                          Payload(EncodeEnvelope(SessionId(), SessionSeq(), what))};
  };
  marks.OnApply(kA, kCarts, Index(9), command(DeleteTxn("k")));
  marks.OnGossip(kA, kCarts, Sent(Entry(1, "other")));
  EXPECT_EQ(Times("mode.put_of_a_key_deleted_since"), 0);
  marks.OnGossip(kA, kCarts, Sent(Entry(2)));
  EXPECT_EQ(Times("mode.put_of_a_key_deleted_since"), 1);
  marks.OnApply(kA, kCarts, Index(10), command(PutTxn("k", "v")));
  marks.OnGossip(kA, kCarts, Sent(Entry(2)));
  EXPECT_EQ(Times("mode.put_of_a_key_deleted_since"), 1);
}

TEST_F(SwitchMarksOf, WhatIsLeftOfANamespaceThatWasMadeAgain) {
  Catalogue catalogue = Catalogue::Bootstrap(ConfigurationOf({kA, kB, kC}));
  const auto apply = [&](std::uint64_t index, const CatalogueCommand& command) {
    const CatalogueReply reply = catalogue.Apply(Index(index), EncodeCatalogueCommand(command),
                                                 ConfigurationOf({kA, kB, kC}));
    marks.OnNames(kA, catalogue);
    return reply.number;
  };
  const GroupId first = apply(1, CreateNamespace{"carts", Mode::kEventual});
  apply(2, DropNamespace{first});
  marks.OnGossip(kA, first, Sent(Entry(1)));
  EXPECT_EQ(Times("mode.entry_of_a_dropped_namespace"), 0);
  const GroupId second = apply(3, CreateNamespace{"carts", Mode::kEventual});
  marks.OnGossip(kA, second, Sent(Entry(1)));
  EXPECT_EQ(Times("mode.entry_of_a_dropped_namespace"), 0);
  marks.OnGossip(kA, first, Sent(Entry(1)));
  EXPECT_EQ(Times("mode.entry_of_a_dropped_namespace"), 1);
}

}  // namespace
}  // namespace quorate::sim::check_switch_marks_test
