// sim/cli/report.h — a summary as text, JSON and JUnit.
//
// Model: pure functions of a summary; nothing in them depends on real time or on how many workers
//   there were.
#pragma once
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "sim/cli/summary.h"

namespace quorate::sim {

// The command that repeats one run, in any folder; behind it, as a shell's comment, of which program and which
// text of the scenario that is true.
std::string ReplayLine(const Summary& summary, const Finding& finding);
// One line: verdict, checker, what, file, seed, and the command that repeats it.
std::string Render(const Summary& summary, const Finding& finding);

// What --quiet leaves of the table: failures and missed gates, a line each; empty if there are none.
std::string RenderBrief(const Summary& summary);
// Parts of the table: the lines on runs and verdicts; a finding's line on shrinking, if any; why runs are missing, if so.
std::string RenderCounts(const Summary& summary, std::uint64_t first_seed);
std::string RenderShrunk(const Finding& finding);
std::string RenderEarlyEnd(const Summary& summary);
// The counters of operations, without the words of a history.
Counters WithPlainOutcomes(Counters operations);
std::string WarningLine(const std::string& warning);
std::string NotJudgedLine(const std::string& what);
// A missed gate, with what that word means. `others`: how many more were missed and are not shown.
std::string GateLine(const std::string& gate, std::size_t others = 0);
// Those of a run that has not failed.
std::vector<std::string> WarningsOfResult(const RunResult& result);
std::string RenderWarnings(const RunResult& result);
std::string VerdictLine(const RunResult& result);
inline constexpr std::string_view kWhyIgnored = "(their checks are turned off)";
// The table of --verbose. `first_seed` is where the seeds of the suite began.
std::string RenderTable(const Summary& summary, std::uint64_t first_seed);
// Everything of one run, for `replay --verbose`.
std::string RenderResult(const RunResult& result, const FileSummary& file);

// In shard_report.cc, with its reader.
std::string RenderJson(const Summary& summary, std::uint64_t first_seed);
// It has a failure exactly if the summary's exit code is not 0.
std::string RenderJUnit(const Summary& summary);
// For a command that has no summary, or cannot deliver it.
std::string RenderJUnitOfError(const std::string& message);
inline constexpr std::string_view kXmlStart = "<?xml";

// How many of something in a second, and how long it took: of spans in milliseconds.
std::uint64_t PerSecond(std::uint64_t count, std::uint64_t ms);

// A word of a shell command, quoted if it has to be.
std::string ShellWord(const std::string& word);
// 1234567 → "1 234 567".
std::string Grouped(std::uint64_t number);
// "1 run", "2 runs". An empty `plural` adds "s".
std::string Counted(std::uint64_t number, std::string_view noun, std::string_view plural = "");
// 3723000000000 → "1 h 2 min 3 s".
std::string RenderSpan(std::int64_t ns);

}  // namespace quorate::sim
