// sim/world/warnings.h — why a run that passed may prove little.
//
// Model: a warning is one line that names a cause. It has no numbers of the run, so that a suite can count equal ones.
//   Resolved scenarios get none: they are records of a run.
#pragma once
#include <string>
#include <vector>

#include "sim/scenario/scenario.h"
#include "sim/shared/client_statistics.h"

namespace quorate::sim {

// The faults that no run of the scenario can inject. Each line starts with the fault's key.
std::vector<std::string> WarningsOfScenario(const Scenario& scenario);

struct ChaosOutcome {
  bool had_leader = false;  // in the namespace "default"
  const FiguresByNamespace& clients;
  bool had_namespaces = true;
  std::int64_t programs_ended_ns = INT64_MAX;  // when their last client exited
};
// Requires: the run has reached the end of its chaos phase.
std::vector<std::string> WarningsOfRun(const RunConfig& config, const ChaosOutcome& outcome);

}  // namespace quorate::sim
