#include "sim/cli/summary.h"

#include <algorithm>
#include <filesystem>
#include <system_error>
#include <utility>

#include "engine/base/wide.h"
#include "sim/check/exemptions.h"
#include "sim/cli/client_report.h"
#include "sim/cli/report.h"
#include "sim/scenario/fields.h"
#include "sim/scenario/hazard_kinds.h"
#include "sim/scenario/mark_table.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

constexpr std::uint64_t kExcusedCapFrom = 100;
constexpr std::uint64_t kExcusedCapPercent = 2;
constexpr std::uint64_t kRunsToExpectAFault = 10;
constexpr std::uint64_t kLowSuccessPercent = 10;

// Not the counters of a fault's variants and consequences.
bool IsFaultOfScenario(const std::string& name) {
  return FindField(name) >= 0 || IsGroup(name) || name.starts_with("scheduled.") ||
         name == "network.drop" || name == "clock.step" || name == "clock.freeze";
}

std::vector<std::string> WarningsOfFile(const FileSummary& file) {
  std::vector<std::string> warnings;
  for (const auto& [warning, runs] : file.warnings) {
    if (2 * runs > file.runs)
      warnings.push_back(Cat(warning, " (", runs, " of ", file.runs, " runs)"));
  }
  ClientFigures all;
  for (const auto& [name, figures] : file.clients) all.Add(figures);
  if (warnings.empty() && all.successes * 100 < all.requests * kLowSuccessPercent) {
    warnings.push_back(Cat("only ", all.successes, " of ", all.requests,
                           " requests succeeded in the chaos phase, so the checks saw little"));
  }
  for (const auto& [fault, count] : file.faults) {
    const std::string start = Cat(fault, " never happen");
    if (count.times > 0 || count.runs < kRunsToExpectAFault ||
        std::ranges::any_of(warnings, [&](const auto& one) { return one.starts_with(start); }))
      continue;
    warnings.push_back(Cat(start, "ed in ", count.runs, " runs: ",
                           fault.starts_with("scheduled.")
                               ? "its mark was not reached, or it found nothing to do"
                               : "it is too rare for time.horizon, or the budget forbids it"));
  }
  return warnings;
}

std::vector<std::string> MissedGatesOfFile(const FileSummary& file) {
  if (file.runs == 0) return {};
  std::map<std::string, std::uint64_t> gap_seeds;
  for (const auto& [name, gap] : file.longest_gaps) gap_seeds[name] = gap.seed;
  std::vector<std::string> missed = MissedClientBounds(file.clients, file.client_bounds, gap_seeds);
  for (const std::string& mark : file.required_marks) {
    if (file.runs >= file.marks_after_runs && !file.marks.contains(mark) && !IsRetiredMark(mark))
      missed.push_back(Cat("no run of ", file.runs, " reached the mark \"", mark, "\""));
  }
  for (const auto& [mark, share] : file.mark_shares) {
    // A share is rounded down when it is read.
    const auto needed = static_cast<std::uint64_t>(
        static_cast<Uint128>(file.runs) * static_cast<std::uint64_t>(share + 1) >> 32);
    const std::uint64_t reached = file.marks.contains(mark) ? file.marks.at(mark).runs : 0;
    if (reached >= needed || IsRetiredMark(mark)) continue;
    missed.push_back(Cat(reached, " of ", file.runs, " runs reached the mark \"", mark,
                         "\", and marks.min_share requires ", needed));
  }
  return missed;
}

void AddTo(Counters& sum, const Counters& more) {
  for (const auto& [name, count] : more) sum[name] += count;
}

Finding FindingOf(const RunRecord& record, Severity severity) {
  Finding finding{record.number, record.file, record.seed, severity, "", "", 0, std::nullopt, ""};
  finding.variation = record.variation;
  switch (record.end) {
    case RunEnd::kFinished:
      break;
    case RunEnd::kCrashed:
    case RunEnd::kNotStarted:
      finding.checker = "CRASH";
      finding.what = record.how;
      return finding;
    case RunEnd::kAsserted:
      finding.checker = "ASSERT";
      finding.what = record.how;
      return finding;
    case RunEnd::kOutOfTime:
      finding.checker = "TIME";
      finding.what = record.how;
      return finding;
  }
  if (record.result.violation) {
    finding.checker = record.result.violation->id;
    finding.what = record.result.violation->what;
    finding.event = record.result.violation->event;
  } else {
    finding.what = record.result.excuse;
    finding.certificate = record.result.certificate;
  }
  return finding;
}

}  // namespace

void HazardCount::Add(const HazardCount& more) {
  const std::uint64_t sum = runs + more.runs;
  if (runs == 0 || more.number < number) *this = more;
  runs = sum;
}

Counters LimitsMet(const std::vector<Finding>& findings, std::optional<Exemption::Kind> kind) {
  Counters limits;
  for (const Finding& finding : findings) {
    if (finding.severity != Severity::kExcused) continue;
    for (const Exemption* const limit : LimitsNamedIn(finding.what)) {
      if (kind.value_or(limit->kind) == limit->kind) ++limits[std::string(limit->name)];
    }
  }
  return limits;
}

std::string FingerprintOf(const Finding& finding) {
  std::string text =
      Cat(NameOf(finding.severity), finding.checker.empty() ? "" : "-", finding.checker);
  for (char& c : text) {
    const bool plain = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
                       c == '-' || c == '.';
    if (!plain) c = '_';
  }
  return text;
}

Summary::Summary(const std::vector<Scenario>& scenarios, Origin origin, std::uint64_t seeds) {
  totals_.origin = std::move(origin);
  totals_.seeds = seeds;
  for (const Scenario& scenario : scenarios) {
    FileSummary& file = totals_.files.emplace_back();
    file.file = scenario.file;
    std::error_code error;
    file.path = std::filesystem::absolute(scenario.file, error).lexically_normal().string();
    if (error) file.path = scenario.file;
    file.hash = scenario.hash;
    file.weight = scenario.weight;
    file.required_marks = scenario.required_marks;
    // The shares describe the scenario with all its faults.
    if (std::ranges::count(totals_.origin.options, "--without") == 0)
      file.mark_shares = scenario.mark_shares;
    file.client_bounds = scenario.client_bounds;
    file.marks_after_runs = static_cast<std::uint64_t>(scenario.marks_after_runs);
  }
}

void Summary::Add(const RunRecord& record) {
  FileSummary& file = totals_.files[record.file];
  const Severity severity = SeverityOf(record);
  ++file.by_severity[severity];
  ++file.runs;
  totals_.runs.push_back({record.number, record.file, record.seed, record.variation});
  if (severity != Severity::kPass) totals_.findings.push_back(FindingOf(record, severity));
  const RunResult& result = record.result;
  totals_.events += result.events;
  file.events += result.events;
  totals_.virtual_ns += result.virtual_ns;
  AddTo(totals_.injected, result.injected);
  AddTo(totals_.aimed, result.aimed);
  AddTo(totals_.checked, result.checked);
  AddTo(totals_.operations, result.operations);
  AddTo(totals_.ignored, result.ignored);
  for (const auto& [name, times] : result.marks) {
    if (times == 0) continue;
    for (MarkCount* count : {&totals_.marks[name], &file.marks[name]}) {
      ++count->runs;
      count->times += times;
    }
  }
  for (const auto& [name, times] : result.injected) {
    if (!IsFaultOfScenario(name)) continue;
    ++file.faults[name].runs;
    file.faults[name].times += times;
  }
  for (const std::string& warning : result.warnings) ++file.warnings[warning];
  for (const auto& [kind, example] : result.hazards)
    file.hazards[kind].Add({1, record.number, record.seed, example});
  if (!totals_.origin.is_exploration) {
    for (const auto& [name, figures] : result.clients) file.clients[name].Add(figures);
    for (const auto& [name, bound] : ExceededWriteGaps(result.clients, file.client_bounds))
      file.longest_gaps[name].Add({result.clients.at(name).longest_write_gap_ns, record.seed});
  }
  totals_.coverage.Add(record.number, result.states);
  if (totals_.meetings) totals_.meetings->AddRun(FeaturesOfRun(result));
  totals_.digest.value += Chain(Digest{record.number}, result.digest.value).value;
}

void Summary::AddTwinMismatch(const RunRecord& record, std::string what) {
  ++totals_.files[record.file].by_severity[Severity::kNonDeterminism];
  totals_.findings.push_back({record.number, record.file, record.seed, Severity::kNonDeterminism,
                              "DETERMINISM", std::move(what), 0, std::nullopt, "", std::nullopt,
                              record.variation});
}

std::uint64_t Summary::count(Severity severity) const {
  std::uint64_t sum = 0;
  for (const FileSummary& file : totals_.files) {
    const auto found = file.by_severity.find(severity);
    sum += found == file.by_severity.end() ? 0 : found->second;
  }
  return sum;
}

std::uint64_t Summary::failures() const {
  std::uint64_t sum = 0;
  for (const FileSummary& file : totals_.files) {
    for (const auto& [severity, count] : file.by_severity) sum += IsFailure(severity) ? count : 0;
  }
  return sum;
}

std::vector<std::string> Summary::Warnings() const {
  std::vector<std::string> warnings;
  if (totals_.shard) return warnings;
  for (const FileSummary& file : totals_.files) {
    for (const auto& [kind, hazard] : file.hazards) {
      warnings.push_back(Cat(totals_.files.size() > 1 ? Cat(file.file, ": ") : "",
                             MeaningOfHazard(kind), " (", hazard.runs, " of ",
                             Counted(file.runs, "run"), "). With seed ", hazard.seed, ", ",
                             hazard.example));
    }
  }
  for (const FileSummary& file : totals_.files) {
    for (const std::string& warning : WarningsOfFile(file))
      warnings.push_back(Cat(file.file, ": ", warning));
  }
  return warnings;
}

FiguresByNamespace Summary::Clients() const {
  FiguresByNamespace all;
  for (const FileSummary& file : totals_.files) {
    for (const auto& [name, figures] : file.clients) all[name].Add(figures);
  }
  return all;
}

std::vector<std::string> Summary::MissedGates() const {
  std::vector<std::string> missed;
  if (totals_.shard) return missed;
  if (!totals_.origin.is_exploration) {
    const auto excused = static_cast<std::uint64_t>(
        std::ranges::count_if(totals_.findings, [](const Finding& finding) {
          return finding.severity == Severity::kExcused && !finding.what.starts_with(kOverBudget);
        }));
    if (totals_.runs.size() >= kExcusedCapFrom &&
        excused * 100 > totals_.runs.size() * kExcusedCapPercent) {
      missed.push_back(Cat("excused: ", excused, " of ", totals_.runs.size(), " runs, more than ",
                           kExcusedCapPercent, " %"));
    }
    for (const FileSummary& file : totals_.files) {
      for (const std::string& miss : MissedGatesOfFile(file))
        missed.push_back(Cat(file.file, ": ", miss));
    }
  }
  if (!is_strict_) return missed;
  if (const std::uint64_t excused = count(Severity::kExcused); excused > 0) {
    missed.push_back(Cat("--strict: ", excused, " of ", Counted(totals_.runs.size(), "run"),
                         " excused, so some checks did not apply"));
  }
  for (const std::string& warning : Warnings()) missed.push_back(Cat("--strict: ", warning));
  return missed;
}

ExitCode Summary::exit_code() const {
  if (count(Severity::kSafety) > 0) return ExitCode::kSafety;
  if (count(Severity::kNonDeterminism) > 0) return ExitCode::kNonDeterminism;
  if (count(Severity::kLiveness) > 0) return ExitCode::kLiveness;
  if (count(Severity::kSimulatorBug) > 0) return ExitCode::kSimulatorBug;
  if (totals_.interrupted) return ExitCode::kInterrupted;
  if (count(Severity::kOutOfTime) > 0 || totals_.out_of_time) return ExitCode::kOutOfTime;
  if (!MissedGates().empty()) return ExitCode::kGate;
  if (count(Severity::kUnknown) > 0) return ExitCode::kUnknown;
  return ExitCode::kPass;
}

}  // namespace quorate::sim
