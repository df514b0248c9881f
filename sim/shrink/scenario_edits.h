// sim/shrink/scenario_edits.h — makes a scenario simpler before one of its runs is resolved.
//
// A resolved run names frames and disk operations by their number, so removing anything shifts the later deviations to
// other frames. If a failure depends on timing, almost no such edit keeps it. An edit of the scenario removes thousands of
// deviations at once, and its failure can be looked for with other seeds.
#pragma once
#include <functional>
#include <vector>

#include "sim/scenario/scenario.h"

namespace quorate::sim {

// Returns whether it has changed the scenario. It can be repeated, and returns false in the end.
using ScenarioEdit = std::function<bool(Scenario&)>;
// Constant latencies, lower rates, fewer entries of the schedule and fewer random faults, in this order.
std::vector<ScenarioEdit> EditsOf(const Scenario& scenario);

}  // namespace quorate::sim
