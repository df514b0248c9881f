#include "sim/cli/story.h"

#include <algorithm>
#include <fstream>
#include <map>
#include <sstream>

#include "absl/strings/match.h"
#include "sim/cli/outputs.h"
#include "sim/cli/report.h"
#include "sim/programs/scenario/program_text.h"
#include "sim/scenario/script_text.h"
#include "sim/scenario/text.h"
#include "sim/shrink/settings.h"

namespace quorate::sim {
namespace {

// The items of a list in a resolved scenario, which has one on each line.
std::vector<std::string> ItemsOf(const std::string& scenario, std::string_view key) {
  std::vector<std::string> items;
  const std::size_t at = scenario.find(Cat("\n    \"", key, "\": [\n"));
  if (at == std::string::npos) return items;
  std::istringstream in(scenario.substr(scenario.find('\n', at + 1) + 1));
  for (std::string line; std::getline(in, line) && line.find('{') != std::string::npos;)
    items.push_back(line.substr(line.find('{'), line.rfind('}') - line.find('{') + 1));
  return items;
}

void DescribePrograms(const RunConfig& config, Conditions& conditions) {
  const ProgramScript& programs = config.script.value().programs;
  std::uint64_t commands = 0;
  std::map<std::uint32_t, std::string> outputs;
  for (const ProgramStep& step : programs.steps) {
    commands += step.reply.empty() ? 0 : 1;
    const bool is_remark =
        step.kind == ProgramStep::Kind::kDiagnosis || step.kind == ProgramStep::Kind::kLimit;
    if (!step.output.empty() && !is_remark) outputs[step.program] += step.output;
  }
  for (auto& [program, text] : outputs) {
    conditions.outputs.push_back(
        {Cat(NameOfProgram(program, programs.clients), " (c", program, ")"), std::move(text)});
  }
  conditions.programs = Cat(Counted(programs.clients, "client"), ", ", Counted(commands, "command"),
                            ", ", Counted(static_cast<std::uint64_t>(config.cluster.nodes), "node"),
                            ", QUORATE_SEED=", programs.seed);
}

// Later entries of the schedule did not happen: the run had failed, or the clients had ended.
std::int64_t EndOfProgramFaults(const ProgramScript& programs) {
  std::int64_t clients_end_ns = 0;
  for (const ProgramStep& step : programs.steps) {
    if (step.clock == ProgramClock::kReal && step.at_ns == 0) return INT64_MAX;  // version 1
    if (step.program < programs.clients) clients_end_ns = step.at_ns;
    if (step.program == programs.clients + 1) return clients_end_ns;
  }
  return programs.steps.empty() ? INT64_MAX : programs.steps.back().at_ns;
}

// Whether the program got as far as the fault's command.
bool WasReached(const ProgramFault& fault, const ProgramScript& programs) {
  if (fault.is_signal()) return fault.at_ns <= EndOfProgramFaults(programs);
  // Moments that are no command have names in lower case.
  if (fault.command.empty() || fault.command[0] >= 'a') return true;
  const auto sent = std::ranges::count_if(programs.steps, [&](const ProgramStep& step) {
    return step.program == fault.client && !step.arguments.empty() &&
           absl::EqualsIgnoreCase(step.arguments[0], fault.command);
  });
  return static_cast<std::uint64_t>(sent) > fault.nth;
}

// `needed` is in the order of `Shrunk::needed`, and may be empty.
Conditions ConditionsOfScript(const RunConfig& config,
                              const std::vector<std::optional<bool>>& needed) {
  const std::string written = WriteResolved("story", "story", config);
  std::size_t place = 0;
  const auto next_is_needless = [&] { return place < needed.size() && needed[place++] == false; };
  Conditions conditions;
  std::vector<std::pair<std::int64_t, std::string>> scheduled;
  const std::int64_t end_ns = EndOfProgramFaults(config.script->programs);
  for (const ScheduleEntry& entry : config.schedule) {
    const AtTime* at = std::get_if<AtTime>(&entry.when);
    scheduled.emplace_back(
        at == nullptr ? config.time.horizon_ns : at->at_ns,
        DescribeEntry(WriteEntry(entry)) + (next_is_needless() ? " (not needed)" : ""));
    if (at != nullptr && at->at_ns > end_ns) scheduled.pop_back();
  }
  for (const std::string& item : ItemsOf(written, "deviations"))
    conditions.faults.push_back(DescribeEntry(item) + (next_is_needless() ? " (not needed)" : ""));
  const ProgramScript& programs = config.script->programs;
  std::vector<std::string> at_commands;
  for (const ProgramFault& fault : programs.faults) {
    const char* const remark = next_is_needless() ? " (not needed)" : "";
    if (!WasReached(fault, programs)) continue;
    const std::string text = DescribeFault(fault, programs) + remark;
    if (fault.is_signal()) scheduled.emplace_back(fault.at_ns, text);
    if (!fault.is_signal()) at_commands.push_back(text);
  }
  std::stable_sort(scheduled.begin(), scheduled.end(),
                   [](const auto& a, const auto& b) { return a.first < b.first; });
  for (auto& [at_ns, text] : scheduled) conditions.faults.push_back(std::move(text));
  // Last, because a long list shows only its end, and these are the most likely cause.
  conditions.faults.insert(conditions.faults.end(), at_commands.begin(), at_commands.end());
  for (const std::string& item : ItemsOf(written, "operations"))
    conditions.operations.push_back(DescribeEntry(item));
  if (config.has_programs()) {
    DescribePrograms(config, conditions);
    return conditions;  // their settings are not shrunk
  }
  conditions.settings.push_back(Cat("cluster.nodes ", config.cluster.nodes));
  for (ChangedSetting& setting : ChangedSettings(config)) {
    if (!next_is_needless()) conditions.settings.push_back(std::move(setting.text));
  }
  for (const char* list : {"nodes", "links"}) {
    for (const std::string& item : ItemsOf(written, list)) {
      std::vector<std::string> words;
      for (const auto& [key, value] : FieldsOfObject(item)) words.push_back(Cat(key, " ", value));
      conditions.settings.push_back(JoinTexts(words, " "));
    }
  }
  return conditions;
}

}  // namespace

Conditions ConditionsOf(const RunConfig& config, const Timeline& timeline) {
  if (config.script) return ConditionsOfScript(config, {});
  Conditions conditions = ConditionsInTrace(timeline);
  conditions.settings.push_back(Cat("cluster.nodes ", config.cluster.nodes));
  for (ChangedSetting& setting : ChangedSettings(config))
    conditions.settings.push_back(std::move(setting.text));
  return conditions;
}

Conditions ConditionsOf(const Shrunk& shrunk) {
  Conditions conditions = ConditionsOfScript(shrunk.config, shrunk.needed);
  conditions.are_needed = shrunk.finished;
  conditions.needless_outsiders = shrunk.needless_outsiders;
  return conditions;
}

std::string TellStory(const Shrunk& shrunk, const Scenario& scenario) {
  std::string text = shrunk.report.value_or("");
  if (!shrunk.report) {
    const Timeline none;
    text = RenderFailure(ExplainFailure(none, shrunk.violation, ConditionsOf(shrunk)), none) +
           "The deadline passed before the final rerun; `quorate-sim report` shows its steps.\n";
  }
  text += Cat("\nShrunk from ", Render(shrunk.before), "\n");
  if (shrunk.elsewhere) {
    text += Cat("        via ", Render(shrunk.elsewhere->size), " (seed ", shrunk.elsewhere->seed,
                " of a reduced scenario, which fails the same way)\n");
  }
  return text +
         Cat("         to ", Render(shrunk.size), "\n       with ", Counted(shrunk.tried, "run"),
             "; ",
             shrunk.finished       ? "nothing smaller is known"
             : shrunk.is_cut_short ? "the deadline passed before everything was tried"
                                   : "the limit of work was reached before everything was tried",
             scenario.ignored.any() ? Cat(". Run with", OptionsOfShrunk(scenario)) : "", "\n");
}

absl::Status WriteUnshrunk(const std::string& folder, const Scenario& scenario,
                           const Finding& finding, const std::string& replay) {
  TimelineReader reader;
  std::ifstream trace(Cat(folder, "/trace.txt"), std::ios::binary);
  for (std::string line; std::getline(trace, line);) reader.AddLine(line);
  const Timeline& timeline = reader.timeline();
  const FailureReport report =
      ExplainFailure(timeline, {finding.checker, finding.what, finding.event},
                     ConditionsOf(Draw(scenario, finding.seed), timeline));
  const absl::Status status = WriteText(
      Cat(folder, "/story.txt"),
      Cat(RenderFailure(report, timeline),
          "\nNot shrunk: this is the original run. To repeat it:\n  ", Printable(replay), "\n"));
  if (!status.ok()) return status;
  // Without the command: it names paths of this machine.
  const PageHeading heading{Cat(scenario.name, ", seed ", finding.seed), "",
                            "This run is not shrunk."};
  return WriteText(Cat(folder, "/", kPageFile), RenderRunPage(timeline, report, heading));
}

absl::Status WriteShrunk(const ShrinkTask& task, const Shrunk& shrunk) {
  const std::string about = AboutShrunk(task.scenario, task.seed, shrunk.violation);
  const std::string& name = task.scenario.name;
  const std::pair<const char*, std::string> files[] = {
      {"shrunk.json", WriteResolved(NameOfResult(name, "-shrunk"), about, shrunk.config)},
      {"resolved.json",
       WriteResolved(NameOfResult(name, Cat("-", task.seed)),
                     Cat("Seed ", task.seed, " of ", name, ", resolved."), shrunk.original)},
      {"story.txt", TellStory(shrunk, task.scenario)},
  };
  for (const auto& [file, text] : files) {
    const absl::Status status = WriteText(Cat(task.folder, "/", file), text);
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

}  // namespace quorate::sim
