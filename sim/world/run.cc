#include "sim/world/run.h"

#include <algorithm>
#include <string>
#include <utility>

#include "sim/cases/step_recorder.h"
#include "sim/check/black_box.h"
#include "sim/history/jsonl.h"
#include "sim/programs/client/request_figures.h"
#include "sim/world/warnings.h"
#include "sim/world/world.h"

namespace quorate::sim {
namespace {

BlackBoxResult CheckHistory(World& world, const RunConfig& config) {
  Shared& shared = world.shared();
  BlackBoxOptions options;
  options.groups = world.clients().Judged();
  options.search =
      config.script || Happens(config.checks.search_parts,
                               Prf(shared.seed.value, NameKey("checks.search"), kWholeRun, 0));
  options.budget =
      static_cast<std::uint64_t>(std::max<std::int64_t>(config.checks.search_steps, 1));
  const History& all = shared.recorder.history();
  const bool mixed =
      !shared.serial.based_eras().empty() ||
      std::any_of(all.operations.begin(), all.operations.end(),
                  [](const Operation& op) { return op.completion && op.completion->eventual; });
  if (!mixed) return CheckBlackBox(all, shared.serial.effects(), options, shared.verdicts);
  History strong = WithoutEventual(all);
  strong.based_eras = shared.serial.based_eras();
  return CheckBlackBox(strong, shared.serial.effects(), options, shared.verdicts);
}

Counters PassedOver(const Verdicts& verdicts) {
  Counters counters;
  for (std::size_t i = 0; i < kChecks; ++i) {
    const auto check = static_cast<Check>(i);
    const std::uint64_t times = verdicts.passed_over().of(check);
    if (times > 0) counters[IdOf(check)] = times;
  }
  return counters;
}

std::string TextOf(const CheckFailure& failure) {
  std::string file = failure.file;
  const std::size_t slash = file.rfind('/');
  if (slash != std::string::npos) file.erase(0, slash + 1);
  return std::string(failure.kind) + " " + failure.condition + " (" + file + ":" +
         std::to_string(failure.line) + ")";
}

}  // namespace

RunResult RunOnce(const Scenario& scenario, const RunConfig& config, std::uint64_t seed,
                  const RunSettings& settings) {
  InstallRunHandlers();
  RunResult result;
  World world(config, seed, settings);
  Shared& shared = world.shared();
  const RunGuard guard(shared.marks);
  BlackBoxResult seen;
  try {
    world.Run();
    // What clients saw is judged by what was acknowledged, which rests on the disks.
    if (shared.has_ghost_state() && !world.given_up() && !config.has_unrecorded_writes())
      seen = CheckHistory(world, config);
  } catch (const RunAborted& aborted) {
    shared.verdicts.Report(Check::kAssertion, TextOf(aborted.failure));
  }
  // A recorded run with all checks may well be inside the model.
  if (config.has_weaker_promise() || (config.budget.over_budget && !config.script))
    result.beyond_model = config.has_weaker_promise() ? kByWeakerPromise : kByAllChecks;
  result.checked = world.Checked();
  result.injected = world.Injected();
  result.aimed = world.AimedPairs();
  result.ignored = PassedOver(shared.verdicts);
  result.marks = world.phases().Marks();
  result.states = world.States();
  result.sightings = world.Sightings();
  result.operations = world.Operations();
  result.outcomes = world.Outcomes();
  result.clients = shared.client_statistics.Figures();
  result.warnings = WarningsOfScenario(scenario);
  if (!config.checks.invariants)
    result.warnings.emplace_back("checks.invariants is \"none\", so most checks are off");
  Programs* const programs = world.clients().programs();
  if (programs != nullptr) programs->Finish(result.warnings);
  if (!world.phases().is_in_chaos()) {
    const auto is_reached = [](const auto& pair) { return pair.second > 0; };
    if (config.aim.is_on() && std::ranges::none_of(result.aimed, is_reached)) {
      result.warnings.emplace_back(
          "no aimed fault was injected: the step was not reached before time.horizon, or the "
          "budget forbids the faults");
    }
    ChaosOutcome outcome{world.phases().had_leader(), result.clients};
    outcome.had_namespaces = !world.clients().awaits_namespaces();
    if (programs != nullptr) outcome.programs_ended_ns = programs->clients_ended_ns();
    for (std::string& warning : WarningsOfRun(config, outcome))
      result.warnings.push_back(std::move(warning));
  }
  result.events = shared.events;
  result.virtual_ns = shared.now();
  result.digest = shared.trace.digest();
  result.violation = shared.verdicts.first();
  if (!result.violation) {
    result.violation = seen.violation;
  } else if (seen.violation) {
    result.violation->what += "; clients could see it (" + seen.violation->id + ")";
  }
  if (programs != nullptr) {
    if (shared.recording != nullptr)
      CountProgramSteps(config.programs.clients, shared.recording->programs.steps,
                        result.operations);
    const bool is_over = programs->clients_ended_ns() != INT64_MAX;
    result.hazards =
        shared.program_monitor->Conclude(is_over ? ClientsEnd::kExited : ClientsEnd::kCutShort);
  }
  if (result.violation) {
    result.verdict = Verdict::kFail;
  } else if (programs != nullptr && !programs->error().ok()) {
    result.verdict = Verdict::kUnknown;
    result.program_error = programs->error();
    result.excuse = std::string(programs->error().message());
  } else if (world.given_up()) {
    result.verdict = Verdict::kUnknown;
    result.excuse = "given up after " + std::to_string(shared.events) + " events";
  } else if (seen.unknown) {
    result.verdict = Verdict::kUnknown;
    result.excuse = "the search for an order ran out of its budget";
  } else {
    result.verdict = Verdict::kPass;
  }
  if (settings.resolve) result.resolved = world.Resolved();
  if (settings.steps != nullptr) {
    RecordedRun& run = *settings.steps;
    run.options = config.cluster.options;
    run.violation = result.violation;
    run.scenario = scenario.file;
    run.scenario_hash = settings.scenario;
    run.seed = seed;
    run.commit = settings.commit;
  }
  if (settings.history_to != nullptr) {
    History history = shared.recorder.history();
    history.based_eras = shared.serial.based_eras();
    *settings.history_to << WriteHistory(history);
  }
  return result;
}

}  // namespace quorate::sim
