// sim/world/run.h — one simulation: a scenario and a seed in, a verdict out.
//
// Model: a pure function. The same scenario and seed give the same result, digest included, in any
//   process, build and order of runs; nothing outlives a call.
// Verdicts: fail carries the violation;
//   unknown is a checker that ran out of budget, never counted as a pass.
// Assertions: one that fails inside a run ends it as a violation with id "ASSERT". (Where that is passed over the run
//   ends there all the same: behind it nothing is as it should be.)
#pragma once
#include <cstdint>

#include "sim/scenario/scenario.h"
#include "sim/shared/run_types.h"

namespace quorate::sim {

RunResult RunOnce(const Scenario& scenario, const RunConfig& config, std::uint64_t seed,
                  const RunSettings& settings);

}  // namespace quorate::sim
