// sim/cli/aimed_pairs.h — reports which faults have hit which protocol steps (RunResult::aimed).
#pragma once
#include <string>

#include "sim/shared/run_types.h"

namespace quorate::sim {

// "12 of 92 pairs of step and fault reached, at 3 of 4 steps"
std::string SummarizeAimedPairs(const Counters& pairs);
// One line for each step. Empty without aimed runs.
std::string RenderAimedPairs(const Counters& pairs);

}  // namespace quorate::sim
