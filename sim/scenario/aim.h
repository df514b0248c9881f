// sim/scenario/aim.h — the key `aim` of a scenario, and the plan that a seed makes of it.
//
// Model: an *aimed run* starts a protocol (aim_generator.h), waits for one of its steps (protocol_steps.h), and then injects
//   faults at the nodes that take part, or sends an operator's commands (sim/faults/aimed.h).
// Units: virtual nanoseconds.
#pragma once
#include <cstdint>
#include <string>
#include <vector>

#include "sim/scenario/actions.h"

namespace quorate::sim {

struct JsonInput;

// The faults and commands for one occurrence of a step.
struct AimedStep {
  enum class Timing : std::uint8_t {
    kAtStep,
    kAtStepAfterPrevious,  // only occurrences after the previous entry's faults count
    kAtNewMark,            // instead of the step: a mark that the run reaches for the first time
  };
  // Of the first fault.
  enum class Length : std::uint8_t { kAny, kMaximum, kForGood };

  std::string step;
  std::int64_t from_ns = 0;   // earlier occurrences do not count
  std::uint64_t skipped = 0;  // nor do so many after that
  std::size_t name_space = 0;
  bool is_in_any_group = false;
  NodeId subject = {};                   // for example, the member that leaves
  std::vector<std::string> faults = {};  // names of actions
  std::int64_t max_duration_ns = 0;
  std::uint64_t seed = 0;  // of the faults' nodes, times and parameters
  Timing timing = Timing::kAtStep;
  Length length = Length::kAny;
  std::vector<std::string> commands = {};  // of aim_commands.h, in order
};

// Damage that starts a repair. Its place is chosen when it is due, among those that the fault model allows.
struct PlannedDamage {
  std::int64_t at_ns;
  NodeId node;
  StorePart store;
  std::int64_t salt;  // the first to try
  std::int64_t scrub_after_ns;
};

struct Aim {
  bool is_on() const { return !steps.empty(); }

  // What a run may choose from.
  std::vector<std::string> steps;
  std::vector<std::string> faults;
  std::vector<std::string> commands;
  bool is_over_budget = false;
  // Parallel to Fields(): the file or the command line has set it, so the generator does not.
  std::vector<bool> is_given;
  std::vector<AimedStep> plan;  // empty until a seed has made it
  std::vector<PlannedDamage> damage;
};

// The actions that are faults. Those that the fault model never allows are included only if `aim.is_over_budget`.
std::vector<std::string> AimableFaults(const Aim& aim);
// Sets `steps`, `faults` and `commands`.
void ReadAim(const JsonInput& in, Aim& aim);
std::string AimSchema();

}  // namespace quorate::sim
