// Runs beyond the fault model, and faults of disks that a schedule orders.
#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <string>

#include "sim/scenario/scenario.h"
#include "sim/scenario/schedule.h"
#include "sim/scenario/script_text.h"
#include "sim/world/run.h"
#include "sim/world/world.h"

namespace quorate::sim::world_beyond_model_test {
namespace {

Scenario ScenarioOf(const std::string& text) {
  const absl::StatusOr<Scenario> scenario = ParseScenario(text, "test.json");
  EXPECT_TRUE(scenario.ok()) << scenario.status();
  return *scenario;
}

std::string Text(const std::string& more) {
  return R"({"format":1,"about":"Test.","time":{"horizon":"5s"},
    "cluster":{"nodes":3,"options":{"heartbeat":"50ms","election_timeout":["150ms","300ms"]}},
    "workload":{"clients":3,"rate":"60/s","keys":5},)" +
         more + "}";
}
RunResult RunOf(const std::string& more, std::uint64_t seed = 1) {
  const Scenario scenario = ScenarioOf(Text(more));
  return RunOnce(scenario, Draw(scenario, seed), seed, {});
}
std::uint64_t CountOf(const Counters& counters, const char* name) {
  const auto at = counters.find(name);
  return at == counters.end() ? 0 : at->second;
}
std::string FoundBy(const RunResult& result) {
  return result.violation ? result.violation->id + ": " + result.violation->what : "nothing";
}

// ---- which checks ----------------------------------------------------------------------------------------

constexpr const char* kBeyond = R"("budget":{"over_budget":true},)";
constexpr const char* kAllChecks = R"("checks":{"after_data_loss":"all"},)";
constexpr const char* kWipeTwo = R"("schedule":[{"at":"2s","do":"wipe","node":1,"for":"100ms"},
    {"at":"2s","do":"wipe","node":2,"for":"100ms"}])";

TEST(BeyondModel, OnlyTheWeakerPromiseAppliesFromTheStart) {
  const RunConfig config = Draw(ScenarioOf(Text(kBeyond + std::string(R"("network":{})"))), 1);
  for (std::size_t i = 0; i < kChecks; ++i) {
    const auto check = static_cast<Check>(i);
    Shared shared(config, 1, RunSettings{});
    shared.verdicts.Expect(check, false, [] { return "planted"; });
    EXPECT_EQ(shared.verdicts.found(), ChecksBeyondModel().test(i)) << IdOf(check);
    EXPECT_EQ(shared.verdicts.counts().of(check), shared.verdicts.found() ? 1U : 0U);
    EXPECT_EQ(shared.verdicts.passed_over().of(check), 0U);
  }
}

TEST(BeyondModel, NothingIsWithheldAndNoProgressIsDue) {
  const RunResult result = RunOf(kBeyond + std::string(kWipeTwo));
  EXPECT_EQ(result.verdict, Verdict::kPass) << FoundBy(result);
  EXPECT_EQ(result.beyond_model, kByWeakerPromise);
  EXPECT_EQ(CountOf(result.injected, "process.wipe"), 2U);
  for (const char* id : {"KEEP-1", "KEEP-3", "SCAN-1"}) EXPECT_GT(CountOf(result.checked, id), 0U);
  for (const char* id : {"I-1", "LIN-4", "LIVE-1"}) EXPECT_EQ(CountOf(result.checked, id), 0U);
}

TEST(BeyondModel, WithAllChecksALostQuorumFails) {
  const RunResult result = RunOf(kBeyond + std::string(kAllChecks) + kWipeTwo);
  EXPECT_EQ(result.violation.value_or(Violation()).id, "LIVE-1");
  EXPECT_EQ(result.beyond_model, kByAllChecks);
}

// Nodes 1 and 2 forget two seconds of writes, and elect a leader before they meet node 3.
constexpr const char* kRollBackTwo = R"("schedule":[
    {"at":"1s","do":"image","node":1},{"at":"1s","do":"image","node":2},
    {"at":"2s","do":"isolate","node":3,"for":"2500ms"},
    {"at":"2s","do":"old_image","node":1,"for":"10ms"},
    {"at":"2s","do":"old_image","node":2,"for":"10ms"}])";

TEST(BeyondModel, TheLastHolderOfLostWritesKeepsThem) {
  const RunResult result = RunOf(kBeyond + std::string(kRollBackTwo));
  EXPECT_EQ(FoundBy(result), "nothing");
  EXPECT_GT(CountOf(result.marks, "old_disk.contradicted"), 0U);
  EXPECT_GT(CountOf(result.checked, "KEEP-4"), 0U);
}

TEST(BeyondModel, TheSameContradictionWouldFailARunInsideTheModel) {
  const RunConfig config = Draw(ScenarioOf(Text(kBeyond + std::string(kRollBackTwo))), 1);
  World world(config, 1, RunSettings{});
  world.shared().verdicts.RestrictTo(
      CheckSet().set(static_cast<std::size_t>(Check::kNoContradiction)));
  world.Run();
  EXPECT_EQ(world.shared().verdicts.first().value_or(Violation()).id, "OLD-8");
}

TEST(BeyondModel, ARecordRunsAsWrittenUnlessItSaysThatItIsInsideTheModel) {
  const Scenario scenario = ScenarioOf(Text(kWipeTwo));
  RunSettings settings;
  settings.resolve = true;
  const RunResult first = RunOnce(scenario, Draw(scenario, 1), 1, settings);
  std::string text = WriteResolved("written", "A run, resolved.", first.resolved.value());
  const auto wipes = [&text] {
    const Scenario read = ScenarioOf(text);
    const RunConfig config = Draw(read, 1);
    EXPECT_FALSE(config.has_weaker_promise());
    return CountOf(RunOnce(read, config, 1, {}).injected, "process.wipe");
  };
  EXPECT_EQ(wipes(), 1U);
  const std::string_view key = R"("over_budget": false)";
  text.erase(text.find(key), key.size());
  EXPECT_EQ(wipes(), 2U);
}

TEST(BeyondModel, EachRunTakesTheSameWayWithoutASeed) {
  const char* const root = std::getenv("QUORATE_ROOT");
  const absl::StatusOr<Scenario> scenario = LoadScenario(
      (std::filesystem::path(root == nullptr ? "." : root) / "scenarios/beyond/over_budget.json")
          .string());
  ASSERT_TRUE(scenario.ok()) << scenario.status();
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    RunSettings settings;
    settings.resolve = true;
    const RunResult first = RunOnce(*scenario, Draw(*scenario, seed), seed, settings);
    const Scenario read = ScenarioOf(WriteResolved("written", "A run.", first.resolved.value()));
    const RunResult second = RunOnce(read, Draw(read, 4711), 4711, {});
    EXPECT_EQ(first.digest.value, second.digest.value) << "seed " << seed;
    EXPECT_EQ(FoundBy(first), FoundBy(second)) << "seed " << seed;
    EXPECT_EQ(second.beyond_model, kByWeakerPromise);
  }
}

// ---- ordered by a schedule -------------------------------------------------------------------------------

// How often node 1 was started.
std::uint64_t BootsOf(const std::string& schedule) {
  const Scenario scenario = ScenarioOf(Text("\"schedule\":[" + schedule + "]"));
  const RunConfig config = Draw(scenario, 1);
  World world(config, 1, RunSettings{});
  world.Run();
  EXPECT_FALSE(world.shared().verdicts.found()) << world.shared().verdicts.first()->what;
  return world.machines()[0]->boots();
}

TEST(Scheduled, AFailingWriteOfTheLogOrTheMapStopsTheNodeOnce) {
  EXPECT_EQ(BootsOf(R"({"at":"2s","do":"image","node":1})"), 1u);
  EXPECT_EQ(BootsOf(R"({"at":"2s","do":"write_error","node":1})"), 2u);
  EXPECT_EQ(BootsOf(R"({"at":"2s","do":"map_error","node":1})"), 2u);
}

TEST(Scheduled, ACorruptRowIsRepairedAndNeverServed) {
  // The first row is one that no client overwrites, which would mend it.
  for (const auto& [place, repair] :
       {std::pair(R"("store":"log","nth":3)", "repair.entry_fetched"),
        std::pair(R"("store":"map","nth":0)", "repair.state_discarded")}) {
    const RunResult result =
        RunOf(std::string(R"("schedule":[{"at":"1s","do":"put","node":1,"key":"a","value":"v"},)") +
              R"({"at":"2s","do":"corrupt","node":1,)" + place +
              R"(},{"at":"2100ms","do":"get","node":1,"key":"a"},)" +
              R"({"at":"2500ms","do":"crash","node":1,"for":"100ms"}])");
    EXPECT_EQ(FoundBy(result), "nothing") << place;
    EXPECT_GT(CountOf(result.marks, repair), 0u) << place;
  }
}

TEST(Scheduled, EveryFaultOfDisksIsReadAsItWasWritten) {
  const char* const lines[] = {
      R"({"at":"1s","do":"write_error","node":1})",
      R"({"at":"1s","do":"map_error","node":"$leader"})",
      R"({"at":"1s","do":"corrupt","node":2,"store":"log"})",
      R"({"at":"1s","do":"corrupt","node":2,"store":"map","nth":7})",
      R"({"at":"1s","do":"image","node":3})",
      R"({"at":"1s","do":"old_image","node":3,"for":"2s"})",
      R"({"at":"1s","do":"crash","node":3,"lose":"to_image","for":"2s"})",
      R"({"on":{"mark":"leader.changed","nth":1},"do":"lying_sync","node":3,"for":"2s"})"};
  const auto read = [](const std::string& line) {
    return ScenarioOf(Text(R"("budget":{"over_budget":true},"schedule":[)" + line + "]")).schedule;
  };
  for (const char* line : lines) {
    const std::vector<ScheduleEntry> entries = read(line);
    ASSERT_EQ(entries.size(), 1u) << line;
    EXPECT_EQ(read(WriteEntry(entries[0])), entries) << line;
  }
}

}  // namespace
}  // namespace quorate::sim::world_beyond_model_test
