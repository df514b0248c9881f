#include "sim/check/black_box.h"

#include <algorithm>
#include <utility>

#include "sim/history/version_check.h"
#include "sim/history/wgl.h"

namespace quorate::sim {
namespace {

History OfGroups(const History& history, const auto& is_chosen) {
  History chosen;
  chosen.header = history.header;
  chosen.based_eras = history.based_eras;
  for (const Operation& op : history.operations) {
    if (is_chosen(op)) chosen.operations.push_back(op);
  }
  return chosen;
}

}  // namespace

BlackBoxResult CheckBlackBox(const History& history, const CommittedEffects& effects,
                             const BlackBoxOptions& options, Verdicts& verdicts) {
  const auto is_judged = [&](const Operation& op) {
    return !options.groups || std::ranges::count(*options.groups, op.group) > 0;
  };
  if (!std::ranges::all_of(history.operations, is_judged))
    return CheckBlackBox(OfGroups(history, is_judged), effects, options, verdicts);
  BlackBoxResult seen;
  VersionCheckCounts counts;
  const std::optional<VersionFinding> finding = CheckVersions(history, &counts);
  verdicts.Count(Check::kVersionOrder, counts.operations);
  if (finding && !verdicts.PassesOver(Check::kVersionOrder)) {
    seen.violation = Violation{IdOf(Check::kVersionOrder), finding->rule + ": " + finding->what,
                               verdicts.event()};
  }
  if (!verdicts.found() && !finding && !options.search) return seen;
  const LinearizabilityResult search =
      CheckLinearizable(ProblemsOf(ResolveInfos(history, effects)), options.budget);
  verdicts.Count(Check::kSearch, search.components);
  if (search.verdict == SearchVerdict::kViolation && !seen.violation &&
      !verdicts.PassesOver(Check::kSearch)) {
    seen.violation = Violation{IdOf(Check::kSearch), search.counterexample, verdicts.event()};
  }
  seen.unknown = search.verdict == SearchVerdict::kUnknown;
  return seen;
}

}  // namespace quorate::sim
