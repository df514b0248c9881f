#include "sim/cli/single_run.h"

#include <cstdio>

#include "sim/cli/bundled.h"
#include "sim/cli/outputs.h"
#include "sim/cli/record.h"
#include "sim/cli/report.h"
#include "sim/cli/story.h"
#include "sim/scenario/text.h"

namespace quorate::sim {

ExitCode CodeOfRun(const RunResult& result) {
  if (result.verdict == Verdict::kUnknown) return ExitCode::kUnknown;
  if (result.verdict != Verdict::kFail) return ExitCode::kPass;
  return result.violation && IsLiveness(result.violation->id) ? ExitCode::kLiveness
                                                              : ExitCode::kSafety;
}

absl::StatusOr<Scenario> LoadForOneRun(const OneRunArgs& args, const CliWorld& world,
                                       const std::vector<std::string>& outputs) {
  const absl::StatusOr<std::string> path =
      args.example.empty() ? args.path : ExamplePath(world, args.example);
  if (!path.ok()) return path.status();
  absl::StatusOr<Scenario> scenario = LoadScenario(*path);
  if (!scenario.ok()) return scenario;
  absl::Status status = Ablate(args.ablation, *scenario);
  if (status.ok()) status = CheckApart({*path}, outputs);
  for (const std::string& output : outputs) {
    if (status.ok()) status = CreateDirectoryOf(output);
  }
  if (!status.ok()) return status;
  if (args.announces_seed && !scenario->script)
    std::fputs("quorate-sim: using the default seed, 1; --seed N chooses another\n", stderr);
  return scenario;
}

std::string ScenarioLine(const Scenario& scenario, std::uint64_t seed) {
  return Cat("scenario     ", scenario.file, " (", Render(scenario.hash), ") seed ", seed, "\n");
}

TracedRun RunTraced(const Scenario& scenario, std::uint64_t seed, const CliWorld& world) {
  TracedRun run;
  LineStream trace([&run](std::string_view line) { run.reader.AddLine(line); });
  RunSettings settings;
  settings.trace = true;
  settings.trace_to = &trace;
  const RunConfig config = Draw(scenario, seed);
  run.result = world.simulate(scenario, config, seed, settings);
  if (run.result.violation) {
    const Timeline& timeline = run.reader.timeline();
    run.failure = ExplainFailure(timeline, *run.result.violation, ConditionsOf(config, timeline));
  }
  return run;
}

std::string PageOfRun(const TracedRun& run, const Scenario& scenario, std::uint64_t seed,
                      const CliWorld& world) {
  const RunResult& result = run.result;
  const PageHeading heading{
      Cat(scenario.name, scenario.script ? "" : Cat(", seed ", seed)),
      Cat("Verdict: ", NameOf(result.verdict), result.excuse.empty() ? "" : ": ",
          run.reader.timeline().names.Substitute(result.excuse)),
      Cat(Grouped(result.events), " events, digest ", Render(result.digest), ", commit ",
          world.commit, ".")};
  return RenderRunPage(run.reader.timeline(), run.failure, heading);
}

}  // namespace quorate::sim
