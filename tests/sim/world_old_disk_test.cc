// Whole runs in which disks are restored inside the fault model.
#include <gtest/gtest.h>

#include <string>

#include "sim/scenario/scenario.h"
#include "sim/world/run.h"
#include "sim/world/world.h"

namespace quorate::sim::world_old_disk_test {
namespace {

// Node 1 leads, and all disks are copied at 1 s.
Scenario ScenarioWith(const std::string& schedule, const std::string& options = "") {
  return ParseScenario(R"({"format":1,"about":"Test.","time":{"horizon":"5s"},
    "cluster":{"nodes":3,"options":{)" +
                           options + R"("heartbeat":"50ms","election_timeout":["150ms","300ms"]}},
    "workload":{"clients":3,"rate":"60/s","keys":5},"schedule":[
    {"at":"700ms","do":"transfer","to":1},{"at":"1s","do":"image","node":1},
    {"at":"1s","do":"image","node":2},{"at":"1s","do":"image","node":3},)" +
                           schedule + "]}",
                       "test.json")
      .value();
}
RunResult RunWith(const std::string& schedule, const RunSettings& settings = {}) {
  const Scenario scenario = ScenarioWith(schedule);
  return RunOnce(scenario, Draw(scenario, 1), 1, settings);
}
std::string Summary(const RunResult& result) {
  if (result.violation) return result.violation->id + ": " + result.violation->what;
  return NameOf(result.verdict);
}
std::string Restore(int node) {
  return R"({"at":"3s","do":"old_image","for":"50ms","node":)" + std::to_string(node) + "}";
}

TEST(OldDisks, ANoticedRestoreOfAFollowerOrOfTheLeaderIsJudgedInFull) {
  for (const int node : {1, 3}) {
    RunResult result = RunWith(Restore(node));
    EXPECT_EQ(Summary(result), "pass") << node;
    EXPECT_EQ(result.marks["old_disk.recovered"], 1U) << node;
    EXPECT_GT(result.checked["LIVE-13"], 0U) << node;
  }
}

TEST(OldDisks, ACopyWithDamageIsRepairedAndJudgedInFull) {
  for (const std::string store : {"log", "map"}) {
    RunResult result = RunWith(R"({"at":"2s","do":"damage","node":3,"store":")" + store +
                               R"("},{"at":"2s","do":"image","node":3},)" + Restore(3));
    EXPECT_EQ(Summary(result), "pass") << store;
    EXPECT_EQ(result.marks["old_disk.copy_needs_repair"], 1U) << store;
    EXPECT_EQ(result.marks["old_disk.recovered"], 1U) << store;
    EXPECT_GT(result.checked["LIN-1"], 0U) << store;
  }
}

TEST(OldDisks, ARecoveryWaitsForAMemberThatIsDownAndEndsAfterHealing) {
  RunResult result = RunWith(Restore(3) + R"(,{"at":"3s","do":"crash","node":1})");
  EXPECT_EQ(Summary(result), "pass");
  EXPECT_GT(result.checked["OLD-6"], 1U);
}

TEST(OldDisks, ARecoveryThatIsLateFails) {
  RunSettings impatient;
  impatient.max_healing_wait_ns = 1;
  const std::string down = Restore(3) + R"(,{"at":"3s","do":"crash","node":1})";
  EXPECT_EQ(RunWith(down, impatient).violation.value_or(Violation()).id, "OLD-6");
}

TEST(OldDisks, ACopyFromBeforeTheEndOfAnEraIsJudgedInFull) {
  RunResult result = RunWith(R"({"at":"1500ms","do":"switch_mode","to":"eventual"},
    {"at":"2s","do":"switch_mode","to":"strong"},)" +
                             Restore(3));
  EXPECT_EQ(Summary(result), "pass");
  EXPECT_GT(result.checked["LIVE-3"], 0U);
}

TEST(OldDisks, OnlyARestoredNodeSkipsBootNumbersAndItCountsAgainstTheBudget) {
  const Scenario scenario = ScenarioWith(R"({"at":"1500ms","do":"crash","node":3,"for":"50ms"},
    {"at":"2s","do":"crash","node":2,"for":"50ms"},{"at":"3s","do":"pause","node":1,"for":"1s"},)" +
                                         Restore(3));
  const RunConfig config = Draw(scenario, 1);
  World world(config, 1, RunSettings{});
  const FaultBudget& budget = world.shared().budget;
  std::int64_t recovering_until = 0;
  world.RunUntil([&] {
    if (budget.Is(2, Hurt::kRecovering)) recovering_until = world.shared().now();
  });
  EXPECT_FALSE(world.shared().verdicts.found());
  EXPECT_GT(recovering_until, Seconds(4).ns);
  EXPECT_FALSE(budget.Is(2, Hurt::kRecovering));
  for (const auto& machine : world.machines()) {
    if (machine->running()) {
      EXPECT_EQ(machine->replica()->boot().value(), machine->id().value());
    }
  }
}

}  // namespace
}  // namespace quorate::sim::world_old_disk_test
