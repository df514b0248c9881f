// sim/cli/overview.h — the default output: what fits on a screen. report.h has the forms of --verbose.
//
// Model: pure functions, like those of report.h.
#pragma once
#include <cstddef>
#include <cstdint>
#include <string>

#include "sim/cli/args.h"
#include "sim/cli/summary.h"

namespace quorate::sim {

inline constexpr std::size_t kMaxShrunkKinds = 8;

inline constexpr std::size_t kPassingReplayLines = 5;

// The suite as `args` want it: only failures, everything, or an overview. That leaves space within 25 lines, or 10 for a
// pass, for what `run` prints besides: its speed, and a line for each kind of failure that it shrinks.
std::string RenderSuite(const Summary& summary, std::uint64_t first_seed, const RunArgs& args);
// The verdict, size and digest of one run: six lines at most, and its warnings.
std::string RenderVerdict(const RunResult& result);
// The most important lines about a run that has passed. Requires: `max_lines` is at least 3.
std::string RenderPass(const RunResult& result, std::size_t max_lines);

}  // namespace quorate::sim
