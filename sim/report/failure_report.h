// sim/report/failure_report.h — a failure as text: the property, what it takes to violate it, and the steps.
//
// Model: the property, the conditions and the causal slice take the first 40 lines at most. Details follow, up to 52 lines.
//   The failure of a user's program is told from the programs' side instead (program_story.h).
// Errors: none.
#pragma once
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "sim/check/violation.h"
#include "sim/programs/report/program_story.h"
#include "sim/report/likelihood.h"
#include "sim/report/slice.h"
#include "sim/report/timeline.h"

namespace quorate::sim {

// In words, one item each, in the order of time.
struct Conditions {
  bool are_needed = false;  // the failure disappears without any one of them
  std::vector<std::string> faults;
  std::vector<std::string> operations;
  std::vector<std::string> settings;
  std::set<std::uint32_t> needless_outsiders = {};  // it also fails with one of these nodes healed
  // Of a run with programs: its size and seed, and what they printed.
  std::string programs = {};
  std::vector<ProgramOutput> outputs = {};
};

// The faults and operations that the trace shows, except the faults of the heal phase.
Conditions ConditionsInTrace(const Timeline& timeline);

struct FailureReport {
  std::string property;  // "I-1 failed: two nodes led a group in the same term."
  std::string finding;   // "At event 9 (2.250 s): …"; may have several lines
  bool is_of_program =
      false;  // then the finding is one line, and the first output is that program's
  Conditions conditions;
  CausalSlice slice;
  std::optional<Likelihood> likelihood;  // measured by `why`
};

// Adds the faults of the heal phase to `conditions`. `timeline` may be empty, if there was no time to trace the run.
FailureReport ExplainFailure(const Timeline& timeline, const Violation& violation,
                             Conditions conditions);
std::string RenderFailure(const FailureReport& report, const Timeline& timeline);

}  // namespace quorate::sim
