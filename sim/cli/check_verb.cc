// `quorate-sim check`: the verdict on recorded histories.
#include <cstdio>
#include <optional>

#include "sim/cli/cli.h"
#include "sim/cli/outputs.h"
#include "sim/cli/report.h"
#include "sim/history/formats.h"
#include "sim/report/history_page.h"
#include "sim/report/text.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

std::string AdviceOn(const CheckReport& report, const CheckArgs& args) {
  if (report.undecided.empty())
    return "the history does not fit in this process's memory; raise that limit, or split the "
           "history by key";
  return Cat(Printable(report.undecided), ": the search ",
             report.out_of_memory
                 ? Cat("ran out of memory; raise --memory (now ", args.memory_mb,
                       " MB) and any limit of this process")
                 : Cat("reached its limit of steps; raise --budget (now ", args.budget, ")"),
             ", or record fewer concurrent operations and unknown outcomes per key");
}

std::string RenderCheck(const std::string& path, const CheckReport& report, const CheckArgs& args) {
  const bool was_read = report.verdict != SearchVerdict::kUnknown || !report.undecided.empty();
  std::string text = Cat(path, ": ", NameOf(report.verdict));
  if (was_read) {
    text += Cat(" (", NameOf(report.format), ", ", Counted(report.operations, "operation"), ", ",
                Grouped(report.infos), " unknown, ", Counted(report.components, "key group"), ", ",
                Counted(report.steps, "search step"), ")");
  }
  if (report.verdict == SearchVerdict::kViolation)
    return Cat(text, "\nfound by ", report.found_by, ":\n", PrintableLines(report.counterexample),
               "\n");
  return Cat(
      text,
      report.verdict == SearchVerdict::kUnknown ? Cat("\nUNKNOWN: ", AdviceOn(report, args)) : "",
      "\n");
}

// Empty if there is none. An operation of unknown outcome fits almost any order.
std::string WarningOn(const CheckReport& report) {
  if (report.verdict == SearchVerdict::kViolation || report.verdict == SearchVerdict::kUnknown)
    return "";
  if (report.operations == 0) return "the history has no operations";
  if (2 * report.infos <= report.operations) return "";
  return Cat(Grouped(report.infos), " of ",
             Counted(report.operations, "operation has", "operations have"),
             " an unknown outcome, so the verdict says little");
}

}  // namespace

ExitCode CheckVerb(const CheckArgs& args) {
  if (!args.html.empty()) {
    absl::Status usable = CheckApart(args.paths, {args.html});
    if (usable.ok()) usable = CheckWritable(args.html);
    if (!usable.ok()) return Refuse(std::string(usable.message()));
  }
  ExitCode worst = ExitCode::kPass;
  bool has_warned = false;
  std::string page;  // of the first history with the worst verdict
  for (const std::string& path : args.paths) {
    const absl::StatusOr<CheckReport> report = CheckFile(path, {args.budget, args.memory_mb << 20});
    if (!report.ok()) {
      const std::string why(report.status().message());
      return Refuse(why.starts_with(path) ? why : Cat(path, ": ", why));
    }
    std::fputs(RenderCheck(path, *report, args).c_str(), stdout);
    if (const std::string warning = WarningOn(*report); !warning.empty()) {
      std::fputs(WarningLine(Cat(path, ": ", warning)).c_str(), stdout);
      has_warned = true;
    }
    std::fflush(stdout);
    const ExitCode before = worst;
    if (report->verdict == SearchVerdict::kViolation) worst = ExitCode::kSafety;
    if (report->verdict == SearchVerdict::kUnknown && worst == ExitCode::kPass)
      worst = ExitCode::kUnknown;
    if (!args.html.empty() && (page.empty() || worst != before))
      page = RenderHistoryPage(*report, path);
  }
  if (args.strict && has_warned && worst == ExitCode::kPass) worst = ExitCode::kGate;
  if (args.html.empty()) return worst;
  const absl::Status written = WriteText(args.html, page);
  return written.ok() ? worst : Refuse(std::string(written.message()));
}

}  // namespace quorate::sim
