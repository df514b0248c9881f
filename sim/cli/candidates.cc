#include "sim/cli/candidates.h"

#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <limits>
#include <sstream>
#include <string_view>
#include <utility>

#include "sim/cases/writer.h"
#include "sim/cli/interrupt.h"
#include "sim/cli/outputs.h"
#include "sim/cli/report.h"
#include "sim/report/page.h"
#include "sim/scenario/aim_generator.h"
#include "sim/scenario/script_text.h"
#include "sim/scenario/text.h"
#include "sim/shrink/elsewhere.h"
#include "sim/shrink/scenario_edits.h"

namespace quorate::sim {
namespace {

using std::chrono::milliseconds;

constexpr std::uint64_t kMostElsewhere = 2'000;   // variants
constexpr std::uint64_t kFewEvents = 300;         // so small that looking further is not worth it
constexpr std::uint64_t kWorkPerSecond = 60'000;  // events
constexpr std::uint64_t kAnyWork = std::numeric_limits<std::uint64_t>::max();
constexpr int kMaxSlowdown = 30;           // of a busy machine
constexpr std::uint64_t kHangSeconds = 5;  // a candidate gets at least this much real time
constexpr milliseconds kLastLook(1'000);   // that there is for the smallest run, at least
constexpr const char* kLastFiles[] = {"shrunk.trace.txt", "shrunk.history.jsonl",
                                      "shrunk.engine_case.cc"};

bool HasMarks(const std::vector<ScheduleEntry>& schedule) {
  return std::any_of(schedule.begin(), schedule.end(), [](const ScheduleEntry& entry) {
    return std::holds_alternative<OnMark>(entry.when);
  });
}

// Of the trace's lines "EVENT SECONDS scheduled NODE {"do": WORD, …}".
Moments ReadMoments(const std::string& text) {
  Moments moments;
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);) {
    std::string_view rest = line;
    TakeWord(rest);
    const std::int64_t at_ns = ParseSeconds(TakeWord(rest));
    if (TakeWord(rest) != "scheduled") continue;
    TakeWord(rest);
    for (const auto& [key, value] : FieldsOfObject(rest)) {
      if (key == "do") moments[value].push_back(at_ns);
    }
  }
  return moments;
}

Fingerprint FingerprintOfRun(const RunResult& result) {
  return result.verdict == Verdict::kFail && result.violation ? FingerprintOf(*result.violation)
                                                              : Fingerprint();
}

Failure FailureOf(const RunResult& result) {
  return {result.events, result.virtual_ns, *result.violation};
}

// Events do not measure the work of programs, and a stuck one takes its whole timeout in every run.
std::chrono::seconds DeadlineOf(const ShrinkTask& task) {
  if (task.deadline_s > 0) return std::chrono::seconds(task.deadline_s);
  return std::chrono::seconds(task.work_s + kHangSeconds) *
         (task.scenario.programs.has_programs() ? 4 : kMaxSlowdown);
}

}  // namespace

Candidates::Candidates(const ShrinkTask& task, const CliWorld& world)
    : task_(task),
      world_(world),
      max_work_(task.work_s * kWorkPerSecond),
      start_(Clock::now()),
      deadline_(DeadlineOf(task)),
      search_until_(deadline_ - std::min(deadline_ / 5, milliseconds(5'000))),
      look_until_(deadline_ - std::min(deadline_ / 10, milliseconds(2'000))),
      candidate_limit_(deadline_) {
  progress_.pass = "original run";
}

milliseconds Candidates::Spent() const {
  return std::chrono::duration_cast<milliseconds>(Clock::now() - start_);
}

bool Candidates::IsCutShort() const { return Interrupted() || Spent() >= search_until_; }

PoolLimits Candidates::Until(milliseconds end, std::uint64_t most_jobs) const {
  PoolLimits limits;
  limits.jobs = std::max<std::uint64_t>(std::min(task_.jobs, most_jobs), 1);
  limits.time_limit = std::max(end - Spent(), milliseconds(0));
  limits.run_limit = std::max(std::min(candidate_limit_, *limits.time_limit), milliseconds(1));
  return limits;
}

// Starting a cluster takes as long as some events do, and starting programs far longer.
std::uint64_t Candidates::WorkOf(const RunRecord& record) const {
  if (record.end == RunEnd::kOutOfTime) return kHangSeconds * kWorkPerSecond;
  const bool has_programs = task_.scenario.programs.has_programs();
  return record.result.events + (has_programs ? kWorkPerSecond / 20 : kFewEvents);
}

// A pool that cannot work finds nothing: what there is stays.
void Candidates::RunThem(std::uint64_t count, const PoolLimits& limits, std::uint64_t max_work,
                         PoolWork work) {
  if (count == 0 || work_ >= max_work || *limits.time_limit <= milliseconds(0)) return;
  TaskList tasks;
  tasks.count = count;
  tasks.at = [](std::uint64_t place) { return Task{place, 0, 0}; };
  const auto deliver = std::move(work.deliver);
  work.deliver = [&](const RunRecord& record) {
    ++runs_;
    ++progress_.tried;
    work_ += WorkOf(record);
    return deliver(record) == Continue::kYes && work_ < max_work ? Continue::kYes : Continue::kNo;
  };
  work.progress = [this](std::uint64_t) { Show(false); };
  Show(false);
  RunAll(tasks, limits, work).IgnoreError();
}

absl::StatusOr<Candidates::Resolved> Candidates::Resolve(const RunConfig& config,
                                                         std::uint64_t seed,
                                                         const PoolLimits& limits) {
  absl::StatusOr<Resolved> resolved = absl::DeadlineExceededError(
      Cat(task_.scenario.file, ": seed ", task_.seed, " did not end within ",
          deadline_.count() / 1'000, " s: there was no time to shrink it"));
  std::string text;
  PoolWork work;
  work.run = [&](const Task&) {
    RunSettings settings;
    settings.resolve = true;
    std::string moments;
    LineStream trace([&moments](std::string_view line) {
      if (line.find(" scheduled ") != std::string_view::npos) moments += Cat(line, "\n");
    });
    settings.trace = HasMarks(config.schedule);
    settings.trace_to = settings.trace ? &trace : nullptr;
    RunRecord record;
    const auto simulate = task_.recording.empty() ? world_.simulate : RunOnce;
    record.result = simulate(task_.scenario, config, seed, settings);
    if (record.result.resolved)
      record.how = Cat(moments, "\n", WriteResolved("run", "x", *record.result.resolved));
    return record;
  };
  work.deliver = [&](const RunRecord& record) {
    if (record.end == RunEnd::kOutOfTime) return Continue::kNo;
    if (record.end != RunEnd::kFinished) {
      resolved =
          absl::NotFoundError(Cat(task_.scenario.file, ": seed ", task_.seed, ": ", record.how,
                                  ": only a run that terminates normally can be shrunk"));
      return Continue::kNo;
    }
    if (record.result.verdict != Verdict::kFail || record.how.empty()) {
      resolved =
          absl::NotFoundError(Cat(task_.scenario.file, ": seed ", task_.seed, " does not fail (",
                                  NameOf(record.result.verdict), "): there is nothing to shrink"));
      return Continue::kNo;
    }
    text = record.how;
    Resolved found;
    found.failure = FailureOf(record.result);
    found.fingerprint = FingerprintOfRun(record.result);
    resolved = std::move(found);
    return Continue::kNo;
  };
  RunThem(1, limits, kAnyWork, std::move(work));
  if (!resolved.ok()) {
    if (!Interrupted() || !absl::IsDeadlineExceeded(resolved.status())) return resolved;
    return absl::CancelledError("interrupted before anything was shrunk");
  }
  const std::size_t end = text.find("\n{");
  REQUIRE(end != std::string::npos);
  absl::StatusOr<RunConfig> read = ReadResolved(std::string_view(text).substr(end + 1));
  if (!read.ok()) return read.status();
  resolved->config = *std::move(read);
  resolved->moments = ReadMoments(text.substr(0, end + 1));
  return resolved;
}

absl::StatusOr<RunConfig> Candidates::ReadResolved(std::string_view text) const {
  absl::StatusOr<Scenario> read = ParseScenario(text, "resolved");
  if (!read.ok()) return absl::InternalError(std::string(read.status().message()));
  read->ignored = task_.scenario.ignored;
  return Draw(*read, 0);
}

absl::StatusOr<RunConfig> Candidates::AsWritten(const RunConfig& config) const {
  return ReadResolved(WriteResolved("run", "x", config));
}

absl::StatusOr<Candidates::Resolved> Candidates::First() {
  const milliseconds before = Spent();
  const absl::StatusOr<RunConfig> config =
      task_.recording.empty() ? Draw(task_.scenario, task_.seed) : ReadResolved(task_.recording);
  if (!config.ok()) return config.status();
  absl::StatusOr<Resolved> first = Resolve(*config, task_.seed, Until(deadline_, 1));
  if (!first.ok()) return first;
  // None is larger than this one; what takes far longer goes in circles.
  // A replay does not show how long programs take.
  if (task_.recording.empty())
    candidate_limit_ = std::chrono::seconds(kHangSeconds) + kMaxSlowdown * (Spent() - before);
  work_ = 0;
  wanted_ = first->fingerprint;
  progress_.size = SizeOf(first->config, first->failure.events);
  sized_ = true;
  return first;
}

std::optional<std::uint64_t> Candidates::LookElsewhere(const RunSize& before) {
  std::optional<std::uint64_t> best;
  std::uint64_t least = before.events / 2;
  PoolWork work;
  work.run = [&](const Task& one) {
    RunRecord record;
    record.result =
        world_.simulate(task_.scenario, SmallerDraw(task_.scenario, task_.seed, one.number),
                        SeedOfDraw(task_.seed, one.number), RunSettings{});
    return record;
  };
  work.deliver = [&](const RunRecord& record) {
    if (record.end == RunEnd::kFinished && FingerprintOfRun(record.result) == *wanted_ &&
        record.result.events < least) {
      best = record.number;
      least = record.result.events;
    }
    return least < kFewEvents ? Continue::kNo : Continue::kYes;
  };
  progress_.pass = "other seeds";
  RunThem(kMostElsewhere, Until(std::min(deadline_ / 5, search_until_), task_.jobs), max_work_ / 5,
          std::move(work));
  return best;
}

std::optional<Candidates::Resolved> Candidates::Elsewhere(std::uint64_t nth) {
  absl::StatusOr<Resolved> other = Resolve(SmallerDraw(task_.scenario, task_.seed, nth),
                                           SeedOfDraw(task_.seed, nth), Until(search_until_, 1));
  if (!other.ok() || other->fingerprint != *wanted_) return std::nullopt;
  progress_.size = SizeOf(other->config, other->failure.events);
  return *std::move(other);
}

std::optional<Candidates::Resolved> Candidates::OfSimplerScenario(const Resolved& start,
                                                                  std::optional<std::uint64_t> nth,
                                                                  std::uint64_t& seed) {
  constexpr std::uint64_t kSeedsPerEdit = 8;
  constexpr std::size_t kManyFaults = 1'000;
  const RunSize before = SizeOf(start.config, start.failure.events);
  if (before.faults < kManyFaults) return std::nullopt;
  // Attempt 0 has the seed of `start`. Every fourth variant has the same shape.
  const auto draw = [&](const Scenario& scenario, std::uint64_t attempt) {
    if (nth) return SmallerDraw(scenario, task_.seed, *nth + 4 * attempt);
    return Draw(scenario, attempt == 0 ? task_.seed : SeedOfDraw(task_.seed, attempt));
  };
  RunSettings settings;
  settings.most_events = 2 * before.events;
  std::uint64_t attempt = 0;  // with which `best` fails
  const auto fails = [&](const Scenario& scenario) {
    std::optional<std::uint64_t> found;
    PoolWork work;
    work.run = [&](const Task& one) {
      const RunConfig config = draw(scenario, attempt + one.number);
      return RunRecord{.result = world_.simulate(scenario, config, config.seed, settings)};
    };
    work.deliver = [&](const RunRecord& record) {
      if (FingerprintOfRun(record.result) == *wanted_) found = record.number;
      return found ? Continue::kNo : Continue::kYes;
    };
    RunThem(kSeedsPerEdit, Until(deadline_ / 2, kSeedsPerEdit), max_work_ / 2, std::move(work));
    attempt += found.value_or(0);
    return found.has_value();
  };
  progress_.pass = "simplifying the scenario";
  Scenario best = PlanAimedRun(task_.scenario, task_.seed);
  for (const ScenarioEdit& edit : EditsOf(best)) {
    for (Scenario simpler = best; !MustStop() && edit(simpler) && fails(simpler);) best = simpler;
  }
  const RunConfig config = draw(best, attempt);
  absl::StatusOr<Resolved> run = Resolve(config, config.seed, Until(search_until_, 1));
  if (!run.ok() || run->fingerprint != *wanted_) return std::nullopt;
  const RunSize size = SizeOf(run->config, run->failure.events);
  if (size.faults >= before.faults) return std::nullopt;
  progress_.size = size;
  seed = config.seed;
  return *std::move(run);
}

std::optional<Shrinker::Found> Candidates::Evaluate(const std::vector<RunConfig>& candidates) {
  std::optional<Shrinker::Found> found;
  PoolWork work;
  RunSettings settings;
  // What takes much longer is no smaller. (And most of those that do not fail need not be run to the end.)
  settings.most_events = progress_.size.events + progress_.size.events / 4 + kFewEvents;
  work.run = [&](const Task& one) {
    RunRecord record;
    settings.resolve = candidates[one.number].has_programs();
    record.result = world_.simulate(task_.scenario, candidates[one.number], 0, settings);
    if (FingerprintOfRun(record.result) != *wanted_) return record;
    if (settings.resolve) {
      record.how = WriteResolved("run", "x", record.result.resolved.value());
      return record;
    }
    const absl::StatusOr<RunConfig> written = AsWritten(candidates[one.number]);
    if (!written.ok()) return RunRecord();
    const Digest digest = record.result.digest;
    record.result = world_.simulate(task_.scenario, *written, 0, settings);
    return record.result.digest == digest ? record : RunRecord();
  };
  work.deliver = [&](const RunRecord& record) {
    if (record.end != RunEnd::kFinished || FingerprintOfRun(record.result) != *wanted_)
      return Continue::kYes;
    found = Shrinker::Found{static_cast<std::size_t>(record.number), FailureOf(record.result)};
    if (record.how.empty()) return Continue::kNo;
    absl::StatusOr<RunConfig> recorded = ReadResolved(record.how);
    if (recorded.ok()) found->steps = std::move(recorded->script->programs.steps);
    if (recorded.ok()) found->epoch_ms = recorded->programs.epoch_ms;
    return Continue::kNo;
  };
  RunThem(candidates.size(), Until(search_until_, candidates.size()), max_work_, std::move(work));
  if (found) {
    RunConfig smaller = candidates[found->place];
    smaller.script->programs.steps = found->steps;
    smaller.script->programs.epoch_ms = found->epoch_ms;
    progress_.size = SizeOf(smaller, found->failure.events);
    Keep(smaller, found->failure);
  }
  return found;
}

std::vector<std::optional<bool>> Candidates::EvaluateAll(
    std::size_t count, const std::function<RunConfig(std::uint64_t)>& candidate) {
  std::vector<std::optional<bool>> fails(count);
  PoolWork work;
  work.run = [&](const Task& one) {
    RunRecord record;
    record.result = world_.simulate(task_.scenario, candidate(one.number), 0, RunSettings{});
    return record;
  };
  work.deliver = [&](const RunRecord& record) {
    if (record.end == RunEnd::kFinished)
      fails[record.number] = FingerprintOfRun(record.result) == *wanted_;
    return Continue::kYes;
  };
  progress_.pass = "finding the needed faults";
  RunThem(count, Until(look_until_, count), std::max(work_, max_work_) + max_work_ / 5,
          std::move(work));
  return fails;
}

// `how` is the report, or a newline and what could not be written.
RunRecord Candidates::RerunInWorker(const RunConfig& config, const Conditions& conditions) const {
  const bool has_folder = !task_.folder.empty();
  TimelineReader reader;
  std::string trace_text;
  LineStream trace([&](std::string_view line) {
    reader.AddLine(line);
    if (has_folder) trace_text.append(line).append("\n");
  });
  std::ostringstream history;
  RecordedRun steps;
  RunSettings settings;
  settings.trace = true;
  settings.trace_to = &trace;
  if (has_folder) {
    settings.history_to = &history;
    settings.steps = &steps;
    settings.commit = world_.commit;
  }
  RunRecord record;
  const absl::StatusOr<RunConfig> written = AsWritten(config);
  // Without the programs, as a replay of the file will be.
  const auto simulate = config.has_programs() ? RunOnce : world_.simulate;
  if (written.ok()) record.result = simulate(task_.scenario, *written, 0, settings);
  if (FingerprintOfRun(record.result) != *wanted_) return record;
  const FailureReport report =
      ExplainFailure(reader.timeline(), *record.result.violation, conditions);
  record.how = RenderFailure(report, reader.timeline());
  const auto write = [&record](const std::string& path, const std::string& text) {
    const absl::Status status = WriteText(path, text);
    if (!status.ok()) record.how = Cat("\n", std::string(status.message()));
  };
  const PageHeading heading{
      Cat(task_.scenario.name, ", shrunk to ", Render(SizeOf(config, record.result.events))), "",
      Cat("Digest ", Render(record.result.digest), ", commit ", world_.commit, ".")};
  if (!task_.page.empty()) write(task_.page, RenderRunPage(reader.timeline(), report, heading));
  if (!has_folder) return record;
  steps.scenario = "shrunk.json";  // beside it; it needs no seed
  const std::string texts[] = {std::move(trace_text), history.str(), WriteEngineCase(steps)};
  for (std::size_t i = 0; i < std::size(texts); ++i)
    write(Cat(task_.folder, "/", kLastFiles[i]), texts[i]);
  return record;
}

absl::StatusOr<std::optional<Candidates::Rerun>> Candidates::LookAt(const RunConfig& config,
                                                                    const Conditions& conditions) {
  absl::StatusOr<std::optional<Rerun>> rerun(std::nullopt);
  PoolWork work;
  work.run = [&](const Task&) { return RerunInWorker(config, conditions); };
  work.deliver = [&](const RunRecord& record) {
    if (record.end == RunEnd::kOutOfTime) return Continue::kNo;
    if (record.end != RunEnd::kFinished || FingerprintOfRun(record.result) != *wanted_) {
      rerun = absl::InternalError("the shrunk run fails differently when it is rerun");
    } else if (record.how.starts_with("\n")) {
      rerun = absl::InvalidArgumentError(record.how.substr(1));
    } else {
      rerun = std::optional(Rerun{FailureOf(record.result), record.how});
    }
    return Continue::kNo;
  };
  progress_.pass = "rerunning the smallest";
  const milliseconds end =
      std::max<milliseconds>(deadline_, Spent() + std::chrono::seconds(task_.rerun_limit_s));
  PoolLimits limits =
      Until(std::max(Interrupted() ? milliseconds(0) : end, Spent() + kLastLook), 1);
  limits.run_limit = *limits.time_limit;
  // After an interrupt, this run must still finish to write the best result so far.
  limits.heeds_interrupts = !Interrupted();
  RunThem(1, limits, kAnyWork, std::move(work));
  if (rerun.ok() && rerun->has_value()) return rerun;
  // The rerun's files are incomplete or describe another run. Keep the original run's page as long
  // as its report is kept.
  std::error_code error;
  if (rerun.ok() && std::filesystem::is_regular_file(task_.page, error))
    std::filesystem::remove(task_.page, error);
  for (const char* file : kLastFiles) {
    if (!task_.folder.empty()) std::filesystem::remove(Cat(task_.folder, "/", file), error);
  }
  return rerun;
}

// Writing it takes its time, too: a tenth of all of it at most.
void Candidates::Keep(const RunConfig& config, const Failure& failure) {
  const milliseconds before = Spent();
  if (!task_.keep || before < keep_next_) return;
  task_.keep(config, failure);
  const milliseconds after = Spent();
  keep_next_ = after + std::max(milliseconds(1'000), 10 * (after - before));
}

void Candidates::Tell(const ShrinkProgress& progress) {
  progress_.pass = progress.pass;
  progress_.size = progress.size;
  Show(false);
}

void Candidates::Show(bool at_once) {
  if (task_.quiet) return;
  const milliseconds now = Spent();
  const bool terminal = isatty(STDERR_FILENO) == 1;
  // A file or another program gets a line now and then.
  const milliseconds pause = terminal ? milliseconds(200) : milliseconds(10'000);
  if (shown_ && !at_once && now - *shown_ < pause) return;
  shown_ = now;
  std::fprintf(stderr, "%sshrink: %s%s (%s; %s, %s%% of the work)%s", terminal ? "\r" : "",
               sized_ ? Render(progress_.size).c_str() : "seed ",
               sized_ ? "" : std::to_string(task_.seed).c_str(), progress_.pass.c_str(),
               Counted(runs_, "run").c_str(),
               std::to_string(std::min(work_, max_work_) * 100 / max_work_).c_str(),
               terminal ? " \x1b[K" : "\n");
}

void Candidates::EndProgress() const {
  if (!task_.quiet && isatty(STDERR_FILENO) == 1 && shown_) std::fputs("\r\x1b[K", stderr);
}

}  // namespace quorate::sim
