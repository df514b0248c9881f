// Goes through the declarations of all actions and random faults: each runs, survives a resolved scenario, and appears in
// the reports as it happened.
#include <gtest/gtest.h>

#include <map>
#include <set>
#include <string>
#include <vector>

#include "sim/cli/injected_faults.h"
#include "sim/faults/random.h"
#include "sim/report/fault_traits.h"
#include "sim/report/timeline.h"
#include "sim/scenario/script_text.h"
#include "sim/scenario/text.h"
#include "sim/world/run.h"

namespace quorate::sim::every_fault_test {
namespace {

constexpr std::int64_t kMs = 1'000'000;
using Times = std::multiset<std::int64_t>;

struct Observed {
  RunResult result;
  std::map<std::string, Times> bar_ends;  // on the page, by fault
  std::map<std::string, Times> ends;      // when the injector has ended each
  std::int64_t healed_ns = 0;
};

RunConfig Parse(const std::string& text, Scenario& scenario) {
  const absl::StatusOr<Scenario> parsed = ParseScenario(text, "test.json");
  EXPECT_TRUE(parsed.ok()) << parsed.status();
  scenario = parsed.value();
  return Draw(scenario, 1);
}

std::string EntriesOf(const RunConfig& config) {
  std::string text;
  for (const ScheduleEntry& entry : config.schedule) text += WriteEntry(entry) + "\n";
  return text;
}

Observed Observe(const std::string& schedule, const std::string& keys = "") {
  Scenario scenario;
  const RunConfig config = Parse(Cat(R"({"format":1,"about":"One fault.","time":{"horizon":"4s"},
      "cluster":{"nodes":4,"spares":1,"namespaces":[{"name":"other"}]},"budget":{"over_budget":true},
      "checks":{"after_data_loss":"all"},"workload":{"clients":1,"rate":"20/s","timeout":"1s"},)",
                                     keys, R"("schedule":[)", schedule, "]}"),
                                 scenario);
  Observed seen;
  TimelineReader reader;
  LineStream trace([&](std::string_view line) {
    reader.AddLine(line);
    TakeWord(line);
    const std::int64_t ns = ParseSeconds(TakeWord(line));
    if (seen.healed_ns == 0 && line.starts_with("the core is healed")) seen.healed_ns = ns;
    if (!TakePrefix(line, "over ")) return;
    const char* const origin = TakePrefix(line, "scheduled ") ? "scheduled " : "";
    seen.ends[Cat(origin, TakeWord(line))].insert(ns);
  });
  RunSettings settings;
  settings.trace = settings.resolve = true;
  settings.trace_to = &trace;
  seen.result = RunOnce(scenario, config, 1, settings);
  trace.flush();
  EXPECT_FALSE(seen.result.violation) << seen.result.violation->what;
  for (const FaultSpan& bar : reader.timeline().faults) seen.bar_ends[bar.name].insert(bar.end_ns);

  const RunConfig& written = seen.result.resolved.value();
  const RunConfig read = Parse(WriteResolved("test", "One fault.", written), scenario);
  EXPECT_EQ(EntriesOf(read), EntriesOf(written));
  EXPECT_EQ(RunOnce(scenario, read, 1, {}).digest, seen.result.digest);
  return seen;
}

std::string InjectedLine(const Counters& injected) {
  SuiteTotals totals;
  totals.injected = injected;
  return JoinTexts(InjectedFaultsOf(Summary(totals)).injected, "; ");
}

// At 2 s, for 600 ms, with its required keys.
std::string ExampleOf(const ActionSpec& spec) {
  const std::map<std::string_view, std::string> examples = {
      {"groups", "[[1]]"},
      {"links", R"(["n1>n2"])"},
      {"steps", R"([{"node":1,"until":"600ms"}])"},
      {"peer", "2"},
      {"add", "4"},
      {"type", R"("heartbeat")"},
      {"store", R"("map")"},
      {"namespace", R"("other")"}};
  std::string entry = Cat(R"({"at":"2s","do":")", spec.name, "\"");
  for (const ActionKey& key : spec.keys) {
    if (key.presence.if_missing == nullptr) continue;
    const char* const plain = key.schema.find("integer") == std::string::npos ? R"("10ms")" : "1";
    entry +=
        Cat(",\"", key.name, "\":", examples.contains(key.name) ? examples.at(key.name) : plain);
  }
  return entry + (spec.takes_for() ? R"(,"for":"600ms"})" : "}");
}

constexpr const char* kHeal = R"({"at":"2300ms","do":"heal"})";

TEST(EveryFault, ScheduledIsReportedWithItsTrueEnd) {
  const std::set<std::string_view> no_faults = {"heal", "restart", "image", "transfer",
                                                "change_members"};
  for (const ActionSpec& spec : ScheduleActions()) {
    SCOPED_TRACE(spec.name);
    const ActionTraits& traits = TraitsOf(spec.prototype);
    Observed seen = Observe(Cat(ExampleOf(spec), ",", kHeal));
    const std::string name = Cat("scheduled ", spec.name);
    const std::string line = InjectedLine(seen.result.injected);
    // cli_outcomes_test.py says when a command takes effect.
    const bool has_effect = seen.result.outcomes.at(0) == kTookEffect;
    EXPECT_EQ(seen.result.injected[Cat("scheduled.", spec.name)], has_effect ? 1u : 0u);
    EXPECT_FALSE(has_effect && (spec.name == "heal" || spec.name == "restart"));
    if (no_faults.contains(spec.name) || std::holds_alternative<OperationAction>(spec.prototype)) {
      EXPECT_EQ(line, "");
      EXPECT_EQ(seen.bar_ends[name], Times());
      continue;
    }
    EXPECT_TRUE(has_effect) << seen.result.outcomes.at(0);
    // Each sync that lies counts.
    EXPECT_TRUE(spec.name == "lying_sync" ? !line.empty() : line.starts_with("1 ")) << line;
    if (traits.ends == Ends::kAtRestart) {
      EXPECT_TRUE(seen.bar_ends["down"].contains(spec.name == "wipe" ? kStillOpen : 2'600 * kMs));
      continue;
    }
    const bool heals = traits.ends == Ends::kAtDeadlineOrHeal;
    const Times end = {(heals ? 2'300 : spec.takes_for() ? 2'600 : 2'000) * kMs};
    EXPECT_EQ(seen.bar_ends[name], end);
    // The trace has no line for the end of a lie.
    EXPECT_EQ(seen.ends[name], traits.lasts() && spec.name != "lying_sync" ? end : Times());
  }
}

std::string KeysThatEnable(const std::string& fault) {
  if (fault == "process.aimed_crash")
    return R"("process":{"aimed_crash":1,"crash":{"mtbf":"300ms"},"restart":{"after":"50ms"}},)";
  if (fault == "process.image" || fault == "process.fork")
    return R"("process":{"fork":{"mtbf":"500ms"},"image_every":"100ms"},)";
  if (fault == "clock.step") return R"("clocks":{"step":{"rate":"2/s"}},)";
  const std::string group = fault.substr(0, fault.find('.'));
  return Cat("\"", group == "clock" ? "clocks" : group, "\":{\"", fault.substr(group.size() + 1),
             R"(":{"mtbf":"500ms"}},)");
}

TEST(EveryFault, RandomIsReportedWithItsTrueEnd) {
  const RunConfig any;
  std::set<int> numbers;
  for (const RandomFault& fault : RandomFaultsOf(any)) {
    SCOPED_TRACE(fault.key);
    EXPECT_TRUE(numbers.insert(fault.number).second);
    Observed seen = Observe(kHeal, KeysThatEnable(fault.key));
    const std::uint64_t count = seen.result.injected[fault.key];
    EXPECT_GT(count, 0u);
    if (fault.key == "process.image") continue;  // it only prepares a fault
    EXPECT_TRUE(InjectedLine({{fault.key, count}}).starts_with(Cat(count, " ")));
    const Ends ends = TraitsOfFault(fault.key).ends;
    if (ends == Ends::kAtRestart) {
      EXPECT_FALSE(seen.bar_ends["down"].empty());
      continue;
    }
    Times bars = seen.bar_ends[fault.key];
    EXPECT_EQ(bars.size(), count);
    bars.erase(seen.healed_ns);
    EXPECT_EQ(seen.ends[fault.key], ends == Ends::kAtOnce ? Times() : bars);
  }
}

TEST(EveryFault, ACrashEndsAPauseButNotStarvationAndAnEntryWithoutEffectHasNoBar) {
  Observed seen = Observe(R"({"at":"2s","do":"pause","node":1,"for":"900ms"},
      {"at":"2s","do":"pause","node":1,"runs_every":"50ms","for":"1s"},
      {"at":"2100ms","do":"crash","node":1,"for":"200ms"},
      {"at":"2200ms","do":"pause","node":1,"for":"1s"})");
  EXPECT_EQ(seen.bar_ends["scheduled pause"], (Times{2'100 * kMs, 3'000 * kMs}));
}

TEST(EveryFault, ASwizzleWithoutForEndsWithItsLastStep) {
  Observed seen = Observe(R"({"at":"2s","do":"swizzle","steps":[
      {"node":1,"until":"300ms"},{"node":2,"after":"200ms","until":"400ms"}]})");
  EXPECT_EQ(seen.bar_ends["scheduled swizzle"], Times{2'400 * kMs});
}

}  // namespace
}  // namespace quorate::sim::every_fault_test
