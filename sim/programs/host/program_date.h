// sim/programs/host/program_date.h — the date of a run with users' programs (`--date`).
//
// Model: all runs of a suite have the date at which the suite started, so that it can be printed and given again. A program
//   that reads the real clock cannot be given a date, so each of its runs has the real one.
//   The default is later by the bound on clock skew, so that no program's clock shows a time before the suite started.
// Units: Unix milliseconds.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "sim/scenario/scenario.h"

namespace quorate::sim {

// nullopt: it is malformed, or not in this century.
std::optional<std::int64_t> ParseProgramDate(const std::string& text);
std::string RenderProgramDate(std::int64_t date_ms);
// For --clock-skew, in nanoseconds. nullopt: it is malformed or out of range.
std::optional<std::int64_t> ParseClockSkew(const std::string& text);
std::string RenderClockSkew(std::int64_t skew_ns);

// The programs of a suite. They stay without a date if all its scenarios are recordings, which have their own.
ProgramCommands WithDefaultDate(const std::vector<Scenario>& scenarios);
// If a program in the recording read the real clock, they get kRealDate. If it also sent a date, they are paced.
ProgramCommands FitToRealClocks(ProgramCommands commands, const std::string& recording);
// For a run that starts now.
RunConfig Dated(RunConfig config, const ProgramCommands& commands);

}  // namespace quorate::sim
