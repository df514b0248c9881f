#include "sim/cli/client_report.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>

#include "engine/base/wide.h"
#include "sim/cli/report.h"
#include "sim/report/text.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

// "1234" with two decimals is "12.34".
std::string FixedPoint(std::uint64_t value, std::size_t decimals) {
  std::string digits = std::to_string(value);
  if (digits.size() <= decimals) digits.insert(0, decimals + 1 - digits.size(), '0');
  return digits.insert(digits.size() - decimals, ".");
}

// Rounded up, so that a figure above a bound also reads as above it.
std::string LatencyText(std::int64_t signed_ns) {
  const auto ns = static_cast<std::uint64_t>(signed_ns);
  if (ns >= 1'000'000'000) return FixedPoint((ns + 9'999'999) / 10'000'000, 2) + " s";
  if (ns >= 100'000'000) return Cat((ns + 999'999) / 1'000'000, " ms");
  return FixedPoint((ns + 9'999) / 10'000, 2) + " ms";
}

std::string SuccessText(const ClientFigures& figures) {
  return FixedPoint(figures.successes * 10'000 / figures.requests, 2) + " %";
}

std::string ReasonText(std::string reason) {
  if (reason == kUnknownOutcome) return "with an unknown outcome";
  if (reason == "wrong-mode" || reason == "WRONGMODE")
    return "not allowed in its mode, such as conditional writes in an eventual namespace";
  if (reason[0] >= 'A' && reason[0] <= 'Z') return Cat("with the error ", reason);
  std::ranges::replace(reason, '-', ' ');
  return Cat("refused: ", reason);
}

// The most common reasons.
std::string FailuresText(const ClientFigures& figures) {
  constexpr std::size_t kMaxReasons = 2;
  std::vector<std::pair<std::string, std::uint64_t>> reasons(figures.failures.begin(),
                                                             figures.failures.end());
  std::stable_sort(reasons.begin(), reasons.end(),
                   [](const auto& a, const auto& b) { return a.second > b.second; });
  std::string text;
  std::uint64_t others = figures.requests - figures.successes;
  for (std::size_t i = 0; i < std::min(reasons.size(), kMaxReasons); ++i) {
    text += Cat("; ", Grouped(reasons[i].second), " ", ReasonText(reasons[i].first));
    others -= std::min(others, reasons[i].second);
  }
  return text.empty() || others == 0 ? text : Cat(text, "; ", Counted(others, "other failure"));
}

// Empty if the bound is met.
std::string MissOfBound(const ClientFigures& figures, const std::string& key, std::int64_t bound) {
  if (figures.requests == 0) return "there was no request";
  if (key == "success") {
    // The bound was rounded to the nearest part.
    const Uint128 parts = (Uint128{figures.successes} << 32) / figures.requests + 1;
    const auto hundredths = static_cast<std::uint64_t>((bound * 10'000 + kWhole / 2) / kWhole);
    return parts >= static_cast<Uint128>(bound)
               ? ""
               : Cat(SuccessText(figures), " is below ", FixedPoint(hundredths, 2), " %");
  }
  const bool is_gap = key == "write_gap";
  if (is_gap && figures.runs_with_writes == 0) return "there was no write";
  if (!is_gap && figures.successes == 0) return "no request succeeded";
  const std::int64_t ns =
      is_gap ? figures.longest_write_gap_ns : figures.Percentile(key == "p50" ? 50 : 99);
  return ns <= bound ? "" : Cat(LatencyText(ns), " is above ", LatencyText(bound));
}

}  // namespace

std::vector<std::string> ClientLines(const FiguresByNamespace& clients) {
  std::vector<std::pair<std::string, ClientFigures>> sorted(clients.begin(), clients.end());
  std::stable_sort(sorted.begin(), sorted.end(), [](const auto& a, const auto& b) {
    return a.second.requests > b.second.requests;
  });
  std::vector<std::string> lines;
  for (const auto& [name, figures] : sorted) {
    std::string line =
        Cat(name, ": ", SuccessText(figures), " of ", Grouped(figures.requests), " ok");
    if (figures.successes > 0) {
      line += Cat(", p50 ", LatencyText(figures.Percentile(50)), ", p99 ",
                  LatencyText(figures.Percentile(99)));
    }
    if (figures.runs_with_writes > 0)
      line += Cat(", longest write gap ", LatencyText(figures.longest_write_gap_ns));
    if (figures.runs_with_writes > 1)
      line += Cat(" (mean ", LatencyText(figures.MeanWriteGap()), ")");
    lines.push_back(line + Printable(FailuresText(figures)));
  }
  return lines;
}

nlohmann::ordered_json ClientsJson(const FiguresByNamespace& clients) {
  nlohmann::ordered_json json = nlohmann::ordered_json::object();
  for (const auto& [name, figures] : clients) {
    json[name] = {{"requests", figures.requests},
                  {"successes", figures.successes},
                  {"p50_ns", figures.Percentile(50)},
                  {"p99_ns", figures.Percentile(99)},
                  {"longest_write_gap_ns", figures.longest_write_gap_ns},
                  {"mean_write_gap_ns", figures.MeanWriteGap()},
                  {"failures", figures.failures}};
  }
  return json;
}

std::vector<std::string> MissedClientBounds(const FiguresByNamespace& clients,
                                            const ClientBounds& bounds,
                                            const std::map<std::string, std::uint64_t>& gap_seeds) {
  std::vector<std::string> missed;
  const ClientFigures none;
  for (const auto& [name, by_key] : bounds) {
    const auto found = clients.find(name);
    for (const auto& [key, bound] : by_key) {
      const std::string miss =
          MissOfBound(found == clients.end() ? none : found->second, key, bound);
      if (miss.empty()) continue;
      missed.push_back(Cat("checks.clients.", name, ".", key, ": ", miss));
      if (key == "write_gap" && gap_seeds.contains(name))
        missed.back() += Cat(", with seed ", gap_seeds.at(name));
    }
  }
  return missed;
}

ClientBounds ExceededWriteGaps(const FiguresByNamespace& clients, const ClientBounds& bounds) {
  ClientBounds exceeded;
  for (const auto& [name, by_key] : bounds) {
    const auto bound = by_key.find("write_gap");
    if (bound == by_key.end() || !clients.contains(name)) continue;
    if (clients.at(name).longest_write_gap_ns > bound->second) exceeded[name].insert(*bound);
  }
  return exceeded;
}

}  // namespace quorate::sim
