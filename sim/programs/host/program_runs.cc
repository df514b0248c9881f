#include "sim/programs/host/program_runs.h"

#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "sim/cli/outputs.h"
#include "sim/programs/host/process_host.h"
#include "sim/programs/host/program_date.h"
#include "sim/programs/scenario/program_text.h"
#include "sim/report/text.h"
#include "sim/scenario/script_text.h"
#include "sim/scenario/text.h"
#include "sim/shrink/edits.h"

namespace quorate::sim {
namespace {

ProgramScript ProgramsOfRecord(const RunRecord& record) {
  absl::StatusOr<Scenario> scenario = ParseScenario(record.recording, "recording");
  return scenario.ok() && scenario->script ? std::move(scenario->script->programs)
                                           : ProgramScript();
}

// Without greetings and closes, whose place among the other steps depends on timing.
ProgramScript CommandsAndExitsOf(ProgramScript programs) {
  std::erase_if(programs.steps, [](const ProgramStep& step) {
    return step.kind != ProgramStep::Kind::kExit &&
           (step.kind != ProgramStep::Kind::kCommand || (step.reply.empty() && !step.fault));
  });
  return programs;
}

// The threads of a runtime such as the JVM set timers of their own, and race for them.
bool DifferFirstInTimers(const ProgramScript& one, const ProgramScript& other) {
  const auto [a,
              b] = std::ranges::mismatch(one.steps, other.steps, [](const auto& x, const auto& y) {
    const bool sleeps = !x.arguments.empty() && absl::EqualsIgnoreCase(x.arguments[0], "SIM.SLEEP");
    return x.program == y.program && x.at_ns == y.at_ns && x.timeout_ns == y.timeout_ns &&
           x.clock == y.clock && x.reply.substr(0, 2) == y.reply.substr(0, 2) &&
           x.arguments.size() == y.arguments.size() &&
           (x.arguments.empty() || x.arguments[0] == y.arguments[0]) &&
           (!sleeps || x.arguments == y.arguments);
  });
  if (a == one.steps.end() || b == other.steps.end()) return false;
  const bool has_timers =
      a->clock == ProgramClock::kSimulated || b->clock == ProgramClock::kSimulated;
  return has_timers && (a->program != b->program || a->at_ns != b->at_ns ||
                        a->timeout_ns != b->timeout_ns || a->clock != b->clock);
}

// A recording's faults are tied to times and to the numbers of commands, so they can miss those of an edited program.
std::optional<std::string> DeviationFrom(const ProgramScript& recorded, const ProgramScript& now) {
  const auto requests_of = [](const ProgramScript& programs, std::uint32_t client) {
    std::vector<std::string> names;
    for (const ProgramStep& step : programs.steps) {
      const bool is_request = step.kind == ProgramStep::Kind::kEtcdCall
                                  ? step.arguments.size() > 1
                                  : !step.reply.empty() || step.fault;
      if (step.program == client && is_request && !step.arguments.empty())
        names.push_back(absl::AsciiStrToUpper(step.arguments[0]));
    }
    return names;
  };
  if (ModeOf(recorded) != ProgramMode::kLockstep)
    return "the file is of a concurrent run, which the programs need not repeat";
  for (std::uint32_t client = 0; client < recorded.clients; ++client) {
    const std::vector<std::string> before = requests_of(recorded, client);
    const std::vector<std::string> after = requests_of(now, client);
    const auto [a, b] = std::ranges::mismatch(before, after);
    if (a != before.end())
      return Cat("client ", client, " sent ", b == after.end() ? "nothing" : Printable(*b),
                 " where the file has ", Printable(*a), " as its command #", a - before.begin());
  }
  return std::nullopt;
}

std::int64_t ClockSkewIn(const ProgramScript& programs) {
  std::int64_t ahead_ns = 0;
  std::int64_t behind_ns = 0;
  for (const ProgramFault& fault : programs.faults) {
    ahead_ns = std::max(ahead_ns, fault.clock_error_ns);
    behind_ns = std::max(behind_ns, -fault.clock_error_ns);
  }
  return ahead_ns + behind_ns;
}

std::string DescribeProgramStep(const ProgramStep& step) {
  return step.arguments.empty() ? Cat("exited with code ", step.exit_code)
                                : "sent " + RenderCommand(step.arguments);
}

bool AreAlike(const ProgramStep& a, const ProgramStep& b) {
  return a.program == b.program && a.kind == b.kind && a.exit_code == b.exit_code &&
         (a.arguments.empty() || a.arguments[0] == b.arguments[0]);
}

}  // namespace

ProgramSandbox::ProgramSandbox() {
  prctl(PR_SET_CHILD_SUBREAPER, 1);
  std::error_code error;
  directory_ = std::filesystem::absolute(
                   std::filesystem::temp_directory_path(error) / "quorate-sim-XXXXXX", error)
                   .string();
  if (mkdtemp(directory_.data()) == nullptr) directory_.clear();
  if (directory_.empty()) return;
  // For programs that drop root. Each run's own directory is private.
  if (geteuid() == 0) chmod(directory_.c_str(), 0711);
  PublishClockLibrary(directory_);
}

ProgramSandbox::~ProgramSandbox() {
  constexpr int kMaxWaitMs = 2'000;
  for (int waited_ms = 0; waited_ms < kMaxWaitMs;) {
    const pid_t pid = waitpid(-1, nullptr, WNOHANG);
    if (pid < 0) break;
    if (pid > 0) continue;
    usleep(1'000);
    ++waited_ms;
  }
  std::error_code error;
  if (!directory_.empty()) std::filesystem::remove_all(directory_, error);
}

absl::Status AttachPrograms(const ProgramCommands& commands, Scenario& scenario) {
  if (scenario.script) {
    const std::uint32_t recorded = scenario.script->programs.clients;
    if (recorded == 0)
      return absl::InvalidArgumentError(Cat(scenario.file,
                                            ": is a resolved scenario without programs; give one "
                                            "with random faults, or a file that `test` wrote"));
    if (commands.clients != 0 && commands.clients != recorded)
      return absl::InvalidArgumentError(
          Cat("--clients: ", scenario.file, " was recorded with ", recorded));
    const std::uint32_t services = scenario.script->programs.services;
    if (commands.service.empty() != (services == 0) ||
        (commands.services != 0 && commands.services != services))
      return absl::InvalidArgumentError(
          Cat("--services: ", scenario.file, " was recorded with ", services));
    const std::int64_t skew_ns = ClockSkewIn(scenario.script->programs);
    if (skew_ns > commands.clock_skew_ns.value_or(skew_ns))
      return absl::InvalidArgumentError(Cat("--clock-skew: the clocks in ", scenario.file,
                                            " differ by ", RenderClockSkew(skew_ns),
                                            "; run new seeds instead"));
  }
  scenario.programs = commands;
  // Shards of different programs are of different suites.
  for (const std::string& option : OptionsOf(commands))
    scenario.hash = DigestOf(option, scenario.hash.value);
  // They describe the scenario with its own clients.
  scenario.required_marks.clear();
  scenario.mark_shares.clear();
  return absl::OkStatus();
}

std::vector<std::string> OptionsOf(const ProgramCommands& commands) {
  std::vector<std::string> options;
  const auto add = [&](const char* name, const std::string& value) {
    if (!value.empty()) options.insert(options.end(), {name, value});
  };
  add("--setup", commands.setup);
  add("--service", commands.service);
  add("--services", commands.services == 0 ? "" : Cat(commands.services));
  add("--ready", commands.ready);
  add("--client", commands.client);
  add("--clients", commands.clients == 0 ? "" : Cat(commands.clients));
  add("--check", commands.check);
  add("--program-timeout",
      commands.timeout_s == ProgramCommands().timeout_s ? "" : Cat(commands.timeout_s));
  add("--date", commands.date_ms ? RenderProgramDate(*commands.date_ms) : "");
  add("--clock-skew", commands.clock_skew_ns ? RenderClockSkew(*commands.clock_skew_ns) : "");
  if (commands.kills) options.emplace_back("--kill");
  if (commands.restarts) options.emplace_back("--restart");
  if (commands.refuses) options.emplace_back("--refuse");
  if (commands.silences) options.emplace_back("--silence");
  if (commands.is_concurrent) options.emplace_back("--concurrent");
  if (commands.is_paced) options.emplace_back("--real-time");
  if (commands.has_real_clock) options.emplace_back("--no-preload");
  return options;
}

RunResult RunWithPrograms(const Scenario& scenario, const RunConfig& config, std::uint64_t seed,
                          const RunSettings& settings) {
  const RunConfig dated = Dated(config, scenario.programs);
  ProcessHost host(scenario.programs, dated);
  RunSettings with_host = settings;
  with_host.programs = &host;
  return RunOnce(scenario, dated, seed, with_host);
}

RunRecord RecordPrograms(const Scenario& scenario, std::uint64_t seed) {
  RunSettings settings;
  settings.resolve = true;
  RunRecord record;
  record.result = RunWithPrograms(scenario, Draw(scenario, seed), seed, settings);
  if (scenario.script && record.result.verdict == Verdict::kPass) {
    const ProgramScript& now = record.result.resolved.value().script.value().programs;
    if (const std::optional<std::string> how = DeviationFrom(scenario.script->programs, now))
      record.result.warnings.push_back(
          Cat(*how, ", so its faults may have missed; run new seeds too"));
  }
  record.recording =
      WriteResolved(scenario.name, Cat("Seed ", seed, ", with what its programs did."),
                    record.result.resolved.value());
  if (const absl::Status& error = record.result.program_error; !error.ok()) {
    record.end = absl::IsNotFound(error) ? RunEnd::kNotStarted : RunEnd::kOutOfTime;
    record.how = std::string(error.message());
  }
  return record;
}

std::string RerunWithoutFaults(const Scenario& scenario, const std::string& recording) {
  const absl::StatusOr<Scenario> recorded = ParseScenario(recording, "recording");
  if (!recorded.ok())
    return Cat("was not run without faults: ", std::string(recorded.status().message()));
  RunConfig config = Draw(*recorded, 0);
  Script& script = config.script.value();
  std::erase_if(config.schedule, [](const ScheduleEntry& entry) {
    return !std::holds_alternative<OperationAction>(entry.action);
  });
  script.frames.clear();
  script.node_deviations.clear();
  script.programs.faults.clear();
  const RunResult result = RunWithPrograms(scenario, config, 0, {});
  if (result.verdict == Verdict::kPass) return "passes without faults";
  const std::string what = result.violation ? result.violation->what : result.excuse;
  return Cat("fails without any fault too: ", Printable(what.substr(0, what.find('\n'))));
}

bool MustRepeat(const ProgramCommands& commands, const RunRecord& record) {
  return !commands.is_concurrent && ModeOf(ProgramsOfRecord(record)) == ProgramMode::kLockstep;
}

std::optional<std::string> DifferenceOfPrograms(const RunRecord& first, const RunRecord& second) {
  constexpr const char* kAdvice =
      "; seed its random choices with QUORATE_SEED and keep its files in QUORATE_DIR, or use "
      "--concurrent, with which a seed need not repeat";
  if (second.end != RunEnd::kFinished)
    return Cat("a program is not deterministic: with the same seed, the second time ", second.how);
  ProgramScript other = ProgramsOfRecord(second);
  if (ModeOf(other) != ProgramMode::kLockstep) return std::nullopt;
  other = CommandsAndExitsOf(std::move(other));
  const ProgramScript one = CommandsAndExitsOf(ProgramsOfRecord(first));
  if (DifferFirstInTimers(one, other)) return std::nullopt;
  auto [a, b] = std::ranges::mismatch(one.steps, other.steps, AreAlike);
  const auto differ = [&](auto in_one, auto in_other) {
    return in_one != one.steps.end() && in_other != other.steps.end() &&
           in_one->program == in_other->program;
  };
  if (a == one.steps.end() && b == other.steps.end() && first.result.digest == second.result.digest)
    return std::nullopt;
  // Otherwise an argument has changed the schedule, such as a key or the length of a sleep.
  if (!differ(a, b)) {
    const auto found = std::ranges::mismatch(one.steps, other.steps, {}, &ProgramStep::arguments,
                                             &ProgramStep::arguments);
    a = found.in1;
    b = found.in2;
  }
  if (!differ(a, b))
    return Cat("two runs of one seed differ, although the programs sent the same commands",
               kAdvice);
  return Cat(NameOfProgram(a->program, one.clients), " is not deterministic: it ",
             DescribeProgramStep(*a), ", and with the same seed it ", DescribeProgramStep(*b),
             kAdvice);
}

void FailureRecordings::Add(const std::string& kind, const RunRecord& record) {
  const absl::StatusOr<Scenario> scenario = ParseScenario(record.recording, "recording");
  if (!scenario.ok()) return;
  const std::size_t faults = SizeOf(Draw(*scenario, 0), 0).faults;
  const Recorded* const known = Find(kind);
  if (known == nullptr || faults < known->faults)
    by_kind_[kind] = {record.number, record.seed, record.file, faults, record.recording};
  mkdir(directory_.c_str(), 0700);  // other users can enter the sandbox
  error_.Update(
      WriteText(Cat(directory_, "/", kind, "/seed-", record.seed, ".json"), record.recording));
}

absl::Status FailureRecordings::CopyAll(const std::string& kind, const std::string& to) const {
  std::error_code error;
  std::filesystem::copy(Cat(directory_, "/", kind), to, error);
  if (!error_.ok() || !error) return error_;
  return absl::InvalidArgumentError(Cat(to, ": cannot be written: ", error.message()));
}

const FailureRecordings::Recorded* FailureRecordings::Find(const std::string& kind) const {
  const auto found = by_kind_.find(kind);
  return found == by_kind_.end() ? nullptr : &found->second;
}

}  // namespace quorate::sim
