#include "sim/scenario/aim_generator.h"

#include <algorithm>
#include <utility>

#include "sim/scenario/aim_recipes.h"
#include "sim/scenario/protocol_steps.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

class AimGenerator {
 public:
  AimGenerator(Scenario& scenario, std::uint64_t seed) : scenario_(scenario), dice_(seed) {}

  void Generate() {
    std::vector<std::string> steps = {DrawStep()};
    if (dice_.OneIn(2)) {
      const std::string second = DrawStep();
      if (CanFollow(second, steps[0])) steps.push_back(second);
    }
    DrawAimSettings(settings_, dice_);
    DrawCluster(steps);
    DrawNamespaces();
    const DistRule& timeout = settings_.At("cluster.options.election_timeout");
    run_.timeout_ns = HighestOf(timeout.max);
    settings_.Set("workload.timeout", dice_.LogBetween(run_.timeout_ns, 3 * run_.timeout_ns));
    run_.now_ns = std::max(run_.Timeouts(2), HighestOf(settings_.At("time.warm_up").mean));
    max_duration_ns_ = run_.Timeouts(dice_.OneIn(12) ? 24 : 5);
    for (const std::string& step : steps) AddProtocol(step);
    EndChaos();
    if (MayUseLocks() && dice_.OneIn(12)) settings_.Set("workload.lock_clients", 3);
  }

 private:
  std::vector<std::string> StepsOf(std::string_view protocol) const {
    std::vector<std::string> steps = scenario_.aim.steps;
    std::erase_if(steps, [&](const std::string& step) { return ProtocolOf(step) != protocol; });
    return steps;
  }

  std::string DrawStep() {
    std::vector<std::int64_t> weights;
    for (const AimRecipe& recipe : AimRecipes())
      weights.push_back(StepsOf(recipe.protocol).empty() ? 0 : recipe.weight);
    return dice_.Pick(StepsOf(AimRecipes()[PickWeighted(weights, dice_.Bits())].protocol));
  }

  static const AimRecipe& RecipeOf(std::string_view step) {
    const auto recipe = std::ranges::find(AimRecipes(), ProtocolOf(step), &AimRecipe::protocol);
    REQUIRE(recipe != AimRecipes().end());
    return *recipe;
  }

  static bool CanFollow(std::string_view second, std::string_view first) {
    const AimRecipe& recipe = RecipeOf(second);
    return recipe.position == AimRecipe::Position::kAny ||
           (recipe.position == AimRecipe::Position::kOnce && &recipe != &RecipeOf(first));
  }

  // The schedule names nodes, so their number must not be drawn again.
  std::uint32_t Fix(std::string_view path, std::int64_t unless_given) {
    if (scenario_.zones.empty() || path != "cluster.nodes") settings_.Set(path, unless_given);
    DrawRule& rule = settings_.At(path).mean;
    const std::int64_t value = PerEntity(rule, dice_.Bits(), NameKey(path)).At(kWholeRun);
    rule = {};
    rule.low = rule.high = value;
    return static_cast<std::uint32_t>(value);
  }

  void DrawCluster(const std::vector<std::string>& steps) {
    const bool needs_spare = std::ranges::any_of(
        steps, [](const std::string& step) { return ProtocolOf(step) == "member_change"; });
    const std::uint32_t spares = Fix("cluster.spares", needs_spare ? 1 : 0);
    const auto voters = dice_.Pick<std::uint32_t>({3, 3, 3, 3, 3, 3, 4, 5});
    run_.nodes = Fix("cluster.nodes", std::min(voters + spares, 9U));
    run_.voters = run_.nodes - std::min(spares, run_.nodes - 1);
    run_.subject = run_.AnyVoter();
  }

  void DrawNamespaces() {
    std::vector<NamespaceConfig>& all = scenario_.namespaces;
    if (!settings_.IsGiven("cluster.namespaces") &&
        !settings_.IsGiven("cluster.extra_namespaces") && dice_.OneIn(4)) {
      const std::int64_t count = dice_.OneIn(5) ? dice_.LogBetween(4, 30) : 1;
      for (std::int64_t i = 1; i <= count; ++i)
        all.push_back({Cat("extra", i), dice_.OneIn(2) ? Mode::kEventual : Mode::kStrong});
      settings_.SetBetween("workload.ops.drop_namespace", "1", "2", "0.8");
    }
    // Those at the other even positions are created late.
    const std::size_t any = dice_.Below(all.size());
    run_.name_space = any % 2 == 1 ? any : 0;
    run_.mode = all[run_.name_space].mode;
  }

  void AddProtocol(const std::string& step) {
    const AimRecipe& recipe = RecipeOf(step);
    run_.step = step;
    run_.is_in_any_group = false;
    const std::int64_t length_ns = recipe.start(run_);
    const std::uint64_t faults = 2 + dice_.Below(2);
    AimAt(step, faults);
    // What the first faults leave behind shows at another step.
    if (faults == 2) AimAt(dice_.Pick(StepsOf(recipe.protocol)), 1);
    end_ns_ = std::max(end_ns_, run_.now_ns + length_ns);
    run_.now_ns += dice_.Between(0, length_ns + run_.timeout_ns);
    if (dice_.OneIn(3)) run_.subject = run_.AnyVoter();
  }

  void AimAt(const std::string& step, std::uint64_t faults) {
    AimedStep aimed{.step = step,
                    .from_ns = run_.now_ns,
                    .skipped = dice_.Below(FindProtocolStep(step).occurrences),
                    .name_space = run_.name_space,
                    .is_in_any_group = run_.is_in_any_group,
                    .subject = run_.subject,
                    .max_duration_ns = max_duration_ns_,
                    .seed = dice_.Bits()};
    while (aimed.faults.size() < faults && !scenario_.aim.faults.empty())
      aimed.faults.push_back(DrawFault());
    scenario_.aim.plan.push_back(std::move(aimed));
  }

  // Half are drawn evenly, and half from those that most protocol bugs need.
  std::string DrawFault() {
    const std::vector<std::string>& allowed = scenario_.aim.faults;
    const auto common =
        dice_.Pick<std::string>({"crash", "crash", "crash", "crash", "isolate", "isolate",
                                 "isolate", "damage", "damage", "disk_stall", "clog"});
    return dice_.OneIn(2) && std::ranges::count(allowed, common) > 0 ? common : dice_.Pick(allowed);
  }

  // Locks need the default namespace to stay strong, and replace the clients of connections.
  bool MayUseLocks() const {
    const auto switches = [](const ScheduleEntry& entry) {
      const auto* const request = std::get_if<OperationAction>(&entry.action);
      return request != nullptr && request->op == ScheduledOp::kSwitchMode;
    };
    return std::ranges::none_of(scenario_.schedule, switches) &&
           !settings_.IsGiven("workload.ops.switch_mode") &&
           !settings_.IsGiven("workload.connections.clients");
  }

  void EndChaos() {
    run_.now_ns = end_ns_ + max_duration_ns_ * 3 / 4;
    // A switch to strong checks that every acknowledged write is kept.
    if (run_.mode == Mode::kEventual && dice_.OneIn(2)) {
      run_.Switch(Mode::kStrong);
      run_.now_ns += run_.timeout_ns;
    }
    const auto time_of = [](const ScheduleEntry& entry) {
      const AtTime* const at = std::get_if<AtTime>(&entry.when);
      return at == nullptr ? 0 : at->at_ns;
    };
    for (const ScheduleEntry& entry : scenario_.schedule)
      run_.now_ns = std::max(run_.now_ns, time_of(entry) + run_.timeout_ns);
    settings_.Set("time.horizon", std::min(run_.now_ns, kDayNs));
    const std::int64_t horizon_ns = LowestOf(settings_.At("time.horizon").mean);
    std::erase_if(scenario_.schedule, [&](const auto& one) { return time_of(one) > horizon_ns; });
  }

  Scenario& scenario_;
  AimDice dice_;
  AimSettings settings_{scenario_};
  AimedRunDraft run_{scenario_, settings_, dice_};
  std::int64_t max_duration_ns_ = 0;
  std::int64_t end_ns_ = 0;  // of the protocols, if no fault delays them
};

}  // namespace

Scenario PlanAimedRun(Scenario scenario, std::uint64_t seed) {
  if (scenario.aim.is_on() && scenario.aim.plan.empty()) AimGenerator(scenario, seed).Generate();
  return scenario;
}

}  // namespace quorate::sim
