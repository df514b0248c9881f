#include "sim/cli/report.h"

#include <algorithm>

#include "sim/cli/aimed_pairs.h"
#include "sim/cli/args.h"
#include "sim/cli/client_report.h"
#include "sim/cli/injected_faults.h"
#include "sim/cli/not_reached.h"
#include "sim/programs/scenario/hazard_kinds.h"
#include "sim/report/text.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

__extension__ typedef unsigned __int128 Wide;

constexpr std::string_view kOutOfTime = "OUT OF TIME: fewer runs than asked for\n";
constexpr std::size_t kMostFindings = 20;  // in the table; JSON and JUnit have all of them

std::string Padded(std::string text, std::size_t width) {
  if (text.size() < width) text.append(width - text.size(), ' ');
  return text;
}
std::string RightOf(std::string text, std::size_t width) {
  return text.size() < width ? std::string(width - text.size(), ' ') + text : text;
}

// As they stand behind a command: each with a blank before it.
std::string OptionsText(const Origin& origin) {
  std::string text;
  for (const std::string& option : origin.options) text += Cat(" ", ShellWord(option));
  return text;
}

std::string SeedText(std::uint64_t seed, const Variation& variation) {
  return Cat("seed ", seed, variation.empty() ? "" : Cat(" --variation ", Render(variation)));
}

std::string ExploredLine(const std::vector<RunLine>& runs) {
  std::uint64_t branched = 0;
  std::uint64_t redrawn = 0;
  for (const RunLine& run : runs) {
    if (!run.variation.empty()) ++(run.variation.branches.empty() ? redrawn : branched);
  }
  return Cat("explored     ", Counted(runs.size() - branched - redrawn, "plain seed"), ", ",
             Counted(branched, "branch", "branches"), ", ", Grouped(redrawn),
             " with redrawn settings\n");
}

std::string RenderCounters(std::string_view title, const Counters& counters) {
  std::string text;
  for (const auto& [name, count] : counters) {
    if (count > 0) text += Cat("  ", Padded(name, 40), RightOf(Grouped(count), 16), "\n");
  }
  return text.empty() ? "" : Cat("\n", title, "\n", text);
}

// Faults apart from the other things that a run injects.
std::string RenderInjected(const Counters& injected) {
  Counters faults;
  Counters others;
  for (const auto& counter : injected)
    (IsFaultCounter(counter.first) ? faults : others).insert(counter);
  return RenderCounters("injected", faults) + RenderCounters("commands and other events", others);
}

std::string RenderIgnored(const Counters& ignored) {
  return RenderCounters(Cat("ignored violations ", kWhyIgnored), ignored);
}

std::string RenderOutcomes(const std::vector<FileSummary>& files) {
  std::string text;
  for (const FileSummary& file : files) {
    if (file.runs == 0 || file.schedule.empty()) continue;
    text += Cat("\noutcomes of the schedule of ", file.file, ", with their runs\n");
    for (const auto& [entry, outcomes] : file.schedule) {
      std::vector<std::string> items;
      for (const auto& [outcome, runs] : outcomes) items.push_back(Cat(outcome, " (", runs, ")"));
      text += Printable(Cat("  ", entry, ": ", JoinTexts(items, "; "))) + "\n";
    }
  }
  return text;
}

std::string RenderClients(const FiguresByNamespace& clients) {
  std::string text = clients.empty() ? "" : "\nrequests in the chaos phase\n";
  for (const std::string& line : ClientLines(clients)) text += Cat("  ", line, "\n");
  return text;
}

std::string RenderMarks(const Summary& summary) {
  if (summary.marks().empty()) return "";
  std::string text = "\nmarks reached" + RightOf("runs", 34) + RightOf("times", 11) + "\n";
  for (const auto& [name, count] : summary.marks()) {
    text += Cat("  ", Padded(name, 35), RightOf(Grouped(count.runs), 10),
                RightOf(Grouped(count.times), 11), "\n");
  }
  return text;
}

// XML 1.0 knows no other control characters than these three, even escaped.
std::string Xml(std::string_view text) {
  std::string out;
  for (const char c : text) {
    switch (c) {
      case '&':
        out += "&amp;";
        break;
      case '<':
        out += "&lt;";
        break;
      case '>':
        out += "&gt;";
        break;
      case '"':
        out += "&quot;";
        break;
      case '\n':
        out += "&#10;";
        break;
      case '\t':
        out += "&#9;";
        break;
      default:
        // Bytes above 127 are not vouched for; a report must be well-formed whatever a message
        // holds.
        out +=
            static_cast<unsigned char>(c) < 0x20 || static_cast<unsigned char>(c) > 0x7e ? '?' : c;
    }
  }
  return out;
}

struct JUnitSuite {
  struct Failure {
    std::string type;
    std::string message;
    std::string text = {};
  };

  std::uint64_t tests = 0;
  std::uint64_t failures = 0;
  std::uint64_t skipped = 0;
  std::string cases;
  std::string output;

  void AddCase(const std::string& file, const std::string& name, const std::string& inside) {
    ++tests;
    cases += Cat("    <testcase classname=\"", Xml(file), "\" name=\"", name, "\"",
                 inside.empty() ? "/>\n" : Cat(">", inside, "</testcase>\n"));
  }
  void AddFailure(const std::string& file, const std::string& name, const Failure& failure) {
    ++failures;
    AddCase(file, name,
            Cat("<failure type=\"", Xml(failure.type), "\" message=\"", Xml(failure.message), "\">",
                Xml(failure.text), "</failure>"));
  }
  std::string Text() const {
    return Cat(kXmlStart,
               " version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuites>\n  <testsuite "
               "name=\"quorate-sim\" tests=\"",
               tests, "\" failures=\"", failures, "\" skipped=\"", skipped, "\">\n", cases,
               output.empty() ? "" : Cat("    <system-out>", Xml(output), "</system-out>\n"),
               "  </testsuite>\n</testsuites>\n");
  }
};

// Of a shard: its own.
std::uint64_t AskedFor(const Summary& summary) {
  const std::uint64_t seeds = summary.runs_asked_for();
  if (!summary.shard()) return seeds;
  const Shard& shard = *summary.shard();
  return shard.index >= seeds ? 0 : (seeds - shard.index - 1) / shard.of + 1;
}

std::string BeyondModelLine(std::string_view subject, std::string_view how) {
  return Cat("fault model  ", subject, " beyond it (budget.over_budget): ", how, "\n");
}

}  // namespace

std::string ShellWord(const std::string& word) {
  const bool plain = !word.empty() && std::all_of(word.begin(), word.end(), [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
           std::string_view("/._-+=:,@%").find(c) != std::string_view::npos;
  });
  if (plain) return word;
  std::string quoted = "'";
  for (const char c : word) quoted += c == '\'' ? std::string("'\\''") : std::string(1, c);
  return quoted + "'";
}

std::string Grouped(std::uint64_t number) {
  std::string digits = std::to_string(number);
  for (std::size_t at = digits.size(); at > 3;) {
    at -= 3;
    digits.insert(at, " ");
  }
  return digits;
}

std::string Counted(std::uint64_t number, std::string_view noun, std::string_view plural) {
  if (number == 1) return Cat("1 ", noun);
  return Cat(Grouped(number), " ", plural.empty() ? Cat(noun, "s") : plural);
}

std::string RenderSpan(std::int64_t ns) {
  const std::int64_t seconds = ns / 1'000'000'000;
  if (seconds < 60) {
    const std::string tenths = std::to_string(ns / 100'000'000 % 10);
    return Cat(seconds, ".", tenths, " s");
  }
  const std::int64_t minutes = seconds / 60;
  if (minutes < 60) return Cat(minutes, " min ", seconds % 60, " s");
  return Cat(Grouped(static_cast<std::uint64_t>(minutes / 60)), " h ", minutes % 60, " min ",
             seconds % 60, " s");
}

std::uint64_t PerSecond(std::uint64_t count, std::uint64_t ms) {
  return static_cast<std::uint64_t>(static_cast<Wide>(count) * 1'000 /
                                    std::max<std::uint64_t>(ms, 1));
}

std::string ReplayLine(const Summary& summary, const Finding& finding) {
  if (!finding.replay.empty()) return finding.replay;
  const FileSummary& file = summary.files()[finding.file];
  const std::string& example = summary.origin().example;
  const std::string scenario =
      example.empty() ? ShellWord(file.path) : Cat("--example ", ShellWord(example));
  std::string programs;
  for (const std::string& option : summary.origin().programs)
    programs += Cat(" ", ShellWord(option));
  const std::string command =
      programs.empty()
          ? Cat("replay ", scenario, " --", SeedText(finding.seed, finding.variation))
          : Cat("test ", scenario, programs, " --first-seed ", finding.seed, " --seeds 1");
  return Cat(ShellWord(summary.origin().program), " ", command, OptionsText(summary.origin()),
             "  # commit ", summary.origin().commit, ", scenario ", Render(file.hash));
}

std::string Render(const Summary& summary, const Finding& finding) {
  // A program's output follows the first line.
  const std::string what = IsOfProgram(finding.checker)
                               ? finding.what.substr(0, finding.what.find('\n'))
                               : GroupNames().Substitute(finding.what);
  return Cat(IsFailure(finding.severity) ? "FAIL " : "", NameOf(finding.severity),
             finding.checker.empty() ? "" : " ", finding.checker, ": ", Printable(what), " | ",
             ReplayLine(summary, finding));
}

std::string RenderBrief(const Summary& summary) {
  std::string text;
  for (const Finding& finding : summary.findings()) {
    if (IsFailure(finding.severity)) text += Render(summary, finding) + "\n";
  }
  for (const std::string& gate : summary.MissedGates()) text += GateLine(gate);
  if (summary.out_of_time()) text += kOutOfTime;
  return text;
}

std::string RenderCounts(const Summary& summary, std::uint64_t first_seed) {
  const std::uint64_t runs = summary.runs().size();
  std::string text =
      Cat("runs         ", Grouped(runs), " in ", Counted(summary.files().size(), "scenario"),
          ", seeds from ", first_seed, "\n");
  for (const std::string_view how : {kByWeakerPromise, kByAllChecks}) {
    const auto files = std::ranges::count(summary.files(), how, &FileSummary::beyond_model);
    if (files > 0)
      text += BeyondModelLine(files == 1 ? "1 scenario goes" : Cat(files, " scenarios go"), how);
  }
  if (summary.origin().is_exploration) text += ExploredLine(summary.runs());
  if (const std::optional<Shard>& shard = summary.shard()) {
    text += Cat("shard        ", shard->index, "/", shard->of,
                ": marks, bounds and warnings are judged by `quorate-sim merge` of all shards\n");
  }
  if (!summary.origin().options.empty()) {
    text += Cat("left out    ", OptionsText(summary.origin()), "\n");
  }
  std::vector<std::string> verdicts;
  for (const auto& [name, count] : {std::pair("pass ", summary.count(Severity::kPass)),
                                    {"fail ", summary.failures()},
                                    {"excused ", summary.count(Severity::kExcused)},
                                    {"unknown ", summary.count(Severity::kUnknown)}}) {
    if (count > 0) verdicts.push_back(Cat(name, count));
  }
  if (summary.count(Severity::kPass) < runs || summary.failures() > 0)
    text += Cat("verdicts     ", JoinTexts(verdicts, " · "), "\n");
  return text;
}

std::string VerdictLine(const RunResult& result) {
  return Cat(
      "verdict      ", NameOf(result.verdict), "\n",
      result.beyond_model.empty() ? "" : BeyondModelLine("the scenario goes", result.beyond_model));
}

std::string RenderShrunk(const Finding& finding) {
  if (!finding.shrunk) return "";
  return Cat("     shrunk to ", Render(*finding.shrunk), ": see ", FingerprintOf(finding),
             "/story.txt and report.html\n");
}

std::string RenderEarlyEnd(const Summary& summary) {
  std::string text;
  if (summary.interrupted()) {
    const std::uint64_t runs = summary.runs().size();
    const std::uint64_t asked = AskedFor(summary);
    text = summary.origin().is_exploration ? Cat("INTERRUPTED: after ", Counted(runs, "run"), "\n")
           : runs < asked ? Cat("INTERRUPTED: ", Grouped(runs), " of ", Counted(asked, "run"), "\n")
                          : "INTERRUPTED: all runs finished, but not all determinism reruns\n";
  }
  return Cat(text, summary.out_of_time() ? kOutOfTime : "");
}

Counters WithPlainOutcomes(Counters operations) {
  for (const auto& [name, plain] :
       {std::pair("info", "outcome unknown"), {"fail", "not applied"}}) {
    if (const auto outcome = operations.extract(name)) operations[plain] = outcome.mapped();
  }
  return operations;
}

std::string WarningLine(const std::string& warning) {
  return Cat("warning: ", Printable(warning), "\n");
}

std::string NotJudgedLine(const std::string& what) {
  return Cat("not judged   ", Printable(what), "\n");
}

std::string GateLine(const std::string& gate, std::size_t others) {
  return Cat("GATE ", Printable(gate), " (a missed requirement of the suite",
             others == 0 ? "" : Cat("; and ", others, " more"), ")\n");
}

std::vector<std::string> WarningsOfResult(const RunResult& result) {
  std::vector<std::string> warnings;
  if (result.verdict == Verdict::kFail) return warnings;
  for (const auto& [kind, example] : result.hazards)
    warnings.push_back(Cat(MeaningOfHazard(kind), ": ", example));
  warnings.append_range(result.warnings);
  return warnings;
}

std::string RenderWarnings(const RunResult& result) {
  std::string text;
  for (const std::string& warning : WarningsOfResult(result)) text += WarningLine(warning);
  return text;
}

std::string RenderTable(const Summary& summary, std::uint64_t first_seed) {
  const std::uint64_t runs = summary.runs().size();
  std::string text = RenderCounts(summary, first_seed);
  text += Cat("events       ", Grouped(summary.events()), " (",
              Grouped(runs == 0 ? 0 : summary.events() / runs), " a run)\n");
  text += Cat("simulated    ", RenderSpan(summary.virtual_ns()), "\n");
  if (summary.twins() > 0) text += Cat("run twice    ", Grouped(summary.twins()), "\n");
  text += Cat("digest       ", Render(summary.digest()), "\n");
  text += RenderInjected(summary.injected());
  text += RenderOutcomes(summary.files());
  text += RenderCounters("checked", summary.checked());
  text += RenderCounters("client operations", WithPlainOutcomes(summary.operations()));
  text += RenderClients(summary.Clients());
  text += RenderIgnored(summary.ignored());
  text += RenderMarks(summary);
  text += RenderCoverage(summary);
  text += RenderFeaturePairs(summary);
  text += RenderAimedPairs(summary.totals().aimed);
  text += RenderNotReached(summary);
  // Failures first, so that undecided runs cannot push them out of the table.
  std::vector<Finding> findings = summary.findings();
  std::stable_partition(findings.begin(), findings.end(),
                        [](const Finding& finding) { return IsFailure(finding.severity); });
  std::size_t shown = 0;
  for (const Finding& finding : findings) {
    if (shown == kMostFindings) {
      text += Cat("\n… and ", summary.findings().size() - shown, " more\n");
      break;
    }
    text += Cat(shown++ == 0 ? "\n" : "", Render(summary, finding), "\n");
    text += RenderShrunk(finding);
  }
  for (const std::string& gate : summary.MissedGates()) text += "\n" + GateLine(gate);
  text += "\n";
  for (const std::string& warning : summary.Warnings()) text += WarningLine(warning);
  for (const std::string& line : summary.NotJudged()) text += NotJudgedLine(line);
  return text + RenderEarlyEnd(summary);
}

std::string RenderResult(const RunResult& result, const FileSummary& file) {
  std::string text = VerdictLine(result);
  if (result.violation) {
    text += Cat("checker      ", result.violation->id, "\nfound        ",
                PrintableLines(GroupNames().Substitute(result.violation->what)), "\nat event     ",
                Grouped(result.violation->event), "\n");
  }
  if (!result.excuse.empty()) text += Cat("because      ", result.excuse, "\n");
  text += Cat("events       ", Grouped(result.events), "\nsimulated    ",
              RenderSpan(result.virtual_ns), "\ndigest       ", Render(result.digest), "\n");
  text += RenderInjected(result.injected);
  text += RenderOutcomes({file});
  text += RenderAimedPairs(result.aimed);
  text += RenderCounters("checked", result.checked);
  text += RenderCounters("client operations", WithPlainOutcomes(result.operations));
  text += RenderClients(result.clients);
  text += RenderIgnored(result.ignored);
  text += RenderCounters("marks reached", result.marks);
  return text + RenderWarnings(result);
}

std::string RenderJUnit(const Summary& summary) {
  std::map<std::uint64_t, const Finding*> by_run;
  for (const Finding& finding : summary.findings()) by_run[finding.number] = &finding;
  JUnitSuite suite;
  for (const RunLine& run : summary.runs()) {
    const std::string& file = summary.files()[run.file].file;
    const std::string name = SeedText(run.seed, run.variation);
    const auto found = by_run.find(run.number);
    if (found == by_run.end()) {
      suite.AddCase(file, name, "");
    } else if (const Finding& finding = *found->second; finding.severity == Severity::kExcused) {
      ++suite.skipped;
      suite.AddCase(file, name, Cat("<skipped message=\"excused: ", Xml(finding.what), "\"/>"));
    } else {
      suite.AddFailure(file, name,
                       {FingerprintOf(finding), finding.what, ReplayLine(summary, finding)});
    }
  }
  for (const std::string& gate : summary.MissedGates())
    suite.AddFailure("suite", "gate", {"gate", gate});
  if (std::string early = RenderEarlyEnd(summary); !early.empty()) {
    early.pop_back();
    suite.AddFailure("suite", "completion", {"incomplete", early});
  }
  for (const std::string& warning : summary.Warnings()) suite.output += WarningLine(warning);
  for (const std::string& line : summary.NotJudged()) suite.output += NotJudgedLine(line);
  return suite.Text();
}

std::string RenderJUnitOfError(const std::string& message) {
  JUnitSuite suite;
  suite.AddFailure("suite", "completion", {"error", message});
  return suite.Text();
}

}  // namespace quorate::sim
