#include "sim/cli/overview.h"

#include <algorithm>
#include <set>
#include <utility>

#include "sim/cli/aimed_pairs.h"
#include "sim/cli/client_report.h"
#include "sim/cli/injected_faults.h"
#include "sim/cli/report.h"
#include "sim/report/text.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

constexpr std::size_t kSuiteLines = 25;
constexpr std::size_t kPassingSuiteLines = 10;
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

std::size_t LinesOf(const std::string& text) {
  return static_cast<std::size_t>(std::ranges::count(text, '\n'));
}

std::string WrappedItems(const std::string& label, const std::vector<std::string>& items,
                         std::size_t max_lines) {
  std::vector<std::string> lines;
  for (std::size_t i = 0; i < items.size(); ++i) {
    if (!lines.empty() && kLabelWidth + lines.back().size() + items[i].size() < kWrapWidth) {
      lines.back() += Cat("; ", items[i]);
    } else if (lines.size() < max_lines) {
      if (!lines.empty()) lines.back() += ";";
      lines.push_back(items[i]);
    } else {
      lines.back() += Cat("; and ", items.size() - i, " more");
      break;
    }
  }
  std::string text;
  for (const std::string& line : lines) text += Labelled(text.empty() ? label : "", line);
  return text;
}

std::string FaultLines(const Counters& injected, std::size_t max_lines) {
  const std::vector<std::string> faults = CountFaults(injected);
  return faults.empty() ? Labelled("faults", "none") : WrappedItems("faults", faults, max_lines);
}

std::string IgnoredLine(const Counters& ignored) {
  std::vector<std::string> items;
  for (const auto& [id, count] : ignored) items.push_back(Cat(id, " ", Grouped(count)));
  std::string text = WrappedItems("ignored violations: ", items, 1);
  if (!text.empty()) text.insert(text.size() - 1, Cat(" ", kWhyIgnored));
  return text;
}

// Each of the blocks, in their order, that still fits into `space` lines.
std::string FitBlocks(const std::vector<std::string>& blocks, std::size_t space) {
  std::string text;
  for (const std::string& block : blocks) {
    if (LinesOf(text) + LinesOf(block) <= space) text += block;
  }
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

// Requires: `max_lines` is not 0.
std::string WarningLines(std::vector<std::string> warnings, std::size_t max_lines) {
  if (warnings.size() > max_lines) {
    warnings[max_lines - 1] +=
        Cat("; and ", warnings.size() - max_lines, " more, which --verbose lists");
    warnings.resize(max_lines);
  }
  std::string text;
  for (const std::string& warning : warnings) text += WarningLine(warning);
  return text;
}

std::string NotJudgedOverview(const Summary& summary) {
  const std::vector<std::string> lines = summary.NotJudged();
  if (lines.size() <= 1) return lines.empty() ? "" : NotJudgedLine(lines[0]);
  if (summary.files().size() == 1)
    return NotJudgedLine(Cat(lines[0], "; and ", lines.size() - 1, " more, which --verbose lists"));
  return NotJudgedLine(Cat(Grouped(lines.size()), " required marks, bounds or scheduled actions",
                           summary.origin().is_exploration ? "" : " need more seeds",
                           "; --verbose lists them"));
}

// What a pass of users' programs rests on, in three blocks.
std::vector<std::string> ScopeOf(const Summary& summary, std::size_t max_lines) {
  if (!HasPrograms(summary) || summary.failures() > 0 || summary.runs().empty()) return {};
  const InjectedFaults faults = InjectedFaultsOf(summary);
  return {faults.injected.empty() ? Labelled("injected", "no fault")
                                  : WrappedItems("injected", faults.injected, max_lines),
          WrappedItems("not injected", faults.missing, max_lines),
          WrappedItems("not possible", faults.impossible, (max_lines + 1) / 2)};
}

// The most important first.
std::string StatisticsOf(const Summary& summary, std::size_t space) {
  const std::string digest = Labelled("digest", Render(summary.digest()));
  if (HasPrograms(summary)) {
    std::vector<std::string> blocks = {FigureLines(summary.Clients(), 1), digest};
    blocks.append_range(ScopeOf(summary, 2));
    return FitBlocks(blocks, space);
  }
  const std::string faults = FaultLines(summary.injected(), 1);
  const std::size_t namespaces = std::min(space - std::min(space, 2UZ), kMaxListedNamespaces);
  const Counters& aimed = summary.totals().aimed;
  const bool is_aimed = summary.files().size() == 1 && !aimed.empty();
  return FitBlocks({faults, FigureLines(summary.Clients(), namespaces), digest,
                    is_aimed ? Labelled("aimed", SummarizeAimedPairs(aimed)) : ""},
                   space);
}

// The first failure of each kind, then the other failures, then the other findings.
std::vector<const Finding*> ByImportance(const Summary& summary, std::size_t& kinds) {
  std::set<std::string> seen;
  std::vector<std::pair<int, const Finding*>> ranked;
  for (const Finding& finding : summary.findings()) {
    if (finding.severity == Severity::kExcused) continue;  // a warning counts them
    const int rank = !IsFailure(finding.severity)                 ? 2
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
    const std::string verdict =
        Cat(summary.count(Severity::kExcused) == 0 ? "PASS" : "EXCUSED", ": no failure in ", runs);
    const bool warns = !summary.Warnings().empty();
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
  head += IgnoredLine(summary.ignored());
  const std::vector<std::string> gates = summary.MissedGates();
  std::string tail = gates.empty() ? "" : GateLine(gates[0], gates.size() - 1);
  tail += NotJudgedOverview(summary) + RenderEarlyEnd(summary);
  std::size_t kinds = 0;
  const std::vector<const Finding*> findings = ByImportance(summary, kinds);
  // Besides: the speed; with failures, leftovers, the start of shrinking, each kind, and the kinds beyond the limit.
  const std::size_t besides = 1 + (kinds == 0 ? 0 : 3 + std::min(kinds, kMaxShrunkKinds));
  const std::size_t limit =
      summary.exit_code() == ExitCode::kPass ? kPassingSuiteLines : kSuiteLines;
  const auto space_left = [&] {
    return limit - std::min(besides + LinesOf(head) + LinesOf(tail), limit);
  };
  const std::size_t hazards = summary.files().empty() ? 0 : summary.files()[0].hazards.size();
  tail +=
      WarningLines(summary.Warnings(), std::clamp(space_left(), 1UZ, kMaxListedWarnings + hazards));
  const std::size_t listed = std::min(
      {findings.size(), std::max(kinds, kMaxListedFindings), std::max(space_left(), 2UZ) - 1});
  std::string failures;
  for (std::size_t i = 0; i < listed; ++i) failures += FindingLines(summary, *findings[i]);
  if (listed < findings.size())
    failures +=
        Cat("… and ", Grouped(findings.size() - listed), " more; ",
            summary.failures() > 0 ? "--quiet prints every failure\n" : "--json lists all\n");
  tail.insert(0, failures);
  return head + StatisticsOf(summary, space_left()) + tail;
}

}  // namespace

std::string RenderSuite(const Summary& summary, std::uint64_t first_seed, const RunArgs& args) {
  if (args.quiet) return RenderBrief(summary);
  if (args.verbose)
    return RenderTable(summary, first_seed) + RenderResultLine(summary) +
           JoinTexts(ScopeOf(summary, kSuiteLines), "");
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

std::string RenderPass(const RunResult& result, std::size_t max_lines) {
  const std::string head = VerdictLine(result) + IgnoredLine(result.ignored);
  const std::string tail = WarningLines(WarningsOfResult(result), max_lines - LinesOf(head));
  return head +
         FitBlocks({Labelled("digest", Render(result.digest)), FaultLines(result.injected, 1),
                    FigureLines(result.clients, 1)},
                   max_lines - LinesOf(head + tail)) +
         tail;
}

}  // namespace quorate::sim
