// sim/cli/story.h — the failure report and the page of one run: `story.txt` and `report.html`.
//
// Model: a failure has both from the moment that it is kept. Those of the smallest run then replace them.
#pragma once
#include <optional>
#include <string>
#include <vector>

#include "sim/cli/shrink.h"
#include "sim/cli/summary.h"
#include "sim/report/page.h"
#include "sim/scenario/scenario.h"

namespace quorate::sim {

inline constexpr const char* kPageFile = "report.html";

// From the script, or from the trace if there is none.
Conditions ConditionsOf(const RunConfig& config, const Timeline& timeline);
// Of the smallest run, with what is known to be needed.
Conditions ConditionsOf(const Shrunk& shrunk);

// The report of the smallest run, and how it was found.
std::string TellStory(const Shrunk& shrunk, const Scenario& scenario);
// Writes the report and the page of a run that was not shrunk, from the `trace.txt` in `folder`.
absl::Status WriteUnshrunk(const std::string& folder, const Scenario& scenario,
                           const Finding& finding, const std::string& replay);

}  // namespace quorate::sim
