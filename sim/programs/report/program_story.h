// sim/programs/report/program_story.h — the part of a failure report that is about a user's program.
//
// Model: of the programs' lines, faults and commands that failed or whose outcome is unknown come first. Then come the
//   lines around those, and then the last ones. The values of a key are chosen in the same way, around the notable ones.
//   If lines have to be left out, those of the suspects get a section of their own, which comes first. Suspects are the
//   programs that the failure names (sim/programs/monitor/key_history.h), or else those that watch its keys.
#pragma once
#include <cstddef>
#include <string>
#include <vector>

#include "sim/programs/report/program_lines.h"
#include "sim/report/slice.h"

namespace quorate::sim {

struct ProgramOutput {
  std::string program;  // "client 0 (c0)"
  std::string text;     // its end
};

// The steps of the story's lines. Its group is the one with the most commands.
CausalSlice SliceOfPrograms(const Timeline& timeline);
// The lines, the values of the keys at fault, and the outputs, of which the first is not shortened.
std::string RenderProgramStory(const Timeline& timeline, const std::vector<ProgramOutput>& outputs);

// "expires at 3.120 s"; empty if the value has no TTL.
std::string ExpiryText(const KeyValue& value);

}  // namespace quorate::sim
