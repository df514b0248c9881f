// sim/programs/scenario/program_config.h — puts the programs of `quorate-sim test`, and its options, into a run's configuration.
#pragma once
#include <cstdint>

#include "sim/scenario/scenario.h"

namespace quorate::sim {

// The programs replace the workload's clients, and take their endpoints.
void AddPrograms(const Scenario& scenario, RunConfig& config);
// In any of its runs, in nanoseconds.
std::int64_t MaxClockSkewOf(const Scenario& scenario);

}  // namespace quorate::sim
