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
  AimedRunDraft After(std::int64_t delay_ns) const;
  // Whether `aim` has all of these faults and commands.
  bool Allows(std::initializer_list<std::string_view> names) const;

  // These schedule an action just after `now_ns`.
  void Do(Action action, std::int64_t for_ns = 0);
  // One of aim_commands.h about that member, which is sent to the next voter.
  void Command(std::string_view command, NodeId member);
  void Switch(Mode to, std::vector<NodeId> without = {});
  void Damage(NodeId node, StorePart store);

  Scenario& scenario;
  AimSettings& settings;
  AimDice& dice;
  std::int64_t timeout_ns = 0;  // the longest election timeout
  std::int64_t now_ns = 0;
  std::uint32_t nodes = 0;
  std::uint32_t voters = 0;  // the first nodes
  std::size_t name_space = 0;
  Mode mode = Mode::kStrong;  // of that namespace at `now_ns`
  // Aimed commands may have changed the mode.
  bool is_mode_certain = true;
  bool may_have_late_writes = false;  // or may allow fallback
  // See AimedStep.
  std::string_view step = {};
  NodeId subject = {};
  bool is_in_any_group = false;
  std::int64_t max_duration_ns = 0;
};

struct AimRecipe {
  // Among the protocols of a run.
  enum class Position : std::uint8_t { kAny, kOnce };

  std::string_view protocol;
  std::int64_t weight;
  Position position;
  // Advances `now_ns` to the start of the protocol, and returns how long it usually takes.
  std::int64_t (*start)(AimedRunDraft&);
};

const std::vector<AimRecipe>& AimRecipes();

}  // namespace quorate::sim
