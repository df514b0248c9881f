#include "sim/programs/scenario/program_config.h"

#include <algorithm>
#include <string_view>
#include <utility>
#include <vector>

#include "sim/scenario/ablation.h"
#include "sim/scenario/fields.h"

namespace quorate::sim {
namespace {

std::size_t PlaceOfField(std::string_view path) {
  const int place = FindField(path);
  REQUIRE(place >= 0);
  return static_cast<std::size_t>(place);
}

std::int64_t HighestSetting(const Scenario& scenario, std::string_view path) {
  return HighestOf(scenario.settings[PlaceOfField(path)].value.mean);
}

void KeepOneKindOfFault(const Scenario& scenario, RunConfig& config) {
  struct Kind {
    const char* path;
    std::int64_t& parts;
    bool is_possible = true;
  };
  ProgramsConfig& programs = config.programs;
  std::vector<std::pair<std::int64_t*, std::int64_t>> choices;  // each with its highest rate
  for (const Kind& kind : std::initializer_list<Kind>{
           {"programs.lost_request", programs.lost_request_parts},
           {"programs.lost_reply", programs.lost_reply_parts},
           {"programs.pause", programs.pause_parts},
           {"programs.hold", programs.hold_parts},
           {"programs.late_request", programs.late_request_parts},
           {"programs.kill", programs.kill_parts},
           {"programs.refuse", programs.refuse_parts},
           {"programs.silence", programs.silence_parts},
           {"programs.idle_close", programs.idle_close_parts},
           {"programs.sigterm", programs.sigterm_parts, programs.services > 0},
           {"programs.sigkill", programs.sigkill_parts, programs.services > 0},
           {"programs.clock_offset", programs.clock_offset_parts, programs.clock_skew_ns > 0},
           {"programs.clock_step", programs.clock_step_parts, programs.clock_skew_ns > 0}}) {
    // An option such as --kill may have set it.
    const std::int64_t highest = std::max(kind.parts, HighestSetting(scenario, kind.path));
    if (kind.is_possible && highest > 0) choices.emplace_back(&kind.parts, highest);
    kind.parts = 0;
  }
  if (choices.empty()) return;
  const std::uint64_t bits = Prf(config.seed, NameKey("programs.calm.kind"), kWholeRun, 0);
  const auto& [parts, highest] = choices[Below(bits, choices.size())];
  *parts = highest;
}

}  // namespace

void AddPrograms(const Scenario& scenario, RunConfig& config) {
  constexpr std::uint32_t kDefaultClients = 3;
  constexpr std::uint32_t kDefaultServices = 2;
  ProgramsConfig& programs = config.programs;
  if (scenario.script) {
    programs.services = scenario.script->programs.services;
    programs.clients = scenario.script->programs.clients;
    programs.seed = scenario.script->programs.seed;
    programs.epoch_ms = scenario.script->programs.epoch_ms;
  } else if (scenario.programs.has_programs()) {
    programs.clients = scenario.programs.clients == 0 ? kDefaultClients : scenario.programs.clients;
    programs.seed = config.seed;
    if (scenario.programs.kills && programs.kill_parts == 0) programs.kill_parts = kWhole / 20;
    if (scenario.programs.kills && programs.sigkill_parts == 0) programs.sigkill_parts = kWhole / 4;
    if (scenario.programs.restarts && programs.sigterm_parts == 0)
      programs.sigterm_parts = kWhole / 2;
    if (scenario.programs.refuses && programs.refuse_parts == 0)
      programs.refuse_parts = kWhole * 3 / 100;
    if (scenario.programs.silences && programs.silence_parts == 0)
      programs.silence_parts = kWhole / 50;
    programs.clock_skew_ns = scenario.programs.clock_skew_ns.value_or(programs.clock_skew_ns);
    // Some program may read the real clock, which cannot be set.
    if (scenario.programs.date_ms == kRealDate) programs.clock_skew_ns = 0;
    if (scenario.programs.client.empty()) programs.clients = 1;
    if (!scenario.programs.service.empty())
      programs.services =
          scenario.programs.services == 0 ? kDefaultServices : scenario.programs.services;
  }
  WorkloadConfig& work = config.workload;
  if (config.has_unrecorded_writes()) work.connections.clients = 0;
  if (!config.has_programs()) return;
  work.clients =
      std::max<std::int64_t>(work.clients, CountPrograms(programs.clients, programs.services));
  work.lock_clients = 0;
  work.burst.on_parts = {};
  work.change_members_rate = 0;
}

bool IsCalmRun(const Scenario& scenario, const RunConfig& config) {
  return config.has_programs() && !scenario.script &&
         Happens(config.programs.calm_parts,
                 Prf(config.seed, NameKey("programs.calm.run"), kWholeRun, 0));
}

RunConfig DrawCalmRun(Scenario scenario, std::uint64_t seed) {
  // Its error would be about the weights of the workload, which the programs replace.
  Ablate({scenario.ignored, {"clocks", "network", "disk", "process"}, scenario.variation}, scenario)
      .IgnoreError();
  scenario.settings[PlaceOfField("programs.calm")] = {};
  RunConfig config = Draw(scenario, seed);
  KeepOneKindOfFault(scenario, config);
  return config;
}

std::int64_t MaxClockSkewOf(const Scenario& scenario) {
  return scenario.programs.clock_skew_ns.value_or(HighestSetting(scenario, "programs.clock_skew"));
}

}  // namespace quorate::sim
