#include "sim/cli/overview.h"

#include <algorithm>
#include <set>
#include <utility>

#include "sim/cli/aimed_pairs.h"
#include "sim/cli/client_report.h"
#include "sim/cli/injected_faults.h"
#include "sim/cli/report.h"
#include "sim/report/text.h"
#include "sim/scenario/mark_table.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

constexpr std::size_t kSuiteLines = 25;
constexpr std::size_t kMaxListedFindings = 5;  // or one of each kind, if that is more
constexpr std::size_t kMaxListedWarnings = 3;
constexpr std::size_t kMaxListedNamespaces = 3;
constexpr std::size_t kLabelWidth = 13;
constexpr std::size_t kWrapWidth = 120;

std::string Labelled(std::string label, std::string_view text) {
  label.resize(std::max(label.size(), kLabelWidth), ' ');
  return Cat(label, text, "\n");
}

bool HasPrograms(const Summary& summary) { return !summary.origin().programs.empty(); }

std::string WrappedItems(const std::string& label, const std::vector<std::string>& items) {
  std::string text;
  std::string line;
  for (const std::string& item : items) {
    if (!line.empty() && kLabelWidth + line.size() + item.size() >= kWrapWidth)
      text += Labelled(text.empty() ? label : "", std::exchange(line, "") + ";");
    line += Cat(line.empty() ? "" : "; ", item);
  }
  return line.empty() ? "" : text + Labelled(text.empty() ? label : "", line);
}

std::uint64_t SumOf(const Counters& counters) {
  std::uint64_t sum = 0;
  for (const auto& [name, count] : counters) sum += count;
  return sum;
}

std::size_t NonZeroOf(const Counters& counters) {
  return static_cast<std::size_t>(std::count_if(counters.begin(), counters.end(),
                                                [](const auto& one) { return one.second > 0; }));
}

// The counters that are not zero, wrapped.
std::string CounterLines(const std::string& label, const Counters& counters,
                         std::size_t max_lines) {
  std::vector<std::string> lines;
  std::size_t left = NonZeroOf(counters);
  for (const auto& [name, count] : counters) {
    if (count == 0) continue;
    const std::string item = Cat(name, " ", Grouped(count));
    if (!lines.empty() && kLabelWidth + lines.back().size() + item.size() < kWrapWidth) {
      lines.back() += Cat(", ", item);
    } else if (lines.size() < max_lines) {
      lines.push_back(item);
    } else {
      lines.back() += Cat(", and ", left, " more");
      break;
    }
    --left;
  }
  std::string text;
  for (const std::string& line : lines) text += Labelled(text.empty() ? label : "", line);
  return text;
}

std::string IgnoredLines(const Counters& ignored, const std::string& why, std::size_t max_lines) {
  std::string text = CounterLines("ignored violations: ", ignored, max_lines);
  if (!text.empty()) text.insert(text.size() - 1, Cat(" (", why, ")"));
  return text;
}

std::string FigureLines(const FiguresByNamespace& clients, std::size_t max_lines) {
  std::vector<std::string> lines = ClientLines(clients);
  const std::size_t listed = std::min(lines.size(), max_lines);
  if (0 < listed && listed < lines.size())
    lines[listed - 1] += Cat("; and ", lines.size() - listed, " more");
  std::string text;
  for (std::size_t i = 0; i < listed; ++i) text += Labelled(i == 0 ? "requests" : "", lines[i]);
  return text;
}

std::string WarningLines(const Summary& summary) {
  std::vector<std::string> warnings = summary.Warnings();
  const std::size_t listed =
      kMaxListedWarnings + (summary.files().empty() ? 0 : summary.files()[0].hazards.size());
  if (warnings.size() > listed) {
    warnings[listed - 1] += Cat("; and ", warnings.size() - listed, " more, which --verbose lists");
    warnings.resize(listed);
  }
  std::string text;
  for (const std::string& warning : warnings) text += WarningLine(warning);
  return text;
}

std::vector<std::string> StatisticsOf(const Summary& summary) {
  std::vector<std::string> lines = {
      Labelled("events", Cat(Grouped(summary.events()), " in ", RenderSpan(summary.virtual_ns()),
                             " of simulated time"))};
  // The checks and marks are about Quorate, and the faults of programs have lines of their own.
  if (!HasPrograms(summary)) {
    const std::uint64_t faults = SumOf(summary.injected());
    lines.push_back(Labelled("faults", faults == 0
                                           ? "none"
                                           : Cat(Grouped(faults), " of ",
                                                 Counted(NonZeroOf(summary.injected()), "kind"))));
    lines.push_back(Labelled(
        "coverage",
        Cat(Counted(NonZeroOf(summary.checked()), "check"), " evaluated, ", summary.marks().size(),
            " of ", KnownMarks().size(), " marks reached; --verbose lists them")));
  }
  if (const Counters& aimed = summary.totals().aimed; !aimed.empty())
    lines.push_back(Labelled("aimed", SummarizeAimedPairs(aimed)));
  if (summary.twins() > 0) lines.push_back(Labelled("run twice", Grouped(summary.twins())));
  lines.push_back(Labelled("digest", Render(summary.digest())));
  return lines;
}

// What a pass of users' programs rests on.
std::string ScopeLines(const Summary& summary) {
  if (!HasPrograms(summary) || summary.failures() > 0 || summary.runs().empty()) return "";
  const InjectedFaults faults = InjectedFaultsOf(summary);
  return WrappedItems("injected", faults.injected.empty() ? std::vector<std::string>{"no fault"}
                                                          : faults.injected) +
         WrappedItems("not injected", faults.missing) +
         WrappedItems("not possible", faults.impossible);
}

bool HasKnownLoss(const Finding& finding) { return !LossNamedIn(finding.what).empty(); }

// The first failure of each kind, then the other failures, unknown runs, known losses and other excused runs.
std::vector<const Finding*> ByImportance(const Summary& summary, std::size_t& kinds) {
  std::set<std::string> seen;
  std::vector<std::pair<int, const Finding*>> ranked;
  for (const Finding& finding : summary.findings()) {
    const int rank = finding.severity == Severity::kExcused       ? (HasKnownLoss(finding) ? 3 : 4)
                     : !IsFailure(finding.severity)               ? 2
                     : seen.insert(FingerprintOf(finding)).second ? 0
                                                                  : 1;
    ranked.emplace_back(rank, &finding);
  }
  std::stable_sort(ranked.begin(), ranked.end(),
                   [](const auto& a, const auto& b) { return a.first < b.first; });
  kinds = seen.size();
  std::vector<const Finding*> findings;
  findings.reserve(ranked.size());
  for (const auto& [rank, finding] : ranked) findings.push_back(finding);
  return findings;
}

std::string FindingLines(const Summary& summary, Finding finding) {
  finding.what = CutText(finding.what, summary.origin().programs.empty() ? 300 : 600);
  return Render(summary, finding) + "\n" + RenderShrunk(finding);
}

std::string RenderResultLine(const Summary& summary) {
  const std::string runs = Counted(summary.runs().size(), "run");
  const ExitCode code = summary.exit_code();
  if (code == ExitCode::kPass) {
    const auto has_hazards = [](const FileSummary& file) { return !file.hazards.empty(); };
    const bool warns = !summary.shard() && std::ranges::any_of(summary.files(), has_hazards);
    const auto losses = std::ranges::count_if(summary.findings(), HasKnownLoss);
    const std::string verdict = losses == 0
                                    ? Cat("PASS: no failure in ", runs)
                                    : Cat("KNOWN LOSS: ", losses, " of ", runs,
                                          " may have lost acknowledged writes; no other failure");
    return Labelled("result", Cat(verdict, warns ? ", but see the warnings" : ""));
  }
  const std::string why =
      summary.failures() > 0 ? Cat("FAIL: ", Grouped(summary.failures()), " of ", runs, " failed")
      : code == ExitCode::kGate    ? "FAIL: no run failed, but the suite missed a requirement"
      : code == ExitCode::kUnknown ? Cat("UNKNOWN: ", Grouped(summary.count(Severity::kUnknown)),
                                         " of ", runs, " could not be decided")
                                   : Cat("INCOMPLETE: no failure in ", runs);
  return Labelled("result", Cat(why, " (exit code ", static_cast<int>(code), ")"));
}

std::string RenderOverview(const Summary& summary, std::uint64_t first_seed) {
  std::string head = RenderResultLine(summary) + RenderCounts(summary, first_seed);
  head += IgnoredLines(summary.ignored(), WhyIgnored(summary), 1);
  std::string tail;
  const std::vector<std::string> gates = summary.MissedGates();
  if (!gates.empty()) tail = GateLine(gates[0], gates.size() - 1);
  tail += WarningLines(summary) + RenderEarlyEnd(summary);
  std::size_t kinds = 0;
  const std::vector<const Finding*> findings = ByImportance(summary, kinds);
  const auto lines_of = [](const std::string& text) {
    return static_cast<std::size_t>(std::count(text.begin(), text.end(), '\n'));
  };
  // Besides: the speed and leftovers; with failures, the start of shrinking, each kind, and the kinds beyond the limit.
  const std::size_t besides = 2 + (kinds == 0 ? 0 : 2 + std::min(kinds, kMaxShrunkKinds));
  const std::size_t space =
      kSuiteLines - std::min(besides + lines_of(head) + lines_of(tail), kSuiteLines - 2);
  const std::size_t listed =
      std::min({findings.size(), std::max(kinds, kMaxListedFindings), space - 1});
  const std::vector<std::string> statistics = StatisticsOf(summary);
  if (const std::size_t used = listed + 1 + statistics.size(); used <= space) {
    head += JoinTexts(statistics, "");
    head += FigureLines(summary.Clients(), std::min(space - used, kMaxListedNamespaces));
  }
  for (std::size_t i = 0; i < listed; ++i) head += FindingLines(summary, *findings[i]);
  if (listed < findings.size())
    head += Cat("… and ", Grouped(findings.size() - listed), " more; ",
                summary.failures() > 0 ? "--quiet prints every failure\n" : "--json lists all\n");
  return head + tail + ScopeLines(summary);
}

}  // namespace

std::string RenderSuite(const Summary& summary, std::uint64_t first_seed, const RunArgs& args) {
  if (args.quiet) return RenderBrief(summary);
  if (args.verbose)
    return RenderTable(summary, first_seed) + RenderResultLine(summary) + ScopeLines(summary);
  return RenderOverview(summary, first_seed);
}

std::string RenderVerdict(const RunResult& result) {
  std::string text = VerdictLine(result);
  if (result.violation) {
    text += Labelled("checker", result.violation->id);
  } else if (!result.excuse.empty()) {
    text += Labelled("because", Printable(GroupNames().Substitute(result.excuse)));
  }
  return text + Labelled("events", Grouped(result.events)) +
         Labelled("simulated", RenderSpan(result.virtual_ns)) +
         Labelled("digest", Render(result.digest)) + RenderWarnings(result);
}

std::string RenderActivity(const RunResult& result) {
  std::string text;
  if (result.violation)
    text =
        Labelled("found", CutText(Printable(GroupNames().Substitute(result.violation->what)), 400));
  return text + IgnoredLines(result.ignored, WhyIgnored(result), 2) +
         FigureLines(result.clients, kMaxListedNamespaces) +
         CounterLines("aimed", result.aimed, 2) + CounterLines("faults", result.injected, 10) +
         CounterLines("operations", WithPlainOutcomes(result.operations), 4) +
         CounterLines("marks", result.marks, 17) +
         Labelled("checks",
                  Cat(NonZeroOf(result.checked), " evaluated; --verbose lists all counters"));
}

}  // namespace quorate::sim
