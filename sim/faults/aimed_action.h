// sim/faults/aimed_action.h — draws the parameters of any fault from the types and formats in its `Fields`.
#pragma once
#include <string_view>

#include "sim/scenario/aim_settings.h"

namespace quorate::sim {

struct ActionTarget {
  NodeId node;
  NodeId peer;  // another node
  std::uint32_t nodes;
  std::int64_t duration_ns;
  std::optional<MessageType> message = {};  // nullopt: any
};

// A valid action that affects the target's node. Requires: `name` is one of AimableFaults.
Action DrawAimedAction(std::string_view name, const ActionTarget& target, AimDice& dice);

}  // namespace quorate::sim
