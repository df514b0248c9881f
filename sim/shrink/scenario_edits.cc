#include "sim/shrink/scenario_edits.h"

#include <utility>

#include "sim/scenario/ablation.h"
#include "sim/scenario/value.h"

namespace quorate::sim {
namespace {

bool MakeConstant(DistRule& rule) {
  if (rule.kind == DistKind::kFixed) return false;
  if (rule.kind == DistKind::kUniform || rule.kind == DistKind::kLog)
    rule.mean.low = rule.mean.high = (LowestOf(rule.min) + HighestOf(rule.max)) / 2;
  rule.kind = DistKind::kFixed;
  rule.min = rule.max = rule.mean;
  return true;
}

bool HalveRate(DrawRule& rate) {
  constexpr std::int64_t kTwoPerSecond = 2'000'000;
  if (HighestOf(rate) < kTwoPerSecond) return false;
  rate.low -= rate.low / 2;
  rate.high -= rate.high / 2;
  for (std::int64_t& option : rate.options) option -= option / 2;
  return true;
}

}  // namespace

std::vector<ScenarioEdit> EditsOf(const Scenario& scenario) {
  std::vector<ScenarioEdit> edits;
  std::vector<ScenarioEdit> removals;
  for (std::size_t i = 0; i < Fields().size(); ++i) {
    const Field& field = Fields()[i];
    if (std::holds_alternative<PerEventOfEntity>(field.target)) {
      edits.emplace_back([i](Scenario& it) { return MakeConstant(it.settings[i].value); });
    } else if (field.path == "workload.rate") {
      edits.emplace_back([i](Scenario& it) { return HalveRate(it.settings[i].value.mean); });
    } else if (scenario.settings[i] != DefaultOf(field) && !field.share &&
               !field.path.starts_with("cluster.") && ReadWithout(field.path).ok()) {
      removals.emplace_back(
          [i](Scenario& it) { return std::exchange(it.settings[i], {}) != Setting(); });
    }
  }
  // An entry keeps its position, because that keys the draws of the others.
  for (std::size_t i = scenario.schedule.size(); i-- > 0;)
    edits.emplace_back(
        [i](Scenario& it) { return std::exchange(it.schedule[i].off_parts, kWhole) != kWhole; });
  edits.insert(edits.end(), removals.begin(), removals.end());
  return edits;
}

}  // namespace quorate::sim
