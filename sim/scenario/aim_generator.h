// sim/scenario/aim_generator.h — turns a scenario with `aim` into the scenario of one aimed run.
//
// Model: the seed chooses a protocol and one of its steps. The protocol's *recipe* adds the settings and schedule entries that
//   make it run. Up to three more protocols follow, during or after it. Chaos ends soon after the last fault.
#pragma once
#include "sim/scenario/scenario.h"

namespace quorate::sim {

// Returns a scenario without `aim`, or one that already has a plan, unchanged.
Scenario PlanAimedRun(Scenario scenario, std::uint64_t seed);

}  // namespace quorate::sim
