// sim/programs/scenario/program_config.h — puts the programs of `quorate-sim test`, and its options, into a run's configuration.
#pragma once
#include <cstdint>

#include "sim/scenario/scenario.h"

namespace quorate::sim {

// The programs replace the workload's clients, and take their endpoints.
void AddPrograms(const Scenario& scenario, RunConfig& config);
// Whether the run is to be replaced with a calm one (programs.calm).
bool IsCalmRun(const Scenario& scenario, const RunConfig& config);
// Many faults at once hide bugs: a check with an upper bound has slack if many requests fail. So this run has no random faults
// of the cluster, and one kind of the programs' faults.
RunConfig DrawCalmRun(Scenario scenario, std::uint64_t seed);
// In any of its runs, in nanoseconds.
std::int64_t MaxClockSkewOf(const Scenario& scenario);

}  // namespace quorate::sim
