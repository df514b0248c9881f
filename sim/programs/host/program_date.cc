#include "sim/programs/host/program_date.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <ctime>

#include "absl/strings/match.h"
#include "sim/programs/scenario/program_config.h"
#include "sim/scenario/units.h"

namespace quorate::sim {
namespace {

constexpr const char* kProgramDateFormat = "%Y-%m-%dT%H:%M:%SZ";

std::int64_t RealDateMs() {
  return std::chrono::system_clock::now().time_since_epoch() / std::chrono::milliseconds(1);
}

bool SetsExpiryDate(const std::string& argument) {
  return std::ranges::any_of(
      std::array{"EXAT", "PXAT", "EXPIREAT", "PEXPIREAT"},
      [&](const char* word) { return absl::EqualsIgnoreCase(argument, word); });
}

}  // namespace

std::optional<std::int64_t> ParseProgramDate(const std::string& text) {
  if (text == "now") return kRealDate;
  const std::string whole = text.ends_with('Z') ? text : text + "T00:00:00Z";
  std::tm parts = {};
  if (!text.starts_with("20") || strptime(whole.c_str(), kProgramDateFormat, &parts) == nullptr ||
      parts.tm_year < 0)
    return std::nullopt;
  const std::int64_t date_ms = timegm(&parts) * 1'000;
  return RenderProgramDate(date_ms) == whole ? std::optional(date_ms) : std::nullopt;
}

std::string RenderProgramDate(std::int64_t date_ms) {
  if (date_ms == kRealDate) return "now";
  const std::time_t seconds = date_ms / 1'000;
  std::tm parts = {};
  std::array<char, 32> text = {};
  std::strftime(text.data(), text.size(), kProgramDateFormat, gmtime_r(&seconds, &parts));
  return text.data();
}

std::optional<std::int64_t> ParseClockSkew(const std::string& text) {
  if (text == "0") return 0;
  const absl::StatusOr<Json> json = ParseJson(QuoteJson(text));
  const std::int64_t skew_ns = json.ok() ? ParseScalar(Unit::kDuration, *json).value_or(-1) : -1;
  return skew_ns >= 0 && skew_ns <= kMaxClockSkewNs ? std::optional(skew_ns) : std::nullopt;
}

std::string RenderClockSkew(std::int64_t skew_ns) {
  std::string text = Render(Unit::kDuration, skew_ns);
  std::erase(text, '"');
  return text;
}

ProgramCommands WithDefaultDate(const std::vector<Scenario>& scenarios) {
  ProgramCommands commands = scenarios.at(0).programs;
  if (commands.date_ms) return commands;
  if (commands.is_paced || commands.has_real_clock) {
    commands.date_ms = kRealDate;
  } else if (std::ranges::any_of(scenarios, [](const Scenario& one) { return !one.script; })) {
    std::int64_t skew_ns = 0;
    for (const Scenario& one : scenarios) skew_ns = std::max(skew_ns, MaxClockSkewOf(one));
    // No file or certificate is newer.
    commands.date_ms = ((RealDateMs() + skew_ns / Milliseconds(1).ns) / 1'000 + 1) * 1'000;
  }
  return commands;
}

ProgramCommands FitToRealClocks(ProgramCommands commands, const std::string& recording) {
  const absl::StatusOr<Scenario> run = ParseScenario(recording, "recording");
  if (!run.ok() || !run->script) return commands;
  for (const ProgramStep& step : run->script->programs.steps) {
    if (step.clock == ProgramClock::kSimulated || step.arguments.empty()) continue;
    commands.date_ms = kRealDate;
    commands.is_paced |= std::ranges::any_of(step.arguments, SetsExpiryDate);
  }
  return commands;
}

RunConfig Dated(RunConfig config, const ProgramCommands& commands) {
  if (!commands.date_ms) return config;
  config.programs.epoch_ms = (*commands.date_ms == kRealDate ? RealDateMs() : *commands.date_ms) -
                             config.time.warm_up_ns / Milliseconds(1).ns;
  return config;
}

}  // namespace quorate::sim
