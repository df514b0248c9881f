// Whole runs in which disks are restored: which of them are judged in full, and which are excused.
#include <gtest/gtest.h>

#include <string>

#include "sim/check/exemptions.h"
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
    "workload":{"clients":3,"rate":"60/s","keys":5},"budget":{"over_budget":true},"schedule":[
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
  const std::vector<const Exemption*> limits = LimitsNamedIn(result.excuse);
  return limits.empty() ? NameOf(result.verdict) : std::string(limits.front()->name);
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
  RunResult result = RunWith(R"({"at":"3s","do":"crash","node":1},)" + Restore(3));
  EXPECT_EQ(Summary(result), "pass");
  EXPECT_GT(result.checked["OLD-6"], 1U);
}

TEST(OldDisks, AFirstPeerThatWasAwaySinceTheCopyExcusesTheRun) {
  const RunResult result = RunWith(R"({"at":"900ms","do":"isolate","node":2,"for":"2100ms"},
    {"at":"3s","do":"crash","node":1,"for":"1s"},)" +
                                   Restore(3));
  EXPECT_EQ(Summary(result), "unheard-copy");
}

// Node 3 holds new committed entries, but gets no heartbeat. Then the only copy of an uncommitted entry is damaged.
TEST(OldDisks, AnEntryStaysUndecidedOnlyIfNoHeartbeatCanEndTheRecovery) {
  for (const bool keeps_leader : {false, true}) {
    const std::string fault =
        keeps_leader ? R"("do":"drop_messages","type":"append_request","direction":"out_of")"
                     : R"("do":"isolate")";
    const Scenario scenario =
        ScenarioWith(Restore(3) + R"(,
      {"at":"3s","do":"drop_messages","node":3,"type":"heartbeat","direction":"into","for":"3s"},
      {"at":"3500ms","node":1,"for":"400ms",)" +
                         fault + R"(},
      {"at":"3501ms","do":"put","node":1,"key":"k","value":"v"},
      {"at":"3550ms","do":"damage","node":1,"store":"log","salt":2,"for":"5ms"})",
                     R"("snapshot_every":3,"log_keep":0,"log_cache_entries":0,)");
    RunResult result = RunOnce(scenario, Draw(scenario, 2), 2, {});
    EXPECT_EQ(Summary(result), keeps_leader ? "pass" : "undecided-entry");
    EXPECT_EQ(result.marks["repair.uncommitted_entry_discarded"], keeps_leader ? 1U : 0U);
  }
}

TEST(OldDisks, WithMostOrAllDisksOldTheClusterStillHasToServeAgain) {
  for (const std::string& more : {std::string(), "," + Restore(1)}) {
    RunResult result = RunWith(Restore(2) + "," + Restore(3) + more);
    EXPECT_EQ(Summary(result), "most-disks-old");
    EXPECT_GT(result.checked["OLD-7"], 0U);
    EXPECT_EQ(result.marks["old_disk.cluster_served_again"], 1U);
  }
}

TEST(OldDisks, ARecoveryOrARevivalThatIsLateFails) {
  RunSettings impatient;
  impatient.max_healing_wait_ns = 1;
  const std::string down = R"({"at":"3s","do":"crash","node":1},)" + Restore(3);
  EXPECT_EQ(RunWith(down, impatient).violation.value_or(Violation()).id, "OLD-6");
  EXPECT_EQ(RunWith(down + "," + Restore(2), impatient).violation.value_or(Violation()).id,
            "OLD-7");
}

TEST(OldDisks, ACopyFromBeforeTheEndOfAnEraIsJudgedInFull) {
  RunResult result = RunWith(R"({"at":"1500ms","do":"switch_mode","to":"eventual"},
    {"at":"2s","do":"switch_mode","to":"strong"},)" +
                             Restore(3));
  EXPECT_EQ(Summary(result), "pass");
  EXPECT_GT(result.checked["LIVE-3"], 0U);
}

TEST(OldDisks, ARecoveryThatNeedsAWipedVoterExcusesTheRun) {
  const RunResult result = RunWith(R"({"at":"3s","do":"wipe","node":1},)" + Restore(3));
  EXPECT_EQ(Summary(result), "lost-quorum");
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
