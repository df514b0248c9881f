// sim/scenario/aim_commands.h — the commands of operators that aimed runs send at protocol steps.
//
// Model: a command is one form of an action of actions.h. Each is declared once, and is aimed at every step.
// Stored: the names appear in scenarios and reports, so never rename one.
#pragma once
#include <string>
#include <string_view>
#include <vector>

#include "sim/scenario/aim_settings.h"

namespace quorate::sim {

struct CommandTarget {
  std::string name_space;
  NodeId asked;   // gets the request
  NodeId member;  // is left out, removed or made the leader
  NodeId spare;   // joins
};

enum class CommandTopic : std::uint8_t { kMode, kFallback, kLeader, kMembers, kNamespace, kClock };
enum class CommandNeeds : std::uint8_t { kNothing, kSpare, kOtherNamespace };  // than "default"

struct OperatorCommand {
  std::string_view name;
  CommandTopic topic;
  std::int64_t weight;
  std::string_view undo;  // the command that takes it back for the same target, or ""
  Action (*draw)(const CommandTarget&, AimDice&);
  CommandNeeds needs = CommandNeeds::kNothing;
};

const std::vector<OperatorCommand>& OperatorCommands();
// Requires: it exists.
const OperatorCommand& FindOperatorCommand(std::string_view name);
// The commands that interfere most with a protocol of protocol_steps.h.
CommandTopic TopicOfProtocol(std::string_view protocol);

}  // namespace quorate::sim
