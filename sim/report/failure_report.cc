#include "sim/report/failure_report.h"

#include <algorithm>
#include <utility>

#include "sim/check/ids.h"
#include "sim/report/facts.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

constexpr std::size_t kOpeningLines = 40;
constexpr std::size_t kListLines = 10;  // for faults and operations together
constexpr std::size_t kMaxDetailLines = 5;
constexpr std::size_t kMaxWidth = 230;
constexpr std::size_t kMaxContentsWidth = 120;

std::string PaddedTo(std::string text, std::size_t width) {
  return text.append(width - std::min(width, text.size()), ' ');
}

// The last items, under one label. The other list may take half of the lines.
std::string RenderList(std::string_view label, const std::vector<std::string>& items,
                       const std::vector<std::string>& other) {
  const std::size_t max_lines =
      kListLines - std::clamp<std::size_t>(other.size(), 1, kListLines / 2);
  if (items.empty()) return Cat(PaddedTo(std::string(label), 19), "none\n");
  const std::size_t first = items.size() <= max_lines ? 0 : items.size() - max_lines + 1;
  std::vector<std::string> lines;
  if (first > 0) lines.push_back(Cat(first, " others, and"));
  lines.insert(lines.end(), items.begin() + static_cast<std::ptrdiff_t>(first), items.end());
  std::string text;
  for (const std::string& line : lines) {
    text += Cat(PaddedTo(std::string(text.empty() ? label : ""), 19),
                CutText(Printable(line), kMaxWidth - 19), "\n");
  }
  return text;
}

std::string RenderOpening(const FailureReport& report) {
  const Conditions& conditions = report.conditions;
  const bool needed = conditions.are_needed;
  const std::string_view finding = report.finding;
  std::string text = Cat(report.property, "\n",
                         CutText(finding.substr(0, finding.find('\n')), 2 * kMaxWidth), "\n\n");
  text +=
      RenderList(needed ? "Needed faults:" : "Faults:", conditions.faults, conditions.operations);
  if (!conditions.programs.empty())
    return Cat(text, PaddedTo("Run:", 19), conditions.programs, "\n");
  text += RenderList(needed ? "Needed operations:" : "Operations:", conditions.operations,
                     conditions.faults);
  text += Cat(PaddedTo(needed ? "Needed settings:" : "Settings:", 19),
              CutText(JoinTexts(conditions.settings, "; "), 2 * kMaxWidth), "\n");
  return text;
}

std::string RenderDetails(const FailureReport& report, const Timeline& timeline) {
  std::string text;
  std::string_view rest = report.finding;
  for (std::size_t line = 0; !rest.empty() && line <= kMaxDetailLines; ++line) {
    const std::string_view one = rest.substr(0, rest.find('\n'));
    rest.remove_prefix(std::min(one.size() + 1, rest.size()));
    if (line == 1) text += "\nThe finding continues:\n";
    if (line > 0)
      text +=
          line == kMaxDetailLines && !rest.empty() ? "  …\n" : Cat(CutText(one, kMaxWidth), "\n");
  }
  if (!text.empty() || report.slice.group.empty()) return text;
  text = Cat("\nLast state of ", timeline.names.Long(report.slice.group), ":\n");
  for (const auto& [place, state] : timeline.last_states) {
    if (place.second == report.slice.group) text += Cat("  n", place.first, "  ", state, "\n");
  }
  return text;
}

// "the check (c4) exited with code 1: HEADLINE\nOUTPUT"
FailureReport ExplainProgram(const Timeline& timeline, const Violation& violation,
                             Conditions conditions) {
  const std::string& what = violation.what;
  const std::size_t end = std::min(what.find('\n'), what.size());
  const std::string failed = what.substr(0, what.find(')') + 1);
  std::vector<ProgramOutput>& outputs = conditions.outputs;
  // The message of a limit has no label: "client 0 hangs: …"
  const auto is_of_failed = [&](const ProgramOutput& output) {
    return what.starts_with(output.program.substr(0, output.program.find('(')));
  };
  if (std::ranges::none_of(outputs, is_of_failed) && end + 1 < what.size())
    outputs.push_back({failed, what.substr(end + 1)});
  std::stable_partition(outputs.begin(), outputs.end(), is_of_failed);
  return {.property = Cat(violation.id, ": a program under test ",
                          violation.id == "TIME"          ? "has exceeded a limit."
                          : violation.id == "DETERMINISM" ? "is not deterministic."
                                                          : "has failed."),
          .finding = Cat(
              timeline.steps.empty() ? "" : Cat("At ", SecondsText(timeline.steps.back().ns), ": "),
              Printable(what.substr(0, end))),
          .is_of_program = true,
          .conditions = std::move(conditions),
          .slice = SliceOfPrograms(timeline),
          .likelihood = std::nullopt};
}

std::string DescribeFault(const FaultSpan& fault) {
  return Cat("at ", SecondsText(fault.begin_ns), ": ", fault.text);
}

}  // namespace

Conditions ConditionsInTrace(const Timeline& timeline) {
  Conditions conditions;
  for (const FaultSpan& fault : timeline.faults) {
    if (!fault.is_outside_core()) conditions.faults.push_back(DescribeFault(fault));
  }
  for (const ClientSpan& operation : timeline.operations) {
    conditions.operations.push_back(Cat("at ", SecondsText(operation.begin_ns), ": c",
                                        operation.client, " asks n", operation.node, ": ",
                                        WithoutPadding(operation.request)));
  }
  return conditions;
}

FailureReport ExplainFailure(const Timeline& timeline, const Violation& violation,
                             Conditions conditions) {
  for (const FaultSpan& fault : timeline.faults) {
    if (!fault.is_outside_core()) continue;
    const bool is_needless = conditions.needless_outsiders.contains(fault.nodes[0]);
    conditions.faults.push_back(DescribeFault(fault) + (is_needless ? " (not needed)" : ""));
  }
  const bool has_no_verdict = violation.id == "TIME" || violation.id == "DETERMINISM";
  if (IsOfProgram(violation.id) || (has_no_verdict && !conditions.programs.empty()))
    return ExplainProgram(timeline, violation, std::move(conditions));
  FailureReport report;
  if (const std::optional<Check> check = CheckOf(violation.id)) {
    report.property = Cat(violation.id, " failed: ", FailureTextOf(*check), ".");
  } else {
    report.property =
        Cat(violation.id, violation.id == "DETERMINISM" ? ": two runs of one seed differ."
                                                        : ": the run did not finish.");
  }
  report.finding = Cat(violation.event == 0 ? "" : Cat("At event ", violation.event, ": "),
                       PrintableLines(WithoutPadding(timeline.names.Substitute(violation.what))));
  report.conditions = std::move(conditions);
  const std::string opening = RenderOpening(report);
  const auto lines = static_cast<std::size_t>(std::count(opening.begin(), opening.end(), '\n'));
  report.slice = SliceOf(timeline, violation, kOpeningLines - lines - 2);
  return report;
}

std::string RenderFailure(const FailureReport& report, const Timeline& timeline) {
  std::string text = RenderOpening(report);
  for (const std::string& warning : timeline.warnings)
    text += Cat(PaddedTo("Warning:", 19), Printable(warning), "\n");
  if (report.is_of_program) return text + RenderProgramStory(timeline, report.conditions.outputs);
  text += "\n";
  const CausalSlice& slice = report.slice;
  if (slice.steps.empty()) return text + "There is no trace of this run.\n";
  text += Cat(
      "Steps that lead to it (event, time, node",
      slice.group.empty() ? "" : Cat("; in ", timeline.names.Long(slice.group), " unless [named]"),
      "):\n");
  for (const std::size_t position : slice.steps) {
    const TraceStep& step = timeline.steps[position];
    text += Cat(position == slice.violating ? "> " : "  ", PaddedTo(Cat(step.event), 5), " ",
                PaddedTo(SecondsText(step.ns), 9), " ",
                PaddedTo(step.node == 0 ? "" : Cat("n", step.node), 3),
                CutText(DescribeFacts(FactsOf(step), timeline.names, slice.group), kMaxWidth),
                CutText(DescribeContents(step, timeline.names, slice.group), kMaxContentsWidth),
                IsIdleTimer(step) ? "; does nothing\n" : "\n");
  }
  return text + RenderDetails(report, timeline);
}

}  // namespace quorate::sim
