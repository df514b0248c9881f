#include "sim/world/warnings.h"

#include <algorithm>
#include <string_view>

#include "sim/scenario/field_groups.h"
#include "sim/scenario/text.h"
#include "sim/scenario/zones.h"

namespace quorate::sim {
namespace {

const DrawRule& RuleAt(const Scenario& scenario, std::string_view path) {
  const int place = FindField(path);
  REQUIRE(place >= 0);
  return scenario.settings[static_cast<std::size_t>(place)].value.mean;
}

bool MayLoseANode(const Scenario& scenario) {
  const DrawRule& down = RuleAt(scenario, "budget.down");
  const auto allows = [&](std::int64_t value) {
    return value == kMinority ? HighestOf(RuleAt(scenario, "cluster.nodes")) > 2 : value != 0;
  };
  return down.options.empty() ? allows(down.low) || allows(down.high)
                              : std::ranges::any_of(down.options, allows);
}

std::string WhyNoLeader(const RunConfig& config) {
  const std::int64_t timeout_ns = config.cluster.options.election_timeout_max.ns;
  if (config.time.horizon_ns <= timeout_ns)
    return "time.horizon is shorter than cluster.options.election_timeout";
  const std::int64_t one_way_ns = config.network.latency_ns.Highest() + LongestZoneLatency(config);
  if (config.cluster.nodes > 1 && 2 * one_way_ns >= config.cluster.options.election_timeout_min.ns)
    return "a round trip (network.latency) can take longer than cluster.options.election_timeout";
  if (config.disk.sync_ns.Highest() >= config.cluster.options.election_timeout_min.ns)
    return "a sync (disk.sync) can take longer than cluster.options.election_timeout";
  return "the faults leave no majority enough time for an election";
}

}  // namespace

std::vector<std::string> WarningsOfScenario(const Scenario& scenario) {
  std::vector<std::string> warnings;
  if (scenario.settings.empty()) return warnings;  // the run was configured without a file
  const auto add = [&](std::string_view fault, std::string_view gate, std::string_view cause) {
    if (HighestOf(RuleAt(scenario, Cat(fault, gate))) > 0)
      warnings.push_back(Cat(fault, " never happens: ", cause));
  };
  if (!MayLoseANode(scenario)) {
    constexpr std::string_view kCause =
        "budget.down allows no node to be down (by default, only a minority may be); raise it";
    add("process.crash", ".mtbf", kCause);
    add("process.pause", ".mtbf", kCause);
    add("process.aimed_crash", "", kCause);
  }
  if (HighestOf(RuleAt(scenario, "cluster.nodes")) == 1) {
    for (const char* fault : {"partition", "clog", "swizzle", "disconnect"})
      add(Cat("network.", fault), ".mtbf", "it needs two nodes, and cluster.nodes is 1");
  }
  return warnings;
}

std::vector<std::string> WarningsOfRun(const RunConfig& config, const ChaosOutcome& outcome) {
  if (config.script) return {};
  if (!outcome.had_leader)
    return {Cat("no leader was elected in the chaos phase: ", WhyNoLeader(config))};
  if (!outcome.had_namespaces)
    return {"the namespaces were not ready before time.horizon, so no client or fault started"};
  if (outcome.clients.empty() && config.has_programs())
    return {
        "no client read or wrote a key before time.horizon; a program must connect to "
        "QUORATE_URL, and the setup must end earlier"};
  const auto is_too_late = [&](const ScheduleEntry& entry) {
    const AtTime* const at = std::get_if<AtTime>(&entry.when);
    return at != nullptr && at->at_ns > outcome.programs_ended_ns;
  };
  if (std::ranges::any_of(config.schedule, is_too_late))
    return {"the clients ended before the schedule did; let them run longer, as with SIM.SLEEP"};
  if (outcome.clients.empty())
    return {
        "no request ended in the chaos phase; see workload.clients, workload.rate and "
        "workload.timeout"};
  if (std::ranges::any_of(outcome.clients, [](auto& one) { return one.second.successes > 0; }))
    return {};
  const bool is_too_far =
      config.network.client_latency_ns.Highest() >= config.workload.timeout_ns / 2;
  return {
      Cat("no request succeeded in the chaos phase, although there was a leader",
          is_too_far ? ": a round trip (network.client_latency) can exceed workload.timeout" : "")};
}

}  // namespace quorate::sim
