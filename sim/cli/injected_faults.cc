#include "sim/cli/injected_faults.h"

#include <algorithm>
#include <array>

#include "sim/cli/report.h"
#include "sim/report/fault_traits.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

struct FaultGroup {
  std::string_view one;
  std::string_view many;
  FaultClass fault_class;
  std::vector<std::string_view> counters = {};  // of faults that are not actions
  std::string_view option = {};
  bool needs_services = false;

  bool Includes(std::string_view counter) const {
    // The disk counts these two itself.
    if (counter == "scheduled.corrupt" || counter == "scheduled.lying_sync") return false;
    return std::ranges::count(counters, counter) > 0 ||
           (fault_class != FaultClass::kNone && fault_class == TraitsOfFault(counter).fault_class);
  }
  std::uint64_t CountOf(const Counters& injected) const {
    std::uint64_t count = 0;
    for (const auto& [name, times] : injected) count += times > 0 && Includes(name) ? times : 0;
    return count;
  }
};

std::vector<FaultGroup> FaultGroups() {
  using enum FaultClass;
  // clang-format off
  return {
      {"lost reply", "lost replies", kNone, {"programs.lost_reply"}},
      {"lost request", "lost requests", kNone, {"programs.lost_request"}},
      {"TCP reset", "TCP resets", kNone, {"programs.reset"}},
      {"lost idle connection", "lost idle connections", kNone, {"programs.idle_close"}},
      {"delayed request", "delayed requests", kNone,
       {"programs.hold", "programs.late_request"}},
      {"client pause", "client pauses", kNone, {"programs.pause"}},
      {"client kill", "client kills", kNone, {"programs.kill"}, "--kill"},
      {"service restart by SIGTERM", "service restarts by SIGTERM", kNone,
       {"programs.sigterm"}, "--restart", true},
      {"service kill between commands", "service kills between commands", kNone,
       {"programs.sigkill"}, "--kill", true},
      {"connection refusal", "connection refusals", kNone, {"programs.refuse"}, "--refuse"},
      {"silent connection", "silent connections", kNone, {"programs.silence"}, "--silence"},
      {"wrong client clock", "wrong client clocks", kNone,
       {"programs.clock_offset", "programs.clock_step"}, "--clock-skew"},
      {"partition", "partitions", kPartition},
      {"node crash", "node crashes", kCrash},
      {"node pause", "node pauses", kPause},
      {"dropped message", "dropped messages", kNone,
       {"network.drop", "network.overflow", "network.corrupt"}},
      {"late or duplicate message", "late or duplicate messages", kNone,
       {"network.delay", "network.reorder", "network.duplicate"}},
      {"lossy link", "lossy links", kLossyLink},
      {"stalled link", "stalled links", kStalledLink},
      {"foreign peer", "foreign peers", kForeignPeer},
      {"clock fault", "clock faults", kClock},
      {"slow or full disk", "slow or full disks", kSlowOrFullDisk},
      {"disk error", "disk errors", kDiskError, {"disk.other_row", "disk.stray_row"}},
      {"lost disk", "lost disks", kNone,
       {"process.wipe", "process.wipe_log", "process.wipe_map", "process.old_image"}},
  };
  // clang-format on
}

std::uint64_t CountIn(const Counters& counters, std::string_view name) {
  const auto found = counters.find(std::string(name));
  return found == counters.end() ? 0 : found->second;
}

}  // namespace

std::vector<std::string> CountFaults(const Counters& injected) {
  std::vector<std::string> counts;
  for (const FaultGroup& kind : FaultGroups()) {
    if (const std::uint64_t count = kind.CountOf(injected); count > 0)
      counts.push_back(Counted(count, kind.one, kind.many));
  }
  return counts;
}

bool IsFaultCounter(std::string_view counter) {
  static constexpr std::string_view kOthers[] = {"disk.self_flush", "members.change",
                                                 "process.image", "process.old_release",
                                                 "process.other_settings"};
  if (counter.starts_with("scheduled."))
    return TraitsOfFault(counter).fault_class != FaultClass::kNone;
  return !counter.starts_with("outside.") && !std::ranges::contains(kOthers, counter);
}

InjectedFaults InjectedFaultsOf(const Summary& summary) {
  const auto has_option = [&](std::string_view option) {
    return std::ranges::count(summary.origin().programs, option) > 0;
  };
  const Counters& operations = summary.operations();
  const bool has_real_date = std::ranges::contains_subrange(
      summary.origin().programs, std::array<std::string_view, 2>{"--date", "now"});
  InjectedFaults faults;
  for (const FaultGroup& kind : FaultGroups()) {
    if (const std::uint64_t count = kind.CountOf(summary.injected()); count > 0) {
      faults.injected.push_back(Counted(count, kind.one, kind.many));
    } else if (kind.option == "--clock-skew" && has_real_date) {
      faults.impossible.emplace_back(
          "a wrong clock on a client, because the run has the real date");
    } else if (!kind.needs_services || has_option("--service")) {
      const bool has_remedy = !kind.option.empty() && !has_option(kind.option);
      faults.missing.push_back(Cat(kind.many, has_remedy ? Cat(" (add ", kind.option, ")") : ""));
    }
  }
  if (const auto changes = summary.marks().find("leader.changed"); changes != summary.marks().end())
    faults.injected.push_back(Counted(changes->second.times, "leader change"));
  if (const std::uint64_t switches = CountIn(operations, "mode_switched"); switches > 0) {
    faults.injected.push_back(Counted(switches, "mode switch", "mode switches"));
  } else {
    faults.missing.emplace_back("mode switches");
  }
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
  if (has_real_clock || CountIn(operations, "programs.paced") > 0)
    faults.impossible.emplace_back("a send that fails right after a reply");
  faults.impossible.insert(
      faults.impossible.end(),
      {"thread switches between commands", "a reply that is cut short", "a connect that times out",
       "SIGTERM to a client", "faults of connections between programs",
       "faults of local files and of other services"});
  return faults;
}

}  // namespace quorate::sim
