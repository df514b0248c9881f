// sim/scenario/aim_recipes.h — for each protocol of protocol_steps.h, the settings and actions that make it run.
//
// Units: virtual nanoseconds. Recipes count in election timeouts, so they fit any scenario's timing.
#pragma once
#include <string_view>
#include <vector>

#include "sim/scenario/aim_settings.h"

namespace quorate::sim {

// An aimed run while it is being planned.
struct AimedRunDraft {
  std::int64_t Timeouts(std::int64_t count) const { return count * timeout_ns; }
  std::int64_t Timeouts(std::int64_t low, std::int64_t high) {
    return dice.Between(Timeouts(low), Timeouts(high));
  }
  NodeId AnyVoter() { return NodeId(static_cast<std::uint32_t>(1 + dice.Below(voters))); }
  NodeId VoterAfter(NodeId node) const { return NodeId(node.value() % voters + 1); }
  const std::string& name() const { return scenario.namespaces[name_space].name; }

  // These schedule an action just after `now_ns`.
  void Do(Action action, std::int64_t for_ns = 0);
  void Switch(Mode to);

  Scenario& scenario;
  AimSettings& settings;
  AimDice& dice;
  std::int64_t timeout_ns = 0;  // the longest election timeout
  std::int64_t now_ns = 0;
  std::uint32_t nodes = 0;
  std::uint32_t voters = 0;  // the first nodes
  std::size_t name_space = 0;
  Mode mode = Mode::kStrong;  // of that namespace at `now_ns`
  // See AimedStep.
  std::string_view step = {};
  NodeId subject = {};
  bool is_in_any_group = false;
  std::int64_t max_duration_ns = 0;
};

struct AimRecipe {
  enum class Position : std::uint8_t { kAny, kOnce, kFirst };  // among the protocols of a run

  std::string_view protocol;
  std::int64_t weight;
  Position position;
  // Advances `now_ns` to the start of the protocol, and returns how long it usually takes.
  std::int64_t (*start)(AimedRunDraft&);
};

const std::vector<AimRecipe>& AimRecipes();

}  // namespace quorate::sim
