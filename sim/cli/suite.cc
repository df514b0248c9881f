// `quorate-sim run`, `explore` and `test`: many simulations, one table.
#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <deque>
#include <filesystem>
#include <set>
#include <system_error>

#include "engine/base/prf.h"
#include "sim/cli/bundled.h"
#include "sim/cli/cli.h"
#include "sim/cli/corpus.h"
#include "sim/cli/file_order.h"
#include "sim/cli/interrupt.h"
#include "sim/cli/narrate.h"
#include "sim/cli/outputs.h"
#include "sim/cli/overview.h"
#include "sim/cli/pool.h"
#include "sim/cli/report.h"
#include "sim/cli/shrink.h"
#include "sim/cli/story.h"
#include "sim/cli/summary.h"
#include "sim/cli/twins.h"
#include "sim/programs/host/program_date.h"
#include "sim/programs/host/program_runs.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t kShortStoryLines = 34;  // leaves a single run within 60 lines
// An exploration plans each run from all but the last so many, so that its result does not depend on the number of workers.
constexpr std::uint64_t kExplorationWindow = 64;
constexpr const char* kDefaultOut = "quorate-sim-failures";

// Files as they are, folders as all *.json below them, in the order of their names.
absl::StatusOr<std::vector<std::string>> FilesOf(const std::vector<std::string>& paths) {
  std::vector<std::string> files;
  for (const std::string& path : paths) {
    std::error_code error;
    if (!fs::is_directory(path, error)) {
      files.push_back(path);
      continue;
    }
    std::vector<std::string> found;
    for (fs::recursive_directory_iterator at(path, error), end; !error && at != end;
         at.increment(error)) {
      if (at->path().extension() == ".json" && !at->is_directory(error))
        found.push_back(at->path().string());
    }
    if (error) return absl::InvalidArgumentError(Cat(path, ": cannot be read"));
    if (found.empty())
      return absl::InvalidArgumentError(Cat(path, ": no *.json files in this directory"));
    std::sort(found.begin(), found.end());
    files.insert(files.end(), found.begin(), found.end());
  }
  return files;
}

std::uint64_t JobsOf(const RunArgs& args) { return args.jobs > 0 ? args.jobs : Cores(); }

// Numbers i below `args.seeds` with i mod shards == shard.
std::uint64_t TasksOf(const RunArgs& args) {
  if (args.shard >= args.seeds) return 0;
  return (args.seeds - args.shard - 1) / args.shards + 1;
}

std::string SpanOf(std::uint64_t seconds) {
  // More than that is longer than anybody waits.
  const std::uint64_t most = 1'000 * std::uint64_t{3'600};
  return RenderSpan(static_cast<std::int64_t>(std::min(seconds, most)) * 1'000'000'000);
}

class Progress {
 public:
  Progress(std::uint64_t total, const RunArgs& args)
      : total_(total),
        time_limit_s_(args.time_limit_s),
        is_timed_(args.explores && !args.seeds_given && args.time_limit_s > 0),
        shown_(!args.quiet && isatty(STDERR_FILENO) == 1),
        start_(std::chrono::steady_clock::now()) {}
  void Show(std::uint64_t done, const Summary& summary) const {
    if (!shown_) return;
    std::uint64_t left = done == 0 ? 0 : Milliseconds() * ((total_ - done) / done) / 1'000;
    if (is_timed_) left = time_limit_s_ - std::min(time_limit_s_, Milliseconds() / 1'000);
    const std::string runs =
        is_timed_ ? Counted(done, "run") : Cat(Grouped(done), " of ", Counted(total_, "run"));
    std::fprintf(stderr, "\r%s, %s failed, %s events a second, about %s left \x1b[K", runs.c_str(),
                 Grouped(summary.failures()).c_str(),
                 Grouped(PerSecond(summary.events(), Milliseconds())).c_str(),
                 done == 0 ? "?" : SpanOf(left).c_str());
  }
  void Clear() const {
    if (shown_) std::fputs("\r\x1b[K", stderr);
  }
  std::uint64_t Milliseconds() const {
    return static_cast<std::uint64_t>(std::chrono::duration_cast<std::chrono::milliseconds>(
                                          std::chrono::steady_clock::now() - start_)
                                          .count());
  }

 private:
  std::uint64_t total_;
  std::uint64_t time_limit_s_;
  bool is_timed_;  // the time limit is the budget
  bool shown_;
  std::chrono::steady_clock::time_point start_;
};

class Suite {
 public:
  Suite(const RunArgs& args, const CliWorld& world, std::vector<Scenario> scenarios)
      : args_(args),
        world_(world),
        scenarios_(std::move(scenarios)),
        summary_(scenarios_,
                 {world.program, ReleaseNumber(), world.commit, OptionsOf(args.ablation),
                  args.example, args.explores, OptionsOf(args.programs)},
                 args.seeds),
        first_seed_(args.first_seed.value_or(world.fresh_seed)) {
    if (args.sharded) summary_.set_shard({args.shard, args.shards});
    if (args.strict) summary_.set_strict();
  }

  ExitCode Run() {
    const InterruptGuard guard;
    Corpus corpus(args_.corpus, scenarios_, {args_.shard, args_.shards});
    if (args_.explores) {
      absl::StatusOr<std::vector<RunPlan>> kept = corpus.Load(TasksOf(args_) / 4);
      if (!kept.ok()) return Refuse(std::string(kept.status().message()));
      explorer_.emplace(scenarios_, *std::move(kept));
      for (std::uint64_t i = 0; i < kExplorationWindow; ++i) PlanExploredRun();
    }
    absl::Status status = has_programs() ? TryPrograms() : absl::OkStatus();
    if (status.ok() && !stopped_) status = RunAllTasks();
    if (!not_started_.empty()) return Refuse(Printable(not_started_));
    if (status.ok() && !Interrupted()) status = RunTwins();
    if (!status.ok()) {
      std::fprintf(stderr, "quorate-sim: %s\n", std::string(status.message()).c_str());
      return ExitCode::kSimulatorBug;
    }
    if (Interrupted()) summary_.set_interrupted();
    // First of all: what comes next takes its time, and may be ended.
    const absl::Status early = WriteReports(args_, summary_, first_seed_);
    if (!early.ok()) return Refuse(std::string(early.message()));
    TellResult();
    if (has_programs() && !args_.quiet) TellRerunsWithoutFaults();
    status = explorer_ ? corpus.Save(explorer_->Corpus(Corpus::kMaxRuns)) : absl::OkStatus();
    status.Update(LeaveArtifacts());
    std::fflush(stdout);
    if (!status.ok()) {
      const ExitCode refused = Refuse(std::string(status.message()));
      return summary_.exit_code() == ExitCode::kPass ? refused : summary_.exit_code();
    }
    return summary_.exit_code();
  }

 private:
  bool has_programs() const { return args_.programs.has_programs(); }

  void SetPrograms(const ProgramCommands& programs) {
    for (Scenario& scenario : scenarios_) scenario.programs = programs;
    summary_.set_programs(OptionsOf(programs));
  }

  // The first run twice, so that a program that cannot work ends the suite at once.
  absl::Status TryPrograms() {
    SetPrograms(WithDefaultDate(scenarios_));
    std::vector<RunRecord> records;
    PoolWork work;
    work.run = [this](const Task& task) { return RunTask(task); };
    work.deliver = [&](const RunRecord& record) {
      return records.emplace_back(record).end == RunEnd::kFinished &&
                     MustRepeat(args_.programs, record)
                 ? Continue::kYes
                 : Continue::kNo;
    };
    work.progress = [](std::uint64_t) {};
    const TaskList twice{TasksOf(args_) == 0 || args_.programs.is_paced ? 0U
                         : args_.programs.is_concurrent                 ? 1U
                                                                        : 2U,
                         [this](std::uint64_t) { return TaskAt(0); }};
    const absl::StatusOr<std::uint64_t> done = RunAll(twice, Limits(), work);
    if (!done.ok() || records.empty()) return done.status();
    if (args_.programs.date_ms.value_or(kRealDate) == kRealDate)
      SetPrograms(FitToRealClocks(scenarios_[0].programs, records[0].recording));
    if (scenarios_[0].programs.is_paced) return absl::OkStatus();
    const std::optional<std::string> difference =
        records.size() == 2 ? DifferenceOfPrograms(records[0], records[1]) : std::nullopt;
    if (records[0].end == RunEnd::kFinished && !difference) return absl::OkStatus();
    // It may have failed, but that would not repeat.
    if (difference) records[0].result.verdict = Verdict::kPass;
    if (difference) records[0].result.violation.reset();
    Take(records[0]);
    firsts_.clear();
    if (difference) AddDifferenceOfPrograms(records[0], *difference);
    stopped_ = true;
    return absl::OkStatus();
  }

  RunRecord RunTask(const Task& task) const {
    const Scenario scenario = ScenarioOf(task.file, task.variation);
    if (has_programs()) return RecordPrograms(scenario, task.seed);
    RunSettings settings;
    settings.record_sightings = args_.explores;
    RunRecord record;
    record.result = world_.simulate(scenario, Draw(scenario, task.seed), task.seed, settings);
    return record;
  }

  void TellResult() {
    // Who reads the table may stop reading at any line: what failed is looked at all the same.
    if (summary_.failures() > 0) signal(SIGPIPE, SIG_IGN);
    // What has ended well in a worker ends well here.
    if (!args_.quiet && !explorer_ && !has_programs() && TasksOf(args_) == 1 &&
        last_end_ == RunEnd::kFinished)
      TellTheRun();
    std::fputs(RenderSuite(summary_, first_seed_, args_).c_str(), stdout);
    std::fflush(stdout);
  }

  // One run for each kind of a program's failure.
  void TellRerunsWithoutFaults() const {
    std::vector<std::string> kinds;
    for (const Finding& finding : summary_.findings()) {
      const std::string kind = FingerprintOf(finding);
      if (IsOfProgram(finding.checker) && recordings_.Find(kind) != nullptr &&
          std::ranges::count(kinds, kind) == 0)
        kinds.push_back(kind);
    }
    if (kinds.empty() || Interrupted()) return;
    PoolWork work;
    work.run = [&](const Task& task) {
      const FailureRecordings::Recorded& failure = *recordings_.Find(kinds[task.number]);
      return RunRecord{.how = RerunWithoutFaults(scenarios_[failure.file], failure.scenario)};
    };
    work.deliver = [&](const RunRecord& record) {
      const std::string& kind = kinds[record.number];
      std::puts(Cat(kind, ": seed ", recordings_.Find(kind)->seed,
                    record.end == RunEnd::kFinished ? " " : " did not finish without faults: ",
                    record.how)
                    .c_str());
      std::fflush(stdout);
      return Continue::kYes;
    };
    work.progress = [](std::uint64_t) {};
    RunAll({kinds.size(),
            [](std::uint64_t place) {
              return Task{place, 0, 0};
            }},
           Limits(), work)
        .IgnoreError();
  }

  // What belongs to failures, and the first of each kind made small.
  absl::Status LeaveArtifacts() {
    const std::string out = ArtifactsFolder();
    absl::Status status;
    const bool before = Interrupted();
    if (!out.empty())
      status = WriteArtifacts(args_, out, summary_, scenarios_, world_.self, recordings_);
    if (status.ok() && args_.shrink_s > 0) status = ShrinkFailures(out);
    if (Interrupted() && !before && !args_.quiet)
      std::printf("INTERRUPTED: not every failure was traced and shrunk\n");
    if (!status.ok() && args_.out.empty()) {
      // Nobody has asked for these files: what was found is worth more than they are.
      std::fprintf(stderr, "quorate-sim: %s\n", std::string(status.message()).c_str());
      status = absl::OkStatus();
    }
    // Again, with what was shrunk.
    const absl::Status reports = WriteReports(args_, summary_, first_seed_);
    return status.ok() ? reports : status;
  }

  std::uint64_t NumberOf(std::uint64_t place) const { return args_.shard + place * args_.shards; }

  void PlanExploredRun() {
    const std::uint64_t number = NumberOf(summary_.runs().size() + explored_.size());
    RunPlan plan = explorer_->Next(first_seed_ + number);
    explored_.push_back({number, plan.file, plan.seed, std::move(plan.variation)});
  }

  Task TaskAt(std::uint64_t place) const {
    if (explorer_) return explored_[place - summary_.runs().size()];
    const std::uint64_t number = NumberOf(place);
    return {number, order_.FileOf(number), first_seed_ + number};
  }

  Scenario ScenarioOf(std::uint64_t file, const Variation& variation) const {
    Scenario scenario = scenarios_[file];
    scenario.variation = variation;
    return scenario;
  }

  absl::Status RunAllTasks() {
    TaskList tasks;
    tasks.count = TasksOf(args_);
    tasks.at = [this](std::uint64_t place) { return TaskAt(place); };
    if (explorer_) tasks.window = kExplorationWindow;
    const Progress progress(tasks.count, args_);
    PoolWork work;
    work.run = [this](const Task& task) { return RunTask(task); };
    work.deliver = [this](const RunRecord& record) { return Take(record); };
    work.progress = [&](std::uint64_t done) { progress.Show(done, summary_); };
    const absl::StatusOr<std::uint64_t> done = RunAll(tasks, Limits(), work);
    progress.Clear();
    if (!done.ok()) return done.status();
    if (*done < tasks.count && !explorer_ && !stopped_ && !Interrupted())
      summary_.set_out_of_time();
    if (!args_.quiet) {
      const std::uint64_t ms = progress.Milliseconds();
      const std::uint64_t workers = std::min(JobsOf(args_), tasks.count);
      std::fprintf(stderr, "%s in %s with %s: %s events a second\n", Counted(*done, "run").c_str(),
                   RenderSpan(static_cast<std::int64_t>(ms) * 1'000'000).c_str(),
                   Counted(workers, "worker").c_str(),
                   Grouped(PerSecond(summary_.events(), ms)).c_str());
    }
    return absl::OkStatus();
  }

  PoolLimits Limits() const {
    PoolLimits limits;
    limits.jobs = JobsOf(args_);
    limits.run_limit = std::chrono::seconds(args_.run_limit_s);
    if (args_.time_limit_s > 0) limits.time_limit = std::chrono::seconds(args_.time_limit_s);
    return limits;
  }

  Continue Take(const RunRecord& record) {
    if (record.end == RunEnd::kNotStarted) {
      not_started_ = record.how;
      stopped_ = true;
      return Continue::kNo;
    }
    summary_.Add(record);
    if (explorer_) {
      explored_.pop_front();
      explorer_->Learn({record.file, record.seed, record.variation}, record.result.events,
                       record.result.sightings, SeverityOf(record) == Severity::kPass);
      PlanExploredRun();
    }
    const bool failed = IsFailure(SeverityOf(record));
    const bool sampled =
        Happens(scenarios_[record.file].determinism_parts,
                Prf(first_seed_ + record.number, NameKey("determinism.twin"), record.file, 0));
    const bool finished = record.end == RunEnd::kFinished;
    last_end_ = record.end;
    if (finished && (sampled || (failed && twins_of_failures_ < kMostTwinsOfFailures)) &&
        (!has_programs() || MustRepeat(args_.programs, record))) {
      if (failed) ++twins_of_failures_;
      summary_.NoteTwin({record.number, sampled, failed});
      firsts_.push_back(record);
      firsts_.back().result.sightings = std::vector<Sighting>();
    }
    if (has_programs() && failed)
      recordings_.Add(FingerprintOf(summary_.findings().back()), record);
    // A program that hangs or floods would take as long again in the next run.
    stopped_ = failed && (args_.fail_fast || (has_programs() && record.end == RunEnd::kOutOfTime));
    return stopped_ ? Continue::kNo : Continue::kYes;
  }

  // Some runs, and the first failures, again.
  absl::Status RunTwins() {
    TaskList tasks;
    tasks.count = firsts_.size();
    tasks.at = [this](std::uint64_t place) {
      return Task{place, firsts_[place].file, firsts_[place].seed};
    };
    PoolWork work;
    work.run = [this](const Task& task) {
      RunRecord record;
      const RunRecord& first = firsts_[task.number];
      if (has_programs()) {
        record.how =
            DifferenceOfPrograms(first, RunTask(task)).value_or(Render(first.result.digest));
        return record;
      }
      // A trace must neither change a run nor crash, or a failure could not be explained.
      constexpr std::uint64_t kMaxTracedEvents = 20'000;
      TwinOf rerun = TwinOfRun(first);
      if (first.result.events <= kMaxTracedEvents) rerun.options.emplace_back("--trace");
      const absl::StatusOr<std::string> twin = DigestOfTwin(rerun);
      record.how = twin.ok() ? *twin : std::string(twin.status().message());
      return record;
    };
    work.deliver = [this](const RunRecord& record) {
      if (record.how != Render(firsts_[record.number].result.digest)) differing_.push_back(record);
      return Continue::kYes;
    };
    work.progress = [](std::uint64_t) {};
    PoolLimits limits = Limits();
    limits.time_limit.reset();
    const absl::StatusOr<std::uint64_t> done = RunAll(tasks, limits, work);
    if (!done.ok()) return done.status();
    summary_.AddTwins(*done);
    for (const RunRecord& record : differing_) {
      if (!Interrupted()) TellDifference(record);
    }
    return absl::OkStatus();
  }

  // A suite of one is told as a story.
  void TellTheRun() {
    const std::uint64_t number = args_.shard;
    const Scenario& scenario = scenarios_[order_.FileOf(number)];
    const std::uint64_t seed = first_seed_ + number;
    const auto run = [&](std::ostream& trace) {
      RunSettings settings;
      settings.trace = true;
      settings.trace_to = &trace;
      return world_.simulate(scenario, Draw(scenario, seed), seed, settings);
    };
    std::printf("%s\n\n%s\n",
                Printable(Cat(scenario.name, ", seed ", seed, ": ", scenario.about)).c_str(),
                Narrate(run, args_.verbose ? kMaxNarratedLines : kShortStoryLines).c_str());
  }

  // Where failures leave what belongs to them; empty: nowhere.
  std::string ArtifactsFolder() const {
    if (!args_.out.empty()) return args_.out;
    return args_.shrink_s > 0 && summary_.failures() > 0 ? kDefaultOut : "";
  }

  // The first failure of each kind is made small.
  absl::Status ShrinkFailures(const std::string& out) {
    std::set<std::string> kinds;
    std::size_t left = 0;
    for (std::size_t i = 0; i < summary_.findings().size(); ++i) {
      const Finding& finding = summary_.findings()[i];
      const bool can =
          finding.severity == Severity::kSafety || finding.severity == Severity::kLiveness;
      if (!can || Interrupted() || !kinds.insert(FingerprintOf(finding)).second) continue;
      if (kinds.size() > kMaxShrunkKinds) {
        ++left;
        continue;
      }
      if (kinds.size() == 1 && !args_.quiet && !ShowsShrinkProgress()) {
        std::fprintf(stderr, "shrink: the first failure of each kind, with up to %s of work\n",
                     SpanOf(args_.shrink_s).c_str());
      }
      const absl::Status status = ShrinkOne(i, Cat(out, "/", FingerprintOf(finding)));
      if (!status.ok()) return status;
    }
    if (left > 0) {
      std::fprintf(stderr, "quorate-sim: %s not shrunk; the limit is %zu\n",
                   Counted(left, "more kind of failure was", "more kinds of failures were").c_str(),
                   kMaxShrunkKinds);
    }
    return absl::OkStatus();
  }

  // On a terminal it is one line that disappears again.
  bool ShowsShrinkProgress() const {
    return !args_.quiet && (args_.verbose || isatty(STDERR_FILENO) == 1);
  }

  absl::Status ShrinkOne(std::size_t place, const std::string& folder) {
    const Finding& finding = summary_.findings()[place];
    const FailureRecordings::Recorded* const simplest = recordings_.Find(FingerprintOf(finding));
    const Scenario scenario =
        ScenarioOf(simplest != nullptr ? simplest->file : finding.file, finding.variation);
    ShrinkTask task{scenario};
    task.seed = simplest != nullptr ? simplest->seed : finding.seed;
    if (simplest != nullptr) task.recording = simplest->scenario;
    task.jobs = JobsOf(args_);
    task.work_s = args_.shrink_s;
    task.quiet = !ShowsShrinkProgress();
    task.folder = folder;
    task.page = Cat(folder, "/", kPageFile);
    task.rerun_limit_s = args_.run_limit_s;
    const absl::StatusOr<Shrunk> shrunk = ShrinkRun(task, world_);
    if (!shrunk.ok()) {
      std::fprintf(stderr, "quorate-sim: %s not shrunk: %s\n", FingerprintOf(finding).c_str(),
                   std::string(shrunk.status().message()).c_str());
      return absl::OkStatus();
    }
    summary_.SetShrunk(place, shrunk->size);
    const absl::Status status = WriteShrunk(task, *shrunk);
    if (status.ok() && !args_.quiet) {
      std::printf("%s shrunk to %s: see %s/story.txt%s\n", FingerprintOf(finding).c_str(),
                  Render(shrunk->size).c_str(), folder.c_str(),
                  shrunk->report ? Cat(" and ", task.page).c_str() : "");
      std::fflush(stdout);
    }
    return status;
  }

  TwinOf TwinOfRun(const RunRecord& run) const {
    Ablation ablation = args_.ablation;
    ablation.variation = run.variation;
    return {world_.self, scenarios_[run.file].file, run.seed, args_.run_limit_s,
            OptionsOf(ablation)};
  }

  void AddDifferenceOfPrograms(const RunRecord& first, const std::string& what) {
    summary_.AddTwinMismatch(first, what);
    recordings_.Add(FingerprintOf(summary_.findings().back()), first);
  }

  void TellDifference(const RunRecord& twin) {
    const RunRecord& first = firsts_[twin.number];
    if (has_programs()) return AddDifferenceOfPrograms(first, twin.how);
    const Scenario& scenario = scenarios_[first.file];
    const absl::StatusOr<Scenario> now = LoadScenario(scenario.file);
    const std::string why = !now.ok() || now->hash != scenario.hash
                                ? "the scenario file changed during the run"
                                : FirstDifference(TwinOfRun(first));
    summary_.AddTwinMismatch(first, Cat("the digest was ", Render(first.result.digest),
                                        ", and the second time \"", twin.how, "\"; ", why));
  }

  const RunArgs& args_;
  const CliWorld& world_;
  std::vector<Scenario> scenarios_;
  const FileOrder order_{scenarios_};
  Summary summary_;
  std::uint64_t first_seed_;
  std::optional<Explorer> explorer_;
  std::deque<Task> explored_;         // planned, and not yet delivered
  std::vector<RunRecord> firsts_;     // of those that are to be run again
  std::vector<RunRecord> differing_;  // second runs whose digest is another
  std::size_t twins_of_failures_ = 0;
  FailureRecordings recordings_{scenarios_.at(0).programs.directory};
  std::string not_started_;  // why a program cannot start
  std::optional<RunEnd> last_end_;
  bool stopped_ = false;
};

}  // namespace

std::uint64_t Cores() {
  const long cores = sysconf(_SC_NPROCESSORS_ONLN);
  return cores < 1 ? 1 : static_cast<std::uint64_t>(cores);
}

ExitCode RunSuite(const RunArgs& args, const CliWorld& world) {
  std::optional<ProgramSandbox> sandbox;
  ProgramCommands programs = args.programs;
  if (programs.has_programs()) {
    programs.directory = sandbox.emplace().directory();
    if (programs.directory.empty())
      return Refuse("cannot create a temporary directory; set TMPDIR");
  }
  std::vector<std::string> paths = args.paths;
  if (paths.empty()) {
    const absl::StatusOr<std::string> bundled =
        args.example.empty() ? StandardSuitePath(world)
                             : ExamplePath(world, args.example, programs.directory);
    if (!bundled.ok()) return Refuse(std::string(bundled.status().message()));
    paths.push_back(*bundled);
  }
  const absl::StatusOr<std::vector<std::string>> files = FilesOf(paths);
  if (!files.ok()) return Refuse(std::string(files.status().message()));
  std::vector<Scenario> scenarios;
  for (const std::string& file : *files) {
    absl::StatusOr<Scenario> scenario = LoadScenario(file);
    if (!scenario.ok()) return Refuse(std::string(scenario.status().message()));
    absl::Status status = Ablate(args.ablation, *scenario);
    if (sandbox) status.Update(AttachPrograms(programs, *scenario));
    if (!status.ok()) return Refuse(std::string(status.message()));
    scenarios.push_back(*std::move(scenario));
  }
  const absl::Status apart = CheckApart(*files, {args.json, args.junit});
  if (!apart.ok()) return Refuse(std::string(apart.message()));
  const absl::Status outputs = CheckOutputs(args);
  if (!outputs.ok()) return Refuse(std::string(outputs.message()));
  RunArgs wanted = args;
  const bool any_seed = std::all_of(scenarios.begin(), scenarios.end(),
                                    [](const Scenario& each) { return each.script.has_value(); });
  // Of what leaves nothing to a seed, one run each is all there is.
  if (!args.seeds_given && any_seed) wanted.seeds = scenarios.size();
  CliWorld with_programs = world;
  if (sandbox) with_programs.simulate = RunWithPrograms;
  return Suite(wanted, with_programs, std::move(scenarios)).Run();
}

}  // namespace quorate::sim
