// `quorate-sim replay` and `quorate-sim report`: one run, in this process.
#include <cstdio>
#include <fstream>
#include <iostream>

#include "sim/cases/writer.h"
#include "sim/cli/cli.h"
#include "sim/cli/client_report.h"
#include "sim/cli/outputs.h"
#include "sim/cli/overview.h"
#include "sim/cli/record.h"
#include "sim/cli/report.h"
#include "sim/cli/single_run.h"
#include "sim/cli/story.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

// Tracing is slow, so only a run that failed is repeated with it.
std::string TellReplay(const ReplayArgs& args, const Scenario& scenario, const RunResult& result,
                       const FileSummary& file, const CliWorld& world) {
  if (args.digest_only) return Render(result.digest) + "\n";
  const bool explains = result.violation && !args.trace;
  const std::string head = Cat(explains ? RunTraced(scenario, args.seed, world).FailureText() : "",
                               ScenarioLine(scenario, args.seed));
  if (args.verbose || (result.violation && !explains)) return head + RenderResult(result, file);
  if (result.verdict != Verdict::kPass) return head + RenderVerdict(result);
  // Besides: the scenario, and the note on the default seed.
  return head + RenderPass(result, kPassingReplayLines - (args.announces_seed ? 2 : 1));
}

}  // namespace

ExitCode Replay(const ReplayArgs& args, const CliWorld& world) {
  const absl::StatusOr<Scenario> scenario = LoadForOneRun(args, world, {args.history, args.test});
  if (!scenario.ok()) return Refuse(std::string(scenario.status().message()));
  RunSettings settings;
  settings.trace = args.trace;
  settings.trace_to = args.trace ? &std::cout : nullptr;
  settings.commit = world.commit;
  settings.scenario = Render(scenario->hash);
  std::ofstream history;
  if (!args.history.empty()) {
    history.open(args.history, std::ios::binary | std::ios::trunc);
    if (!history) return Refuse(Cat(args.history, ": cannot be written"));
    settings.history_to = &history;
  }
  RecordedRun recording;
  std::ofstream test;
  if (!args.test.empty()) {
    test.open(args.test, std::ios::binary | std::ios::trunc);
    if (!test) return Refuse(Cat(args.test, ": cannot be written"));
    settings.steps = &recording;
  }
  RunResult result = world.simulate(*scenario, Draw(*scenario, args.seed), args.seed, settings);
  const ClientBounds exceeded = ExceededWriteGaps(result.clients, scenario->client_bounds);
  for (const std::string& miss : MissedClientBounds(result.clients, exceeded))
    result.warnings.push_back(miss);
  Summary summary({*scenario}, {}, 1);
  summary.Add({.seed = args.seed, .result = result});
  const FileSummary& file = summary.files().front();
  result.warnings.append_range(WarningsOfSchedule(file));
  std::cout.flush();
  if (!args.history.empty()) {
    history.close();
    if (!history) return Refuse(Cat(args.history, ": cannot be written"));
  }
  if (!args.test.empty()) {
    test << WriteEngineCase(recording);
    test.close();
    if (!test) return Refuse(Cat(args.test, ": cannot be written"));
  }
  std::fputs(TellReplay(args, *scenario, result, file, world).c_str(), stdout);
  std::fflush(stdout);
  if (args.verify && *args.verify != result.digest) {
    std::fprintf(stderr,
                 "quorate-sim: the digest is %s, not %s: the scenario or program differs (this is "
                 "commit %s), or the run is not deterministic\n",
                 Render(result.digest).c_str(), Render(*args.verify).c_str(), world.commit.c_str());
    return ExitCode::kNonDeterminism;
  }
  const ExitCode code = CodeOfRun(result);
  const bool is_doubtful = !WarningsOfResult(result).empty();
  return code == ExitCode::kPass && args.strict && is_doubtful ? ExitCode::kGate : code;
}

ExitCode Report(const ReportArgs& args, const CliWorld& world) {
  const absl::StatusOr<Scenario> scenario = LoadForOneRun(args, world, {args.html});
  if (!scenario.ok()) return Refuse(std::string(scenario.status().message()));
  absl::Status status = CheckWritable(args.html);
  if (!status.ok()) return Refuse(std::string(status.message()));
  const TracedRun run = RunTraced(*scenario, args.seed, world);
  const RunResult& result = run.result;
  status = WriteText(args.html, PageOfRun(run, *scenario, args.seed, world));
  if (!status.ok()) return Refuse(std::string(status.message()));
  std::fputs(Cat(run.FailureText(), ScenarioLine(*scenario, args.seed), RenderVerdict(result),
                 "page         ", args.html, "\n")
                 .c_str(),
             stdout);
  return CodeOfRun(result);
}

}  // namespace quorate::sim
