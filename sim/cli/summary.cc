#include "sim/cli/summary.h"

#include <algorithm>
#include <filesystem>
#include <system_error>
#include <utility>

#include "engine/base/wide.h"
#include "sim/cli/client_report.h"
#include "sim/cli/report.h"
#include "sim/programs/scenario/hazard_kinds.h"
#include "sim/scenario/fields.h"
#include "sim/scenario/mark_table.h"
#include "sim/scenario/text.h"
#include "sim/scenario/units.h"

namespace quorate::sim {
namespace {

constexpr std::uint64_t kRunsToExpectAFault = 10;
constexpr std::uint64_t kLowSuccessPercent = 10;
constexpr const char* kLeftOut = "the run left it out, because of `off` or too few nodes";

// Not the counters of a fault's variants and consequences.
bool IsFaultOfScenario(const std::string& name) {
  return FindField(name) >= 0 || IsGroup(name) || name == "network.drop" || name == "clock.step" ||
         name == "clock.freeze";
}

std::string NameOfEntry(const ScheduleEntry& entry, std::size_t position) {
  const AtTime* const at = std::get_if<AtTime>(&entry.when);
  std::string when = at != nullptr ? Cat("at ", Render(Unit::kDuration, at->at_ns))
                                   : Cat("on ", std::get<OnMark>(entry.when).mark);
  std::erase(when, '"');
  return Cat("schedule[", position, "] (", NameOf(entry.action), " ", when, ")");
}

// The entries that took effect in no run, grouped by their most common outcome. A run that fails ends early, so a file with
// such runs has none.
std::vector<std::pair<std::string, std::string>> IdleEntriesOf(const FileSummary& file) {
  const auto has_failed = [](const auto& one) { return IsFailure(one.first) && one.second > 0; };
  if (std::ranges::any_of(file.by_severity, has_failed)) return {};
  std::vector<std::pair<std::string, std::string>> groups;
  Counters counts;
  for (const auto& [entry, outcomes] : file.schedule) {
    if (outcomes.empty() || outcomes.contains(std::string(kTookEffect))) continue;
    const std::string& reason = std::ranges::max_element(outcomes, {}, [](const auto& one) {
                                  return one.first == kLeftOut ? 0 : one.second;
                                })->first;
    // Programs that end early have a warning of their own.
    if (reason == kNeverDue && !file.warnings.empty()) continue;
    if (counts[reason]++ == 0) groups.emplace_back(entry, reason);
  }
  for (auto& [entries, reason] : groups) {
    if (const std::uint64_t more = counts.at(reason) - 1; more > 0)
      entries += Cat(" and ", Counted(more, "more entry", "more entries"));
  }
  return groups;
}

// A share is rounded down when it is read.
std::uint64_t RunsOfShare(const FileSummary& file, std::int64_t share) {
  return static_cast<std::uint64_t>(
      static_cast<Uint128>(file.runs) * static_cast<std::uint64_t>(share + 1) >> 32);
}

std::vector<std::string> NotJudgedOfFile(const FileSummary& file, const Origin& origin) {
  std::vector<std::string> lines;
  const bool has_gates =
      !file.required_marks.empty() || !file.mark_shares.empty() || !file.client_bounds.empty();
  if (file.runs == 0) {
    if (has_gates || !file.schedule.empty()) lines.emplace_back("it got no run");
    return lines;
  }
  const std::string runs = Counted(file.runs, "run");
  const auto is_missing = [&](const std::string& mark) { return !file.marks.contains(mark); };
  if (origin.is_exploration) {
    if (has_gates) lines.emplace_back("an exploration judges no marks and no bounds");
  } else {
    for (const std::string& mark : file.required_marks) {
      if (file.runs >= file.marks_after_runs || !is_missing(mark)) continue;
      lines.push_back(Cat("the required mark \"", mark, "\" was not reached in ", runs,
                          ", but marks.after_runs is ", file.marks_after_runs));
    }
    for (const auto& [mark, share] : file.mark_shares) {
      if (share == 0 || RunsOfShare(file, share) > 0 || !is_missing(mark)) continue;
      lines.push_back(Cat("the mark \"", mark, "\" was not reached in ", runs,
                          ", but its marks.min_share is less than one run"));
    }
  }
  if (file.runs >= file.schedule_after_runs) return lines;
  for (const auto& [entries, reason] : IdleEntriesOf(file)) {
    lines.push_back(Cat(entries, " had no effect in ", runs, " (", reason,
                        "), but checks.schedule_after_runs is ", file.schedule_after_runs));
  }
  return lines;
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
    warnings.push_back(Cat(start, "ed in ", count.runs,
                           " runs: it is too rare for time.horizon, or the budget forbids it"));
  }
  warnings.append_range(WarningsOfSchedule(file));
  return warnings;
}

std::vector<std::string> MissedGatesOfFile(const FileSummary& file) {
  if (file.runs == 0) return {};
  std::map<std::string, std::uint64_t> gap_seeds;
  for (const auto& [name, gap] : file.longest_gaps) gap_seeds[name] = gap.seed;
  std::vector<std::string> missed = MissedClientBounds(file.clients, file.client_bounds, gap_seeds);
  for (const std::string& mark : file.required_marks) {
    if (file.runs >= file.marks_after_runs && !file.marks.contains(mark))
      missed.push_back(Cat("no run of ", file.runs, " reached the mark \"", mark, "\""));
  }
  for (const auto& [mark, share] : file.mark_shares) {
    const std::uint64_t needed = RunsOfShare(file, share);
    const std::uint64_t reached = file.marks.contains(mark) ? file.marks.at(mark).runs : 0;
    if (reached >= needed) continue;
    missed.push_back(Cat(reached, " of ", file.runs, " runs reached the mark \"", mark,
                         "\", and marks.min_share requires ", needed));
  }
  return missed;
}

void AddTo(Counters& sum, const Counters& more) {
  for (const auto& [name, count] : more) sum[name] += count;
}

Finding FindingOf(const RunRecord& record, Severity severity) {
  Finding finding{record.number, record.file, record.seed, severity, "", ""};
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
  }
  return finding;
}

}  // namespace

void HazardCount::Add(const HazardCount& more) {
  const std::uint64_t sum = runs + more.runs;
  if (runs == 0 || more.number < number) *this = more;
  runs = sum;
}

std::vector<std::string> WarningsOfSchedule(const FileSummary& file) {
  if (file.runs < file.schedule_after_runs) return {};
  std::vector<std::string> warnings;
  for (const auto& [entries, reason] : IdleEntriesOf(file)) {
    warnings.push_back(Cat(entries,
                           file.runs == 1
                               ? " had no effect"
                               : Cat(" took effect in none of ", Grouped(file.runs), " runs"),
                           ": ", reason));
  }
  return warnings;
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
    file.schedule_after_runs = static_cast<std::uint64_t>(scenario.schedule_after_runs);
    for (std::size_t i = 0; i < scenario.schedule.size() && !scenario.script; ++i)
      file.schedule.push_back({NameOfEntry(scenario.schedule[i], i)});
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
  if (file.beyond_model.empty()) file.beyond_model = record.result.beyond_model;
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
  for (std::size_t i = 0; i < file.schedule.size() && record.end == RunEnd::kFinished; ++i) {
    const bool is_drawn = i < result.outcomes.size() && !result.outcomes[i].empty();
    ++file.schedule[i].outcomes[is_drawn ? result.outcomes[i] : kLeftOut];
  }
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
                              "DETERMINISM", std::move(what), 0, "", std::nullopt,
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
  if (const std::uint64_t excused = count(Severity::kExcused); excused > 0) {
    warnings.push_back(Cat("an earlier release excused ", Counted(excused, "run"),
                           ", in which checks were off and writes may have been lost"));
  }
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
  for (const FileSummary& file : totals_.files) {
    if (totals_.origin.is_exploration) break;
    for (const std::string& miss : MissedGatesOfFile(file))
      missed.push_back(Cat(file.file, ": ", miss));
  }
  if (!is_strict_) return missed;
  for (const std::string& warning : Warnings()) missed.push_back(Cat("--strict: ", warning));
  return missed;
}

std::vector<std::string> Summary::NotJudged() const {
  std::vector<std::string> lines;
  if (totals_.shard) return lines;
  for (const FileSummary& file : totals_.files) {
    for (const std::string& line : NotJudgedOfFile(file, totals_.origin))
      lines.push_back(Cat(file.file, ": ", line));
  }
  return lines;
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
