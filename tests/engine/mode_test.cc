// The mode of a namespace as a function of its log: every state against every entry.
#include <cstdlib>
#include <fstream>
#include <iterator>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "engine/mode/switch.h"

namespace quorate::mode_test {
namespace {

constexpr Index kAsked{20};
constexpr Index kNow{33};

ModeState StateOf(Mode mode, Phase phase) {
  ModeState state{.mode = mode, .era = 4, .epoch = 9};
  state.phase = phase;
  if (phase != Phase::kSteady) state.change = kAsked;
  if (phase == Phase::kFenced || phase == Phase::kDraining) state.fence = Index(25);
  return state;
}

std::vector<ModeState> AllStates() {
  std::vector<ModeState> states{StateOf(Mode::kStrong, Phase::kSteady)};
  for (const Phase phase : {Phase::kSteady, Phase::kPredrain, Phase::kFenced, Phase::kDraining})
    states.push_back(StateOf(Mode::kEventual, phase));
  return states;
}

ModeState Take(const ModeState& state, ModeEvent event) {
  const auto step = [&](StepKind kind) {
    return Follow({.kind = kind, .change = kAsked, .upto = {}}, kNow, state);
  };
  switch (event) {
    case ModeEvent::kAskEventual:
      return Decide({Mode::kEventual, state.epoch}, kNow, state).now;
    case ModeEvent::kAskStrong:
      return Decide({Mode::kStrong, state.epoch}, kNow, state).now;
    case ModeEvent::kFence:
      return step(StepKind::kFence);
    case ModeEvent::kCut:
      return step(StepKind::kCut);
    case ModeEvent::kComplete:
      return step(StepKind::kComplete);
    case ModeEvent::kAbort:
      return step(StepKind::kAbort);
    case ModeEvent::kOtherAbsentees:
      return Decide({Mode::kStrong, state.epoch, {NodeId(3)}}, kNow, state).now;
  }
  return state;
}

constexpr ModeEvent kEvents[] = {ModeEvent::kAskEventual, ModeEvent::kAskStrong, ModeEvent::kFence,
                                 ModeEvent::kCut,         ModeEvent::kComplete,  ModeEvent::kAbort};

// Stated again, explicitly: what leads where. Anything else changes nothing.
struct Way {
  Phase from;
  ModeEvent on;
  Mode mode;
  Phase to;
};
constexpr Way kWaysOfEventual[] = {
    {Phase::kSteady, ModeEvent::kAskStrong, Mode::kEventual, Phase::kPredrain},
    {Phase::kPredrain, ModeEvent::kFence, Mode::kEventual, Phase::kFenced},
    {Phase::kPredrain, ModeEvent::kAbort, Mode::kEventual, Phase::kSteady},
    {Phase::kPredrain, ModeEvent::kAskEventual, Mode::kEventual, Phase::kSteady},
    {Phase::kFenced, ModeEvent::kCut, Mode::kEventual, Phase::kDraining},
    {Phase::kFenced, ModeEvent::kComplete, Mode::kStrong, Phase::kSteady},
    {Phase::kFenced, ModeEvent::kAbort, Mode::kEventual, Phase::kSteady},
    {Phase::kFenced, ModeEvent::kAskEventual, Mode::kEventual, Phase::kSteady},
    {Phase::kDraining, ModeEvent::kComplete, Mode::kStrong, Phase::kSteady},
    {Phase::kDraining, ModeEvent::kAbort, Mode::kEventual, Phase::kSteady},
    {Phase::kDraining, ModeEvent::kAskEventual, Mode::kEventual, Phase::kSteady},
};

TEST(Mode, EveryStateAgainstEveryEntry) {
  for (const ModeState& state : AllStates()) {
    for (const ModeEvent event : kEvents) {
      SCOPED_TRACE(std::string(NameOf(state.mode)) + ", " + NameOf(state.phase) + ": " +
                   NameOf(event));
      Mode mode = state.mode;
      Phase phase = state.phase;
      if (state.mode == Mode::kStrong) {
        if (event == ModeEvent::kAskEventual) mode = Mode::kEventual;
      } else {
        for (const Way& way : kWaysOfEventual) {
          if (way.from != state.phase || way.on != event) continue;
          mode = way.mode;
          phase = way.to;
        }
      }
      const ModeState next = Take(state, event);
      EXPECT_EQ(next.mode, mode);
      EXPECT_EQ(next.phase, phase);
      const bool changed = mode != state.mode || phase != state.phase;
      if (!changed) {
        EXPECT_EQ(next, state);
      }
      EXPECT_EQ(next.era, state.era + (mode != state.mode ? 1 : 0));
      const bool ends_epoch = changed && phase != Phase::kDraining;
      EXPECT_EQ(next.epoch, state.epoch + (ends_epoch ? 1 : 0));
    }
  }
}

TEST(Mode, OtherAbsenteesRestartASwitchOnce) {
  for (const ModeState& state : AllStates()) {
    if (state.mode == Mode::kStrong) continue;
    const SwitchMode request{Mode::kStrong, state.epoch, {NodeId(3)}};
    const ModeState next = Decide(request, kNow, state).now;
    EXPECT_EQ(next, (ModeState{.mode = Mode::kEventual,
                               .era = 4,
                               .epoch = 10,
                               .phase = Phase::kPredrain,
                               .change = kNow,
                               .absent = request.absent}));
    EXPECT_EQ(Take(next, ModeEvent::kFence), next);  // a step of the former switch
    EXPECT_EQ(Take(next, ModeEvent::kAskStrong), next);
    EXPECT_EQ(Take(next, ModeEvent::kOtherAbsentees), next);
    EXPECT_EQ(Decide(request, Next(kNow), next), (SwitchReply{SwitchStatus::kUnderWay, next}));
    EXPECT_EQ(Decide({Mode::kStrong, state.epoch, {NodeId(2)}}, kNow, next),
              (SwitchReply{SwitchStatus::kOtherEpoch, next}));
    EXPECT_TRUE(Take(next, ModeEvent::kAskEventual).absent.empty());
  }
}

TEST(Mode, GuardsRefuseOnlyWhatTheyEndanger) {
  using enum SwitchStatus;
  const auto status = [](const SwitchMode& request, const SwitchGuards& guards) {
    const ModeState state =
        StateOf(request.to == Mode::kStrong ? Mode::kEventual : Mode::kStrong, Phase::kSteady);
    const SwitchReply reply = Decide(request, kNow, state, guards);
    EXPECT_EQ(reply.now == state, IsRefusal(reply.status));
    return reply.status;
  };
  const SwitchMode without{Mode::kStrong, 9, {NodeId(3)}};
  const SwitchMode forced{Mode::kEventual, 9, {}, true};
  EXPECT_EQ(status(without, {.has_history = true}), kHasHistory);
  EXPECT_EQ(status(without, {.is_late_list_full = true}), kLateListFull);
  EXPECT_EQ(status(without, {.awaits_late_writes = true}), kUnderWay);
  EXPECT_EQ(status({Mode::kStrong, 9}, {true, true, true}), kUnderWay);
  EXPECT_EQ(status({Mode::kEventual, 9}, {.awaits_late_writes = true}), kAwaitsLateWrites);
  EXPECT_EQ(status(forced, {true, true, true}), kSwitched);
  EXPECT_EQ(status(forced, {.allows_fallback = true}), kAwaitsLateWrites);
  const ModeState fenced = StateOf(Mode::kEventual, Phase::kFenced);
  EXPECT_EQ(Decide({Mode::kEventual, 9}, kNow, fenced, {true}).now.given_up, GivenUp::kByOrder);
}

TEST(Mode, AbsenteesAreEncodedOnlyIfThereAreAny) {
  EXPECT_EQ(Encode(SwitchMode{Mode::kStrong, 9}).size(), 5u);
  const SwitchMode request{Mode::kStrong, 9, {NodeId(2), NodeId(5)}, true};
  EXPECT_EQ(DecodeSwitchMode(Encode(request)), request);
  for (const NodeId second : {NodeId(), NodeId(1), NodeId(2)})
    EXPECT_FALSE(DecodeSwitchMode(Encode(SwitchMode{Mode::kStrong, 9, {NodeId(2), second}})));
  const SwitchReply reply = Decide(request, kNow, StateOf(Mode::kEventual, Phase::kSteady));
  EXPECT_EQ(DecodeSwitchReply(Encode(reply)), reply);
  SwitchStep step{StepKind::kComplete, kAsked, {}};
  step.upto.Raise(OriginId(2), OriginSeq(300));
  step.ends = {{OriginId(2), {OriginSeq(300), Stamp(7), Digest{8}}}};
  EXPECT_EQ(DecodeSwitchStep(Encode(step)), step);
  EXPECT_FALSE(DecodeSwitchStep(Encode(step) + "x"));
}

TEST(Mode, AStepOfAnotherSwitchDoesNothing) {
  for (const ModeState& state : AllStates()) {
    for (const StepKind kind :
         {StepKind::kFence, StepKind::kCut, StepKind::kComplete, StepKind::kAbort})
      EXPECT_EQ(Follow({.kind = kind, .change = Index(7), .upto = {}}, kNow, state), state);
  }
}

// However late a copy of a request comes, and whatever has happened since, it does nothing.
void ExpectNoEffect(const SwitchMode& copy, const ModeState& state, int more) {
  ASSERT_EQ(Decide(copy, kNow, state).now, state);
  if (more == 0) return;
  for (const ModeEvent event : kEvents) {
    ModeState next = Take(state, event);
    if (next.change != Index()) next.change = kAsked;  // as `Take` names it
    ExpectNoEffect(copy, next, more - 1);
  }
}

TEST(Mode, ARequestTakesEffectOnce) {
  for (const ModeState& start : AllStates()) {
    for (const Mode to : {Mode::kStrong, Mode::kEventual}) {
      const SwitchMode request{to, start.epoch};
      ModeState state = Decide(request, kAsked, start).now;
      ExpectNoEffect(request, state, 5);
    }
  }
}

TEST(Mode, WhoAsksAgainIsToldHowFarItHasCome) {
  const ModeState eventual = StateOf(Mode::kEventual, Phase::kSteady);
  const SwitchMode request{Mode::kStrong, eventual.epoch};
  const SwitchReply first = Decide(request, kAsked, eventual);
  EXPECT_EQ(first.status, SwitchStatus::kUnderWay);
  const ModeState fenced = Follow({StepKind::kFence, kAsked, {}}, Index(21), first.now);
  EXPECT_EQ(Decide(request, kNow, fenced).status, SwitchStatus::kUnderWay);
  const ModeState done = Follow({StepKind::kComplete, kAsked, {}}, Index(22), fenced);
  EXPECT_EQ(Decide(request, kNow, done).status, SwitchStatus::kSwitched);
  const SwitchStep abort{StepKind::kAbort, kAsked, {}, GivenUp::kMemberAway, NodeId(3)};
  const ModeState given_up = Follow(abort, Index(22), fenced);
  const SwitchReply told = Decide(request, kNow, given_up);
  EXPECT_EQ(told.status, SwitchStatus::kOtherEpoch);
  EXPECT_EQ(told.now.given_up, GivenUp::kMemberAway);
  EXPECT_EQ(told.now.blocked_by, NodeId(3));
}

TEST(Mode, TheDocumentationDrawsTheTable) {
  const char* root = std::getenv("QUORATE_ROOT");
  ASSERT_NE(root, nullptr);
  std::ifstream file(std::string(root) + "/docs/internals/mode_switch.md");
  const std::string page{std::istreambuf_iterator<char>(file), {}};

  // The drawing: one arrow for each pair of states, with all that leads along it.
  const auto node = [](Mode mode, Phase phase) {
    return mode == Mode::kStrong     ? std::string(NameOf(mode))
           : phase == Phase::kSteady ? std::string(NameOf(mode))
                                     : std::string(NameOf(phase));
  };
  std::vector<std::pair<std::string, std::string>> arrows;
  for (const ModeTransition& one : ModeTransitions()) {
    const std::string arrow =
        node(one.mode, one.phase) + " --> " + node(one.next_mode, one.next_phase);
    const auto known = std::find_if(arrows.begin(), arrows.end(),
                                    [&](const auto& other) { return other.first == arrow; });
    if (known == arrows.end()) {
      arrows.emplace_back(arrow, NameOf(one.on));
    } else {
      known->second += std::string(", ") + NameOf(one.on);
    }
  }
  std::string drawing = "```mermaid\nstateDiagram-v2\n";
  for (const auto& [arrow, events] : arrows) drawing += "  " + arrow + ": " + events + "\n";
  drawing += "```\n";
  EXPECT_NE(page.find(drawing), std::string::npos) << drawing;
}

TEST(Mode, WhatIsWrittenIsReadAgain) {
  VersionVector cut;
  cut.Raise(OriginId(2), OriginSeq(300));
  const SwitchStep step{StepKind::kCut, kAsked, cut, GivenUp::kNot, NodeId()};
  EXPECT_EQ(DecodeSwitchStep(Encode(step)), step);
  const ModeState draining = Follow(step, kNow, StateOf(Mode::kEventual, Phase::kFenced));
  EXPECT_EQ(draining.cut, cut);
  const SwitchReply reply{SwitchStatus::kUnderWay, draining};
  const std::string bytes = Encode(reply);
  EXPECT_EQ(DecodeSwitchReply(bytes), reply);
  for (std::size_t size = 0; size < bytes.size(); ++size)
    EXPECT_EQ(DecodeSwitchReply(std::string_view(bytes).substr(0, size)), std::nullopt);
  const SwitchMode request{Mode::kStrong, 70'000};
  EXPECT_EQ(DecodeSwitchMode(Encode(request)), request);
  EXPECT_EQ(DecodeSwitchMode(std::string("\x03") + "abcd"), std::nullopt);
}

}  // namespace
}  // namespace quorate::mode_test
