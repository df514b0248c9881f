#include "sim/scenario/aim_generator.h"

#include <algorithm>
#include <utility>

#include "sim/scenario/aim_commands.h"
#include "sim/scenario/aim_features.h"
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
    // Starting and healing a cluster cost as much as two protocols do.
    for (std::uint64_t more = dice_.Below(4); more > 0; --more) {
      const std::string next = DrawStep();
      if (std::ranges::all_of(steps, [&](const auto& earlier) { return CanFollow(next, earlier); }))
        steps.push_back(next);
    }
    DrawAimSettings(settings_, dice_);
    DrawCluster(steps);
    DrawNamespaces();
    const DistRule& timeout = settings_.At("cluster.options.election_timeout");
    run_.timeout_ns = HighestOf(timeout.max);
    settings_.Set("workload.timeout", dice_.LogBetween(run_.timeout_ns, 3 * run_.timeout_ns));
    run_.now_ns = std::max(run_.Timeouts(2), HighestOf(settings_.At("time.warm_up").mean));
    if (scenario_.programs.has_programs()) {
      // A user's program expects its keys and its nodes to stay, and the usual limits.
      std::erase_if(scenario_.aim.commands, [](const auto& name) { return name != "transfer"; });
    } else {
      settings_.Set("cluster.options.small_limits", R"({"one_of":[0,0.1,0.1,0.5]})");
      TurnFeaturesOn(run_);
    }
    for (const std::string& step : steps) AddProtocol(step, &step == &steps.back());
    EndChaos();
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
    return recipe.position == AimRecipe::Position::kAny || &recipe != &RecipeOf(first);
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

  static bool BeginsWithDataLoss(const std::string& step) {
    const std::string_view protocol = ProtocolOf(step);
    return protocol == "old_disk" || protocol == "fork_repair" || protocol == "rebuild" ||
           protocol == "log_repair";
  }

  void DrawCluster(const std::vector<std::string>& steps) {
    const bool needs_spare = std::ranges::any_of(steps, [this](const std::string& step) {
      return ProtocolOf(step) == "member_change" ||
             dice_.OneIn(ProtocolOf(step) == "absence" || ProtocolOf(step) == "old_disk" ? 3 : 12);
    });
    const std::uint32_t spares = Fix("cluster.spares", needs_spare ? 1 : 0);
    auto voters = dice_.Pick<std::uint32_t>({2, 3, 3, 3, 3, 3, 3, 3, 3, 3, 4, 5});
    // The fault model lets neither of two voters lose data.
    if (!scenario_.aim.is_over_budget && std::ranges::any_of(steps, BeginsWithDataLoss))
      voters = std::max(voters, 3U);
    // Among three voters, a majority without the recovering node is all the others.
    if (ProtocolOf(steps.front()) == "old_disk" && dice_.OneIn(4)) voters = 5;
    run_.nodes = Fix("cluster.nodes", std::min(voters + spares, 9U));
    run_.voters = run_.nodes - std::min(spares, run_.nodes - 1);
    run_.subject = run_.AnyVoter();
  }

  void DrawNamespaces() {
    std::vector<NamespaceConfig>& all = scenario_.namespaces;
    if (!settings_.IsGiven("cluster.namespaces") &&
        !settings_.IsGiven("cluster.extra_namespaces") && dice_.OneIn(4)) {
      const std::int64_t count = dice_.OneIn(8) ? dice_.LogBetween(3, 30) : 1;
      for (std::int64_t i = 1; i <= count; ++i)
        all.push_back({Cat("extra", i), dice_.OneIn(2) ? Mode::kEventual : Mode::kStrong});
      settings_.Set("cluster.late_namespaces", 1);
      settings_.SetBetween("workload.ops.drop_namespace", "1", "2", "0.8");
      settings_.SetBetween("cluster.options.rebalance_every", "50ms", "500ms", "0.5");
    }
    // Late ones are those at the other even positions.
    const bool has_late = HighestOf(settings_.At("cluster.late_namespaces").mean) > 0;
    const std::size_t any = dice_.Below(all.size());
    run_.name_space = any % 2 == 1 || !has_late ? any : 0;
    run_.mode = all[run_.name_space].mode;
  }

  void AddProtocol(const std::string& step, bool is_last) {
    if (dice_.OneIn(5)) LeaveWorkUnfinished(run_);
    run_.step = step;
    run_.is_in_any_group = false;
    // The engine gives up on a step after 1, 4 or 8 timeouts.
    run_.max_duration_ns =
        run_.Timeouts(dice_.OneIn(40) ? 24 : dice_.Pick<int>({2, 2, 2, 3, 5, 5, 6, 12}));
    const std::int64_t prepared_from_ns = run_.now_ns;
    std::int64_t length_ns = RecipeOf(step).start(run_);
    const std::size_t first_aimed = scenario_.aim.plan.size();
    const std::uint64_t pattern = dice_.Below(is_last ? 5 : 4);
    if (pattern == 0) AimAt(step, 2 + dice_.Below(2));
    if (pattern == 1) AimChain(step);
    if (pattern == 2) length_ns += AimHold(step);
    if (pattern == 3) length_ns += AimInterruption(step);
    if (pattern == 4) AimLoss(step);
    if (!dice_.OneIn(3))
      AimCommands(dice_.OneIn(2) ? scenario_.aim.plan[first_aimed] : AimAt(step, 0));
    if (dice_.OneIn(2)) {
      AimedStep& aimed = AimAt(step, 1);
      aimed.timing = AimedStep::Timing::kAtNewMark;
      aimed.skipped = dice_.Below(5);
    }
    end_ns_ = std::max(end_ns_, run_.now_ns + length_ns);
    // The next protocol may already be running when this one starts.
    const std::int64_t lead_ns = std::min(run_.timeout_ns, run_.now_ns - prepared_from_ns);
    run_.now_ns += dice_.OneIn(3) ? dice_.Between(0, lead_ns + length_ns / 4) - lead_ns
                                  : dice_.Between(length_ns / 3, length_ns);
    if (dice_.OneIn(3)) run_.subject = run_.AnyVoter();
  }

  // Each further command repeats the one before it, undoes it, or is any other.
  void AimCommands(AimedStep& aimed) {
    const OperatorCommand* command = DrawCommand();
    for (int count = dice_.Pick<int>({1, 2, 2, 2, 3, 3, 4}); count > 0 && command != nullptr;
         --count) {
      aimed.commands.emplace_back(command->name);
      run_.is_mode_certain &= command->topic != CommandTopic::kMode;
      run_.may_have_late_writes |=
          command->name == "allow_fallback" || command->name == "switch_without_member";
      // No change of members is sent within a client's timeout of the horizon.
      if (command->topic == CommandTopic::kMembers)
        end_ns_ = std::max(end_ns_, run_.now_ns + run_.Timeouts(4));
      const std::uint64_t next = dice_.Below(5);
      if (next == 0) continue;
      command = next < 3 && run_.Allows({command->undo}) ? &FindOperatorCommand(command->undo)
                                                         : DrawCommand();
    }
  }

  // Those about the protocol's own topic get a third of the draws. nullptr: none is possible.
  const OperatorCommand* DrawCommand() {
    const bool is_related = dice_.OneIn(3);
    std::vector<std::int64_t> weights;
    for (const OperatorCommand& command : OperatorCommands()) {
      const bool is_possible =
          run_.Allows({command.name}) &&
          (command.needs != CommandNeeds::kSpare || run_.nodes > run_.voters) &&
          (command.needs != CommandNeeds::kOtherNamespace || scenario_.namespaces.size() > 1);
      const bool is_favoured =
          is_related && command.topic == TopicOfProtocol(ProtocolOf(run_.step));
      weights.push_back(is_possible ? command.weight * (is_favoured ? 100 : 1) : 0);
    }
    if (std::ranges::max(weights) == 0) return nullptr;
    return &OperatorCommands()[PickWeighted(weights, dice_.Bits())];
  }

  // Each fault hits the recovery from the one before: the step's next attempt, or a later step.
  void AimChain(const std::string& step) {
    const std::vector<std::string> steps = StepsOf(ProtocolOf(step));
    auto at = static_cast<std::size_t>(std::ranges::find(steps, step) - steps.begin());
    for (int link = 0; link < 3;
         ++link, at = std::min<std::size_t>(at + dice_.Below(3), steps.size() - 1)) {
      AimedStep& aimed = AimAt(steps[at], 1 + dice_.Below(2));
      aimed.max_duration_ns = run_.Timeouts(2);
      if (link == 0) continue;
      aimed.timing = AimedStep::Timing::kAtStepAfterPrevious;
      aimed.skipped = 0;
    }
  }

  // The step stays open while timers fire and clients write, and perhaps another fault comes. Returns for how long.
  std::int64_t AimHold(const std::string& step) {
    AimedStep& aimed = AimAt(step, 1 + dice_.Below(2));
    aimed.length = AimedStep::Length::kMaximum;
    BeginWith(aimed, dice_.Pick<std::string>({"drop_messages", "drop_messages", "drop_messages",
                                              "disk_stall", "isolate"}));
    return aimed.max_duration_ns;
  }

  // A node is out of contact just long enough to be given up on, so the protocol starts over with its leftovers still in memory.
  std::int64_t AimInterruption(const std::string& step) {
    AimedStep& aimed = AimAt(step, 1);
    aimed.length = AimedStep::Length::kMaximum;
    aimed.max_duration_ns = run_.Timeouts(1, 2);
    BeginWith(aimed,
              dice_.Pick<std::string>({"isolate", "isolate", "pause", "clog", "disconnect"}));
    return aimed.max_duration_ns;
  }

  // The others have to finish without a node.
  void AimLoss(const std::string& step) {
    AimedStep& aimed = AimAt(step, 1 + dice_.Below(2));
    aimed.length = AimedStep::Length::kForGood;
    BeginWith(aimed, "crash");
  }

  void BeginWith(AimedStep& aimed, const std::string& fault) const {
    if (std::ranges::count(scenario_.aim.faults, fault) > 0) aimed.faults.front() = fault;
  }

  AimedStep& AimAt(const std::string& step, std::uint64_t faults) {
    AimedStep aimed{.step = step,
                    .from_ns = run_.now_ns,
                    .skipped = dice_.Below(FindProtocolStep(step).occurrences),
                    .name_space = run_.name_space,
                    .is_in_any_group = run_.is_in_any_group,
                    .subject = run_.subject,
                    .max_duration_ns = run_.max_duration_ns,
                    .seed = dice_.Bits()};
    while (aimed.faults.size() < faults && !scenario_.aim.faults.empty())
      aimed.faults.push_back(DrawFault());
    // Unlike a fault, a transfer changes the leader before the step is over.
    if (dice_.OneIn(6) && run_.Allows({"transfer"})) aimed.commands = {"transfer"};
    return scenario_.aim.plan.emplace_back(std::move(aimed));
  }

  // Half are drawn evenly, and half from those that most protocol bugs need.
  std::string DrawFault() {
    const std::vector<std::string>& allowed = scenario_.aim.faults;
    const auto common = dice_.Pick<std::string>(
        {"crash", "crash", "crash", "crash", "isolate", "isolate", "isolate", "damage", "damage",
         "disk_stall", "clog", "drop_messages", "drop_messages"});
    return dice_.OneIn(2) && std::ranges::count(allowed, common) > 0 ? common : dice_.Pick(allowed);
  }

  void EndChaos() {
    run_.now_ns = end_ns_ + run_.timeout_ns;
    // A switch to strong checks that every acknowledged write is kept.
    if ((run_.mode == Mode::kEventual || !run_.is_mode_certain) && dice_.OneIn(2)) {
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
  std::int64_t end_ns_ = 0;  // of the protocols, if no fault delays them
};

}  // namespace

Scenario PlanAimedRun(Scenario scenario, std::uint64_t seed) {
  if (scenario.aim.is_on() && scenario.aim.plan.empty()) AimGenerator(scenario, seed).Generate();
  return scenario;
}

}  // namespace quorate::sim
