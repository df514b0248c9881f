// The swarm scenario draws from the whole schema. A new field or action must be added to it.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <nlohmann/json.hpp>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "sim/scenario/fields.h"
#include "sim/scenario/scenario.h"
#include "sim/scenario/schedule_table.h"
#include "sim/scenario/value.h"

namespace quorate::sim::scenario_swarm_test {
namespace {

constexpr std::uint64_t kSeeds = 3'000;

struct Exemption {
  std::string_view path;  // a field or a group
  std::string_view reason;
};
// A fault is exempt only if the product is known to fail under it.
constexpr auto kExemptions = std::to_array<Exemption>({
    {"format", "describes the file"},
    {"name", "describes the file"},
    {"about", "describes the file"},
    {"weight", "describes the file"},
    {"aim", "aimed.json draws from all of it"},
    {"cluster.old_version", "only one older version can be linked"},
    {"cluster.options.max_rebuild_gaps", "a small value can make a repair impossible"},
    {"cluster.options.max_recovery_row_bytes", "a small value can make a repair impossible"},
    {"cluster.options.max_recovery_search_bytes", "a small value can make a repair impossible"},
    {"cluster.options.max_marker_bytes", "the checks count markers, and max_markers is drawn"},
    {"budget.over_budget", "beyond the fault model; scenarios/beyond has it"},
    {"disk.lying_sync", "beyond the fault model; scenarios/beyond has it"},
    {"resolved", "a resolved scenario draws nothing"},
    {"script", "a resolved scenario draws nothing"},
    {"expect", "says how a run is judged, not what happens in it"},
    {"checks", "says how a run is judged, not what happens in it"},
    {"marks", "says how a run is judged, not what happens in it"},
});

bool IsExempt(const Field& field) {
  if (!field.unsupported.empty()) return true;  // the reader accepts only the default
  return std::ranges::any_of(kExemptions, [&](const Exemption& exemption) {
    return field.path == exemption.path ||
           field.path.starts_with(std::string(exemption.path) + ".");
  });
}

Scenario Swarm() {
  const char* const root = std::getenv("QUORATE_ROOT");
  return LoadScenario(std::string(root == nullptr ? "." : root) + "/scenarios/smoke/swarm.json")
      .value();
}

// A number or a distribution, as it is drawn for the first node.
std::array<std::int64_t, 4> Drawn(const Field& field, const Setting& setting, std::uint64_t seed) {
  const std::uint64_t site = NameKey(field.path);
  if (std::holds_alternative<PerEvent>(field.target) ||
      std::holds_alternative<PerEventOfEntity>(field.target)) {
    const Dist dist = DistPerEntity(setting.value, seed, site).At(NodeKey(NodeId(1)));
    return {dist.min, dist.mean, dist.max, static_cast<std::int64_t>(dist.kind)};
  }
  return {PerEntity(setting.value.mean, seed, site).At(NodeKey(NodeId(1))), setting.flag ? 1 : 0};
}

bool IsUsed(const Scenario& scenario, std::size_t place) {
  const Field& field = Fields()[place];
  if (field.path == "schedule") return !scenario.schedule.empty();
  if (field.path == "zones") return !scenario.zones.empty();
  if (field.path == "cluster.namespaces") {
    return std::ranges::find(scenario.namespaces, Mode::kEventual, &NamespaceConfig::mode) !=
           scenario.namespaces.end();
  }
  if (field.small != 0)
    return IsUsed(scenario, static_cast<std::size_t>(FindField("cluster.options.small_limits")));
  if (std::holds_alternative<Special>(field.target)) return false;  // needs a rule above
  for (std::uint64_t seed = 0; seed < kSeeds; ++seed) {
    const auto drawn = Drawn(field, scenario.settings[place], seed);
    // A share that the file leaves out is 0, whatever its default.
    if (field.share && drawn[0] == 0) continue;
    if (drawn != Drawn(field, DefaultOf(field), seed)) return true;
  }
  return false;
}

std::vector<std::string> UnusedFields(const Scenario& scenario) {
  std::vector<std::string> unused;
  for (std::size_t place = 0; place < Fields().size(); ++place) {
    if (!IsExempt(Fields()[place]) && !IsUsed(scenario, place))
      unused.push_back(Fields()[place].path);
  }
  return unused;
}

TEST(SwarmScenario, DrawsEveryFieldWithAValueOtherThanItsDefault) {
  EXPECT_EQ(UnusedFields(Swarm()), std::vector<std::string>())
      << "add these fields to scenarios/smoke/swarm.json";
}

TEST(SwarmScenario, AFieldThatIsLeftOutOrAlwaysOffIsNoticed) {
  Scenario scenario = Swarm();
  const auto setting = [&](std::string_view path) -> Setting& {
    return scenario.settings[static_cast<std::size_t>(FindField(path))];
  };
  setting("disk.read") = DefaultOf(Fields()[static_cast<std::size_t>(FindField("disk.read"))]);
  setting("process.wipe").value.mean.off = kWhole;
  setting("workload.ops.cas") = Setting{};
  EXPECT_EQ(UnusedFields(scenario),
            (std::vector<std::string>{"disk.read", "process.wipe", "workload.ops.cas"}));
}

TEST(SwarmScenario, EveryExemptionNamesAFieldAndAReason) {
  for (const Exemption& exemption : kExemptions) {
    EXPECT_TRUE(FindField(exemption.path) >= 0 || IsGroup(exemption.path)) << exemption.path;
    EXPECT_FALSE(exemption.reason.empty()) << exemption.path;
  }
}

TEST(SwarmScenario, EveryFaultIsOffInSomeRuns) {
  const Scenario scenario = Swarm();
  for (std::size_t place = 0; place < Fields().size(); ++place) {
    const Field& field = Fields()[place];
    const bool is_chance = field.unit == Unit::kProbability && field.fallback == "0" &&
                           !std::holds_alternative<OffShare>(field.target);
    if (IsExempt(field) || !(field.gate || is_chance)) continue;
    const DrawRule& rule = scenario.settings[place].value.mean;
    EXPECT_TRUE(rule.off > 0 || std::ranges::count(rule.options, 0) > 0) << field.path;
  }
}

TEST(SwarmScenario, DrawsEveryActionOfASchedule) {
  const Scenario scenario = Swarm();
  std::set<std::string_view> drawn;
  for (std::uint64_t seed = 0; seed < kSeeds; ++seed) {
    for (const ScheduleEntry& entry : Draw(scenario, seed).schedule)
      drawn.insert(NameOf(entry.action));
  }
  for (const ActionSpec& action : ScheduleActions())
    EXPECT_NE(drawn.contains(action.name), IsOverBudget(action.prototype))
        << action.name << " is missing from swarm.json";
}

TEST(SwarmScenario, DrawsTheLimitsOfLogsAndMarkersSmallWhereTheyCanWork) {
  const Scenario scenario = Swarm();
  std::set<std::size_t> markers;
  std::set<std::size_t> own_logs;
  for (std::uint64_t seed = 0; seed < kSeeds; ++seed) {
    const RunConfig config = Draw(scenario, seed);
    const Options& options = config.cluster.options;
    markers.insert(options.kv.max_markers);
    own_logs.insert(options.era.max_own_logs);
    EXPECT_GT(options.era.max_own_logs, options.era.max_closed_logs + 1);
    if (config.workload.switch_mode > 0 && config.workload.switch_without_parts > 0) {
      EXPECT_EQ(options.kv.max_markers, KvLimits().max_markers);
    }
  }
  EXPECT_GT(markers.size(), 3u);
  EXPECT_GT(own_logs.size(), 2u);
}

TEST(SwarmScenario, HasACrashWithEveryKindOfLoss) {
  const Scenario scenario = Swarm();
  std::set<Loss> losses;
  for (const ScheduleEntry& entry : scenario.schedule) {
    if (const auto* crash = std::get_if<CrashAction>(&entry.action)) losses.insert(crash->lose);
  }
  losses.erase(Loss::kNothing);
  const nlohmann::json schema = nlohmann::json::parse(ScheduleSchema());
  std::size_t kinds = 0;
  for (const nlohmann::json& action : schema["items"]["oneOf"]) {
    const nlohmann::json& keys = action["properties"];
    if (keys["do"]["const"] == "crash") kinds = keys["lose"]["enum"].size();
  }
  EXPECT_EQ(losses.size(), kinds);
}

}  // namespace
}  // namespace quorate::sim::scenario_swarm_test
