// `quorate-sim why`: branches a failing run at many times, to find the step at which the failure became likely.
#include <algorithm>
#include <chrono>
#include <cstdio>
#include <nlohmann/json.hpp>
#include <set>

#include "sim/cli/interrupt.h"
#include "sim/cli/outputs.h"
#include "sim/cli/overview.h"
#include "sim/cli/pool.h"
#include "sim/cli/single_run.h"
#include "sim/explore/probability_curve.h"
#include "sim/scenario/text.h"
#include "sim/shrink/fingerprint.h"

namespace quorate::sim {
namespace {

// Enough for all points to take well under a minute on two cores.
std::uint64_t DefaultBranchesOf(std::uint64_t events) {
  constexpr std::uint64_t kEventBudget = 4'000'000;
  return std::clamp<std::uint64_t>(kEventBudget / ProbabilityCurve::kMaxPoints / (events + 1'000),
                                   10, 100);
}

ProbabilityCurve EmptyCurveOf(const Timeline& timeline, std::uint64_t branches,
                              std::int64_t chaos_end_ns) {
  std::set<std::int64_t> moments = {0};
  for (const TraceStep& step : timeline.steps) moments.insert(step.ns);
  std::set<std::int64_t> fault_times;
  for (const FaultSpan& fault : timeline.faults) fault_times.insert(fault.begin_ns);
  return {{moments.begin(), moments.end()}, fault_times, branches, chaos_end_ns};
}

class BranchRunner {
 public:
  // `original` has failed.
  BranchRunner(const WhyArgs& args, const Scenario& scenario, const RunResult& original,
               const Violation& violation, const CliWorld& world)
      : args_(args), scenario_(scenario), world_(world), wanted_(FingerprintOf(violation)) {
    const std::uint64_t events = ShortenWaits(original);
    branches_ = args.branches > 0 ? args.branches : DefaultBranchesOf(events);
    // A much later failure of the same check has another cause.
    settings_.most_events = events + events / 2 + 1'000;
  }

  std::uint64_t branches() const { return branches_; }

  // nullopt: the time ran out, or the user interrupted.
  std::optional<std::uint64_t> CountFailures(std::int64_t at_ns,
                                             std::chrono::milliseconds time_left) const {
    if (time_left.count() <= 0) return std::nullopt;
    TaskList tasks;
    tasks.count = branches_;
    // Every point uses the same salts, which makes the differences between points less noisy.
    tasks.at = [&](std::uint64_t i) {
      return Task{i, 0, args_.seed, scenario_.variation.With({BranchKind::kThinned, at_ns, i})};
    };
    std::uint64_t failures = 0;
    PoolWork work;
    work.run = [&](const Task& task) {
      RunConfig config = Draw(scenario_, task.seed);
      config.branches = task.variation.branches;
      RunRecord record;
      record.result = world_.simulate(scenario_, config, task.seed, settings_);
      return record;
    };
    work.deliver = [&](const RunRecord& record) {
      if (record.result.violation && FingerprintOf(*record.result.violation) == wanted_) ++failures;
      return Continue::kYes;
    };
    work.progress = [](std::uint64_t) {};
    PoolLimits limits;
    limits.jobs = args_.jobs > 0 ? args_.jobs : Cores();
    limits.time_limit = time_left;
    if (RunAll(tasks, limits, work).value_or(0) < branches_) return std::nullopt;
    return failures;
  }

 private:
  // A stuck cluster fails only after minutes of simulated time. If the run fails in the same way with a short deadline, the
  // branches use that too. Returns the events of the failing run.
  std::uint64_t ShortenWaits(const RunResult& original) {
    constexpr std::int64_t kElectionTimeouts = 10;
    const RunConfig config = Draw(scenario_, args_.seed);
    RunSettings impatient;
    impatient.max_healing_wait_ns =
        kElectionTimeouts * config.cluster.options.election_timeout_max.ns;
    for (; config.time.horizon_ns + 2 * impatient.max_healing_wait_ns < original.virtual_ns;
         impatient.max_healing_wait_ns *= 3) {
      const RunResult result = world_.simulate(scenario_, config, args_.seed, impatient);
      if (!result.violation || FingerprintOf(*result.violation) != wanted_) continue;
      if (result.events == original.events) break;
      settings_ = impatient;
      return result.events;
    }
    return original.events;
  }

  const WhyArgs& args_;
  const Scenario& scenario_;
  const CliWorld& world_;
  const Fingerprint wanted_;
  std::uint64_t branches_ = 0;
  RunSettings settings_;
};

std::string LikelihoodJson(const Likelihood& likelihood, const Violation& violation,
                           bool is_complete) {
  nlohmann::ordered_json json = {
      {"quorate_sim_why", 1},     {"checker", violation.id},
      {"event", violation.event}, {"branches", likelihood.branches},
      {"complete", is_complete},  {"summary", likelihood.summary},
      {"turning_point", nullptr}, {"points", nlohmann::ordered_json::array()}};
  for (const LikelihoodPoint& point : likelihood.points) {
    nlohmann::ordered_json entry = {{"at_ns", point.at_ns}, {"percent", point.percent}};
    if (!point.step.empty()) {
      entry.update({{"event", point.event},
                    {"step", point.step},
                    {"fault", point.is_fault},
                    {"exact", point.is_exact}});
    }
    json["points"].push_back(std::move(entry));
  }
  if (likelihood.turning_point > 0)
    json["turning_point"] = json["points"][likelihood.turning_point];
  return json.dump(2, ' ', false, nlohmann::ordered_json::error_handler_t::replace) + "\n";
}

}  // namespace

ExitCode Why(const WhyArgs& args, const CliWorld& world) {
  using std::chrono::steady_clock;
  const steady_clock::time_point deadline =
      steady_clock::now() + std::chrono::seconds(args.deadline_s);
  const absl::StatusOr<Scenario> scenario = LoadForOneRun(args, world, {args.html, args.json});
  absl::Status status = scenario.status();
  for (const std::string& output : {args.html, args.json}) {
    if (!output.empty()) status.Update(CheckWritable(output));
  }
  if (!status.ok()) return Refuse(std::string(status.message()));
  if (scenario->script && scenario->script->programs.clients > 0) {
    return Refuse(
        Cat(scenario->file,
            ": is a recording of programs, which `why` cannot branch: with other faults they would "
            "send other "
            "commands. Give it to `",
            world.program,
            " test` with the programs; its story.txt names the faults that the failure needs"));
  }
  TracedRun run = RunTraced(*scenario, args.seed, world);
  if (!run.result.violation || !run.failure) {
    return Refuse(Cat(scenario->file, ": seed ", args.seed, " does not fail (",
                      NameOf(run.result.verdict), "): there is nothing to explain"));
  }
  const InterruptGuard guard;
  const BranchRunner runner(args, *scenario, run.result, *run.result.violation, world);
  ProbabilityCurve curve = EmptyCurveOf(run.reader.timeline(), runner.branches(),
                                        Draw(*scenario, args.seed).time.horizon_ns);
  while (const std::optional<std::int64_t> moment = curve.NextMoment()) {
    const std::optional<std::uint64_t> failures = runner.CountFailures(
        *moment,
        std::chrono::duration_cast<std::chrono::milliseconds>(deadline - steady_clock::now()));
    if (!failures) break;
    curve.Add(*moment, *failures);
  }
  const bool is_complete = !curve.NextMoment();
  if (!is_complete && curve.Points().size() == 1) {
    Refuse("no point was measured; give a longer --deadline, or shrink the run first");
    return Interrupted() ? ExitCode::kInterrupted : ExitCode::kOutOfTime;
  }
  const Likelihood& likelihood = run.failure->likelihood.emplace(ExplainLikelihood(
      run.reader.timeline(), run.failure->slice.group, curve.Points(), runner.branches()));
  if (!args.html.empty())
    status = WriteText(args.html, PageOfRun(run, *scenario, args.seed, world));
  if (!args.json.empty())
    status.Update(
        WriteText(args.json, LikelihoodJson(likelihood, *run.result.violation, is_complete)));
  std::fputs(
      Cat(run.FailureText(), RenderLikelihood(likelihood),
          is_complete ? "" : "The search ended early; a longer --deadline narrows it down.\n", "\n",
          ScenarioLine(*scenario, args.seed), RenderVerdict(run.result))
          .c_str(),
      stdout);
  if (!status.ok()) return Refuse(std::string(status.message()));
  return Interrupted() ? ExitCode::kInterrupted : CodeOfRun(run.result);
}

}  // namespace quorate::sim
