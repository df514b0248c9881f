#include "sim/report/likelihood.h"

#include <algorithm>

#include "absl/strings/str_format.h"
#include "sim/report/facts.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

constexpr std::uint64_t kNotableRisePercent = 20;
constexpr std::uint64_t kLikelyPercent = 50;
constexpr std::size_t kMaxStepBytes = 200;

// Finds what happened after `from_ns`, up to the point.
void DescribeRise(const Timeline& timeline, const std::string& group, std::int64_t from_ns,
                  LikelihoodPoint& point) {
  const auto first = std::ranges::upper_bound(timeline.steps, from_ns, {}, &TraceStep::ns);
  const auto end = std::ranges::upper_bound(timeline.steps, point.at_ns, {}, &TraceStep::ns);
  if (first == end) return;
  point.is_exact = first->ns == point.at_ns;
  std::vector<std::string> faults;
  for (const FaultSpan& fault : timeline.faults) {
    if (fault.begin_ns <= from_ns || fault.begin_ns > point.at_ns) continue;
    if (!point.is_exact) faults.clear();
    faults.push_back(fault.text);
    point.event =
        std::ranges::lower_bound(first, end - 1, fault.begin_ns, {}, &TraceStep::ns)->event;
  }
  point.is_fault = !faults.empty();
  point.step = JoinTexts(faults, "; ");
  if (point.is_fault) return;
  auto step = end - 1;
  while (step != first && AreAllRoutine(FactsOf(*step))) --step;
  point.event = step->event;
  point.step = Cat(step->node == 0 ? "" : Cat("n", step->node, " "),
                   DescribeFacts(FactsOf(*step), timeline.names, group));
}

std::string SummaryOf(const Likelihood& likelihood) {
  const LikelihoodPoint& start = likelihood.points.front();
  std::string text;
  if (start.percent >= kLikelyPercent) {
    text = Cat("The failure is likely from the start: ", start.percent,
               "% of the earliest branches have it.");
  }
  if (likelihood.turning_point == 0) return text;
  const LikelihoodPoint& point = likelihood.points[likelihood.turning_point];
  const LikelihoodPoint& before = likelihood.points[likelihood.turning_point - 1];
  const std::string rise = Cat(" (from ", before.percent, "% to ", point.percent, "%)");
  text += text.empty() ? "The failure became likely " : " It became more likely ";
  text += point.is_exact
              ? Cat("at event ", point.event, ", ", SecondsText(point.at_ns), rise, ": ")
              : Cat("between ", SecondsText(before.at_ns), " and ", SecondsText(point.at_ns), rise,
                    ". The last ", point.is_fault ? "fault" : "step", " in that time, at event ",
                    point.event, ": ");
  return text + CutText(Printable(point.step), 2 * kMaxStepBytes);
}

}  // namespace

Likelihood ExplainLikelihood(const Timeline& timeline, const std::string& group,
                             const std::map<std::int64_t, std::uint64_t>& failures,
                             std::uint64_t branches) {
  Likelihood likelihood;
  likelihood.branches = branches;
  std::vector<LikelihoodPoint>& points = likelihood.points;
  for (const auto& [at_ns, count] : failures) points.push_back({at_ns, count * 100 / branches});
  std::uint64_t largest_rise = 0;
  for (std::size_t i = 1; i < points.size(); ++i) {
    if (points[i].percent <= points[i - 1].percent + largest_rise) continue;
    largest_rise = points[i].percent - points[i - 1].percent;
    likelihood.turning_point = i;
  }
  for (std::size_t i = 1; i < points.size(); ++i) {
    if (i == likelihood.turning_point ||
        points[i].percent >= points[i - 1].percent + kNotableRisePercent)
      DescribeRise(timeline, group, points[i - 1].at_ns, points[i]);
  }
  likelihood.summary = SummaryOf(likelihood);
  return likelihood;
}

std::string RenderLikelihood(const Likelihood& likelihood) {
  constexpr std::uint64_t kPercentPerColumn = 5;
  std::string text = Cat("Probability of this failure, from ", likelihood.branches,
                         " branches after each time:\n");
  for (std::size_t i = 0; i < likelihood.points.size(); ++i) {
    const LikelihoodPoint& point = likelihood.points[i];
    std::string line = absl::StrFormat(
        "%c %3d.%06d s %3d%% %-20s %s", i > 0 && i == likelihood.turning_point ? '>' : ' ',
        point.at_ns / 1'000'000'000, point.at_ns / 1'000 % 1'000'000, point.percent,
        std::string(point.percent / kPercentPerColumn, '#'),
        CutText(Printable(point.step), kMaxStepBytes));
    line.erase(line.find_last_not_of(' ') + 1);
    text += line + "\n";
  }
  return Cat(text, "\n", likelihood.summary, "\n");
}

}  // namespace quorate::sim
