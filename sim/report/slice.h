// sim/report/slice.h — the steps that most likely led to a violation.
//
// Model: the violation's text names its subjects: nodes, a group, client operations, indexes and terms. Steps are ranked
//   by what they changed, how directly they concern the subjects, whether the violating step depends on them through
//   messages and disk writes, and how recent and how unusual they are. The ranking is a heuristic, not a proof.
//   If progress is lacking, how things began counts more than how recent they are, and timers without effect are shown.
// Errors: none.
#pragma once
#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "sim/check/violation.h"
#include "sim/report/timeline.h"

namespace quorate::sim {

struct CausalSlice {
  std::vector<std::size_t> steps;        // positions in the timeline, ascending
  std::optional<std::size_t> violating;  // nullopt: a deadline or a final check found the violation
  std::string group;                     // that it concerns; empty: none in particular
};

CausalSlice SliceOf(const Timeline& timeline, const Violation& violation, std::size_t max_steps);

}  // namespace quorate::sim
