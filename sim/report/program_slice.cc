#include "sim/report/program_slice.h"

#include <algorithm>
#include <map>
#include <vector>

namespace quorate::sim {
namespace {

enum class ProgramEvent : std::uint8_t { kNone, kCommand, kNewLeader, kTrouble };

ProgramEvent ProgramEventOf(const TraceStep& step) {
  ProgramEvent event = ProgramEvent::kNone;
  for (std::string_view note : step.notes) {
    const std::string_view first = TakeWord(note);
    const bool is_of_client = IsNumbered(first, 'c');
    if (first == "fault" || first == "dies," ||
        (is_of_client && (note.starts_with("is paused") || note == "resumes")))
      return ProgramEvent::kTrouble;
    if (!is_of_client || !note.starts_with("ran ")) continue;
    if (note.find(" -> ok ") == std::string_view::npos) return ProgramEvent::kTrouble;
    if (!note.starts_with("ran SIM.EVENT ")) event = ProgramEvent::kCommand;
  }
  const auto elects = [](const StateChange& change) {
    return change.group != "sys" && change.after.starts_with("leader") &&
           !change.before.starts_with("leader");
  };
  return event == ProgramEvent::kNone && std::ranges::any_of(step.changes, elects)
             ? ProgramEvent::kNewLeader
             : event;
}

}  // namespace

CausalSlice SliceOfPrograms(const Timeline& timeline, std::size_t max_steps) {
  constexpr std::size_t kLastCommands = 3;
  constexpr std::size_t kFar = 1'000'000;
  struct Ranked {
    std::size_t distance;  // in steps of this list, to the nearest that matters
    std::size_t step;
  };
  std::vector<Ranked> ranked;
  for (std::size_t i = 0; i < timeline.steps.size(); ++i) {
    const ProgramEvent event = ProgramEventOf(timeline.steps[i]);
    const bool is_last = i + 1 == timeline.steps.size();
    if (event != ProgramEvent::kNone || is_last)
      ranked.push_back({event == ProgramEvent::kCommand     ? kFar
                        : event == ProgramEvent::kNewLeader ? 2
                                                            : std::size_t{0},
                        i});
  }
  for (std::size_t i = ranked.size() - std::min(ranked.size(), kLastCommands); i < ranked.size();
       ++i)
    ranked[i].distance = 0;
  for (std::size_t i = 1; i < ranked.size(); ++i)
    ranked[i].distance = std::min(ranked[i].distance, ranked[i - 1].distance + 1);
  for (std::size_t i = ranked.size(); i-- > 1;)
    ranked[i - 1].distance = std::min(ranked[i - 1].distance, ranked[i].distance + 1);
  std::reverse(ranked.begin(), ranked.end());
  std::stable_sort(ranked.begin(), ranked.end(),
                   [](const Ranked& a, const Ranked& b) { return a.distance < b.distance; });
  CausalSlice slice;
  for (std::size_t i = 0; i < std::min(ranked.size(), max_steps); ++i)
    slice.steps.push_back(ranked[i].step);
  std::sort(slice.steps.begin(), slice.steps.end());
  if (!slice.steps.empty()) slice.violating = slice.steps.back();
  std::map<std::string, std::size_t> commands;  // by group
  for (const ClientSpan& operation : timeline.operations) {
    if (!operation.group.empty() && ++commands[operation.group] > commands[slice.group])
      slice.group = operation.group;
  }
  return slice;
}

}  // namespace quorate::sim
