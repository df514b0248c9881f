#include "sim/cli/program_runs.h"

#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>

#include "sim/cli/process_host.h"
#include "sim/scenario/program_text.h"
#include "sim/scenario/script_text.h"
#include "sim/scenario/text.h"
#include "sim/shrink/edits.h"

namespace quorate::sim {
namespace {

// Without greetings and closes, whose place among the other steps depends on timing.
ProgramScript RecordedStepsOf(const RunRecord& record) {
  absl::StatusOr<Scenario> scenario = ParseScenario(record.how, "recording");
  if (!scenario.ok() || !scenario->script) return {};
  ProgramScript programs = std::move(scenario->script->programs);
  std::erase_if(programs.steps, [](const ProgramStep& step) {
    return step.kind == ProgramStep::Kind::kClose ||
           (step.kind == ProgramStep::Kind::kCommand && step.reply.empty());
  });
  return programs;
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
  add("--client", commands.client);
  add("--clients", commands.clients == 0 ? "" : Cat(commands.clients));
  add("--check", commands.check);
  add("--program-timeout",
      commands.timeout_s == ProgramCommands().timeout_s ? "" : Cat(commands.timeout_s));
  return options;
}

RunResult RunWithPrograms(const Scenario& scenario, const RunConfig& config, std::uint64_t seed,
                          const RunSettings& settings) {
  ProcessHost host(scenario.programs, config.programs);
  RunSettings with_host = settings;
  with_host.programs = &host;
  return RunOnce(scenario, config, seed, with_host);
}

RunRecord RecordPrograms(const Scenario& scenario, std::uint64_t seed) {
  RunSettings settings;
  settings.resolve = true;
  RunRecord record;
  record.result = RunWithPrograms(scenario, Draw(scenario, seed), seed, settings);
  const absl::Status& error = record.result.program_error;
  if (error.ok()) {
    record.how = WriteResolved(scenario.name, Cat("Seed ", seed, ", with what its programs did."),
                               record.result.resolved.value());
  } else {
    record.end = absl::IsNotFound(error) ? RunEnd::kNotStarted : RunEnd::kOutOfTime;
    record.how = std::string(error.message());
  }
  return record;
}

std::optional<std::string> DifferenceOfPrograms(const RunRecord& first, const RunRecord& second) {
  constexpr const char* kAdvice =
      "; seed its random choices with QUORATE_SEED, read the time with SIM.TIME, and keep files in "
      "QUORATE_DIR";
  if (second.end != RunEnd::kFinished)
    return Cat("a program is not deterministic: with the same seed, the second time ", second.how);
  const ProgramScript one = RecordedStepsOf(first);
  const ProgramScript other = RecordedStepsOf(second);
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
    return Cat(
        "two runs of one seed differ, although the programs sent the same commands: does one use "
        "several connections at once?");
  return Cat(NameOfProgram(a->program, one.clients), " is not deterministic: it ",
             DescribeProgramStep(*a), ", and with the same seed it ", DescribeProgramStep(*b),
             kAdvice);
}

void SimplestFailures::Add(const std::string& kind, const RunRecord& record) {
  const absl::StatusOr<Scenario> scenario = ParseScenario(record.how, "recording");
  if (!scenario.ok()) return;
  const std::size_t faults = SizeOf(Draw(*scenario, 0), 0).faults;
  const Recorded* const known = Find(kind);
  if (known == nullptr || faults < known->faults)
    by_kind_[kind] = {record.number, record.seed, record.file, faults, record.how};
}

const SimplestFailures::Recorded* SimplestFailures::Find(const std::string& kind) const {
  const auto found = by_kind_.find(kind);
  return found == by_kind_.end() ? nullptr : &found->second;
}

}  // namespace quorate::sim
