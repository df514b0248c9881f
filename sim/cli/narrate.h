// sim/cli/narrate.h — the story of a single run, from its trace.
//
// Model: of a trace with a line or more for every event it keeps what a person would tell: who leads and no more leads,
//   what broke and was over, who was cut off from whom, who died and came back, when a core was healed, what was
//   violated; and adds up what clients were told. Of a long story the middle is left out.
// Errors: none; lines that it does not know it leaves out.
#pragma once
#include <ostream>
#include <string>

#include "absl/functional/function_ref.h"
#include "sim/shared/run_types.h"

namespace quorate::sim {

inline constexpr std::size_t kMaxNarratedLines = 400;

// `run` writes the trace. A summary of the clients follows the `max_lines`.
std::string Narrate(absl::FunctionRef<RunResult(std::ostream&)> run, std::size_t max_lines);

}  // namespace quorate::sim
