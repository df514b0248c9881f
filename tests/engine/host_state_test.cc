// The life cycle of a namespace's states.
#include <gtest/gtest.h>

#include "engine/host/state_table.h"
#include "tests/engine/fake_map.h"

namespace quorate::host::host_state_test {
namespace {

using Stage = State::Stage;
using Condition = State::Condition;
using Spaces = std::vector<MapSpace>;

constexpr GroupId kGroup{1};
constexpr MapSpace kFirst{kGroup, Generation(1)};
constexpr MapSpace kSecond{kGroup, Generation(2)};
constexpr MapSpace kThird{kGroup, Generation(3)};

struct HostState : testing::Test {
  HostState() { Open(first); }

  void Open(State& state) {
    for (const MapSpace& former : states.Predecessors(state.space())) states.Erase(former);
    state.Open(*StateMachine::Open(map, state.space(), {}, {.mode = Mode::kEventual}));
  }
  void MergeOneEntry() {
    const std::vector<OriginEntry> entries{{Stamp(1), {}}};
    ASSERT_TRUE(states.UsableMachine(kGroup)->Merge(0, OriginId(1), OriginSeq(1), entries).ok());
  }

  FakeMap map;
  StateTable states;
  State& first = states.AddLive(kFirst);
  MonoTime now = MonoTime() + Milliseconds(5);
};

TEST_F(HostState, AStateThatIsBeingReplacedWorksUntilItsSuccessorIsOpen) {
  State& second = states.AddOpening(kSecond);
  EXPECT_EQ(first.stage(), Stage::kBeingReplaced);
  EXPECT_EQ(states.Opening(kGroup), &second);
  EXPECT_EQ(states.UsableMachine(kGroup)->space(), kFirst);
  EXPECT_EQ(states.SpacesInUse(), (Spaces{kFirst, kSecond}));
  EXPECT_FALSE(second.TryToGoLive());
  Open(second);
  EXPECT_TRUE(second.TryToGoLive());
  EXPECT_EQ(second.stage(), Stage::kLive);
  EXPECT_EQ(states.Opening(kGroup), nullptr);
  EXPECT_EQ(states.UsableMachine(kGroup)->space(), kSecond);
}

TEST_F(HostState, ItGoesLiveOnceItHasMergedWhatAnyPredecessorHasShown) {
  MergeOneEntry();
  State& second = states.AddOpening(kSecond);
  second.InheritFrom(*states.Machine(kGroup), 0);
  Open(second);
  EXPECT_FALSE(second.TryToGoLive());
  State& third = states.AddOpening(kThird);
  third.InheritFrom(*states.Machine(kGroup), 0);
  Open(third);
  EXPECT_FALSE(third.TryToGoLive());
  MergeOneEntry();
  EXPECT_TRUE(third.TryToGoLive());
}

TEST_F(HostState, AStateOfALaterEraHasNothingToMerge) {
  MergeOneEntry();
  State& second = states.AddOpening(kSecond);
  second.InheritFrom(*states.Machine(kGroup), 1);
  EXPECT_TRUE(second.must_merge().empty());
}

TEST_F(HostState, AStateThatIsReplacedOrDroppedBeforeItOpensIsNotInUse) {
  states.AddOpening(kThird);
  states.AddOpening(kSecond);  // a rebuild chooses its generation long before it ends
  EXPECT_EQ(states.SpacesInUse(), (Spaces{kFirst, kSecond}));
  EXPECT_EQ(states.Predecessors(kSecond), (Spaces{kFirst, kThird}));
  EXPECT_TRUE(states.Retire(kSecond));
  EXPECT_EQ(states.Opening(kGroup), nullptr);
  EXPECT_EQ(states.SpacesInUse(), Spaces{kFirst});
}

TEST_F(HostState, ADiscardTakesBothStatesOfASwitchButNotTheNextOne) {
  states.MarkUnreadable(states.AddOpening(kSecond), now);
  states.Discard(kGroup);
  EXPECT_TRUE(states.SpacesInUse().empty());
  EXPECT_TRUE(states.with_read_fault().empty());
  EXPECT_TRUE(states.UsableMachines().empty());
  EXPECT_EQ(states.UsableMachine(kGroup), nullptr);
  EXPECT_NE(states.Machine(kGroup), nullptr);  // a rebuild needs its meta row
  Open(states.AddOpening(kThird));
  EXPECT_EQ(states.UsableMachine(kGroup)->space(), kThird);
}

TEST_F(HostState, AReadFaultKeepsItsAgeUntilItIsForgotten) {
  const MonoTime later = now + Milliseconds(1);
  states.MarkUnreadable(first, now);
  first.MarkReadable();
  EXPECT_EQ(states.MarkUnreadable(first, later).since, now);
  EXPECT_EQ(first.condition(), Condition::kUnreadable);
  states.ForgetReadFault(first);
  EXPECT_EQ(first.condition(), Condition::kReadable);
  EXPECT_EQ(states.MarkUnreadable(first, later).since, later);
}

TEST_F(HostState, AStateThatWasGivenUpKeepsItsReadFaultUntilItIsErased) {
  states.MarkUnreadable(first, now).is_given_up = true;
  states.Discard(kGroup);
  states.MarkUnreadable(first, now);
  EXPECT_EQ(first.condition(), Condition::kDiscarded);
  EXPECT_TRUE(states.with_read_fault().contains(kFirst));
  states.Erase(kFirst);
  EXPECT_TRUE(states.with_read_fault().empty());
  EXPECT_EQ(states.Machine(kGroup), nullptr);
}

}  // namespace
}  // namespace quorate::host::host_state_test
