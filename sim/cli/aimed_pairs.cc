#include "sim/cli/aimed_pairs.h"

#include <algorithm>

#include "sim/cli/report.h"
#include "sim/report/text.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

struct FaultsAtStep {
  std::vector<std::string> reached;
  std::vector<std::string> missing;
};

std::map<std::string, FaultsAtStep> FaultsByStep(const Counters& pairs) {
  std::map<std::string, FaultsAtStep> steps;
  for (const auto& [pair, count] : pairs) {
    const std::size_t space = pair.find(' ');
    FaultsAtStep& faults = steps[pair.substr(0, space)];
    (count > 0 ? faults.reached : faults.missing).push_back(pair.substr(space + 1));
  }
  return steps;
}

}  // namespace

std::string SummarizeAimedPairs(const Counters& pairs) {
  const std::map<std::string, FaultsAtStep> steps = FaultsByStep(pairs);
  std::size_t reached_pairs = 0;
  std::size_t reached_steps = 0;
  for (const auto& [step, faults] : steps) {
    reached_pairs += faults.reached.size();
    reached_steps += faults.reached.empty() ? 0 : 1;
  }
  return Cat(Grouped(reached_pairs), " of ", Counted(pairs.size(), "pair"),
             " of step and fault or command reached, at ", reached_steps, " of ",
             Counted(steps.size(), "step"));
}

std::string RenderAimedPairs(const Counters& pairs) {
  constexpr std::size_t kStepWidth = 36;
  if (pairs.empty()) return "";
  std::string text = Cat("\naimed: ", SummarizeAimedPairs(pairs), "\n");
  for (const auto& [step, faults] : FaultsByStep(pairs)) {
    const auto& [reached, missing] = faults;
    std::string line = Cat("  ", step, " ");
    line.resize(std::max(line.size(), kStepWidth), ' ');
    line += Cat(reached.size(), " of ", reached.size() + missing.size());
    if (!reached.empty() && !missing.empty()) {
      line += reached.size() < missing.size() ? Cat(": ", JoinTexts(reached, ", "))
                                              : Cat(": all but ", JoinTexts(missing, ", "));
    }
    text += Cat(Printable(line), "\n");
  }
  return text;
}

}  // namespace quorate::sim
