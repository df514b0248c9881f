#include "sim/cli/injected_faults.h"

#include <algorithm>

#include "sim/cli/report.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

struct FaultGroup {
  std::string_view one;
  std::string_view many;
  std::vector<std::string_view> counters;
  bool is_expected = false;  // applications meet it, so a suite says if it lacks it
  std::string_view option = {};
};

// The counters of a fault's variants and consequences are left out, so that each fault counts once.
const std::vector<FaultGroup>& FaultClasses() {
  static const std::vector<FaultGroup> kClasses = {
      {"lost reply", "lost replies", {"programs.lost_reply"}, true},
      {"lost request", "lost requests", {"programs.lost_request"}, true},
      {"delayed request", "delayed requests", {"programs.hold", "programs.late_request"}, true},
      {"client pause", "client pauses", {"programs.pause"}, true},
      {"client kill", "client kills", {"programs.kill"}, true, "--kill"},
      {"partition",
       "partitions",
       {"network.partition", "scheduled.partition", "scheduled.isolate", "scheduled.cut"},
       true},
      {"node crash",
       "node crashes",
       {"process.crash", "process.aimed_crash", "scheduled.crash"},
       true},
      {"node pause", "node pauses", {"process.pause", "scheduled.pause"}},
      {"dropped message", "dropped messages", {"network.drop"}},
      {"stalled link",
       "stalled links",
       {"network.clog", "network.swizzle", "network.disconnect", "scheduled.clog",
        "scheduled.swizzle", "scheduled.disconnect"}},
      {"clock fault",
       "clock faults",
       {"clock.step", "clock.freeze", "scheduled.clock_step", "scheduled.clock_freeze"}},
      {"slow or full disk",
       "slow or full disks",
       {"disk.slow", "disk.stall", "disk.full", "scheduled.disk_slow", "scheduled.disk_stall",
        "scheduled.disk_full"}},
      {"disk error",
       "disk errors",
       {"disk.damage", "disk.corrupt_row", "disk.read_errors", "disk.write_errors",
        "disk.write_error", "disk.sync_error", "disk.map_error", "scheduled.damage",
        "scheduled.read_errors", "scheduled.write_errors"}},
      {"lost disk",
       "lost disks",
       {"process.wipe", "process.wipe_log", "process.wipe_map", "scheduled.wipe"}},
  };
  return kClasses;
}

std::uint64_t CountIn(const Counters& counters, std::string_view name) {
  const auto found = counters.find(std::string(name));
  return found == counters.end() ? 0 : found->second;
}

}  // namespace

InjectedFaults InjectedFaultsOf(const Summary& summary) {
  const auto has_option = [&](std::string_view option) {
    return std::ranges::count(summary.origin().programs, option) > 0;
  };
  const Counters& operations = summary.operations();
  InjectedFaults faults;
  for (const FaultGroup& kind : FaultClasses()) {
    std::uint64_t count = 0;
    for (const std::string_view counter : kind.counters)
      count += CountIn(summary.injected(), counter);
    if (count > 0) {
      faults.injected.push_back(Counted(count, kind.one, kind.many));
    } else if (kind.is_expected) {
      const bool has_remedy = !kind.option.empty() && !has_option(kind.option);
      faults.missing.push_back(Cat(kind.many, has_remedy ? Cat(" (add ", kind.option, ")") : ""));
    }
  }
  if (const auto changes = summary.marks().find("leader.changed"); changes != summary.marks().end())
    faults.injected.push_back(Counted(changes->second.times, "leader change"));
  if (const std::uint64_t switches = CountIn(operations, "mode_switched"); switches > 0)
    faults.injected.push_back(Counted(switches, "mode switch", "mode switches"));
  const bool has_real_clock = CountIn(operations, "programs.on_real_clock") > 0;
  if (const std::uint64_t timeouts = CountIn(operations, "programs.gave_up"); timeouts > 0) {
    faults.injected.push_back(Counted(timeouts, "client timeout"));
  } else if (!has_real_clock) {
    faults.missing.emplace_back("client timeouts (no client gave up on a command)");
  }
  if (has_real_clock)
    faults.impossible.emplace_back(
        "client timeouts and sleeps that outlast a TTL, because a client ran on the real clock");
  if (CountIn(operations, "programs.paced") > 0)
    faults.impossible.emplace_back(
        "the same run from the same seed, because it is paced by real time");
  faults.impossible.insert(faults.impossible.end(),
                           {"thread switches between commands", "a wrong clock on a client",
                            "faults of local files and of other services"});
  return faults;
}

}  // namespace quorate::sim
