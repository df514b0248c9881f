// Verdicts after damage, forks and faults that hit every node.
#include <gtest/gtest.h>

#include <string>

#include "absl/strings/str_cat.h"
#include "sim/faults/injector.h"
#include "sim/scenario/scenario.h"
#include "sim/world/run.h"

namespace quorate::sim::world_damage_test {
namespace {

RunResult RunOf(const std::string& more, std::uint64_t seed = 1, int snapshot_every = 10'000) {
  const std::string text = absl::StrCat(R"({"format":1,"about":"Test.","time":{"horizon":"6s"},
    "cluster":{"nodes":3,"late_namespaces":1,"namespaces":[{"name":"carts","mode":"eventual"}],
      "options":{"heartbeat":"50ms","election_timeout":["150ms","300ms"],"log_keep":0,
                 "snapshot_every":)",
                                        snapshot_every, R"(}},
    "workload":{"clients":3,"rate":"40/s","keys":20},)",
                                        more, "}");
  const Scenario scenario = ParseScenario(text, "test.json").value();
  return RunOnce(scenario, Draw(scenario, seed), seed, {});
}

std::string ViolationOf(const RunResult& result) {
  return result.violation ? result.violation->id + ": " + result.violation->what : "";
}

constexpr const char* kDamageEveryState = R"("schedule":[
    {"at":"3s","do":"damage","node":1,"store":"map","salt":7,"for":"10ms"},
    {"at":"3s","do":"damage","node":2,"store":"map","salt":7,"for":"10ms"},
    {"at":"3s","do":"damage","node":3,"store":"map","salt":7,"for":"10ms"}])";

TEST(Damage, EveryStateIsRebuiltWhileTheLogsAreComplete) {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    const RunResult result =
        RunOf(R"("budget":{"over_budget":true},"checks":{"after_data_loss":"all"},)" +
                  std::string(kDamageEveryState),
              seed);
    EXPECT_EQ(result.verdict, Verdict::kPass) << ViolationOf(result) << result.excuse;
  }
}

TEST(Damage, NeverTakesTheLastCopyOfARowInsideTheFaultModel) {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    RunResult result = RunOf(kDamageEveryState, seed, 5);
    EXPECT_EQ(result.verdict, Verdict::kPass) << ViolationOf(result);
    EXPECT_GT(result.injected["disk.damage.state"], 0U);
    EXPECT_GT(result.checked["LIVE-3"], 0U);
  }
}

std::string ReadErrorsOn(std::initializer_list<int> nodes, const char* lasting) {
  std::string actions;
  for (const int node : nodes) {
    absl::StrAppend(&actions, actions.empty() ? "" : ",",
                    R"({"at":"1s","do":"read_errors","node":)", node, R"(,"store":"map","for":")",
                    lasting, "\"}");
  }
  return absl::StrCat(R"("schedule":[)", actions, "]");
}

TEST(ReadErrors, OnAllNodesPassWithoutADiscard) {
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    RunResult result = RunOf(ReadErrorsOn({1, 2, 3}, "2s"), seed, 5);
    EXPECT_EQ(result.verdict, Verdict::kPass) << ViolationOf(result) << result.excuse;
    EXPECT_GT(result.marks["repair.state_reads_again"], 0U);
    EXPECT_EQ(result.marks["repair.state_discarded"], 0U);
  }
}

TEST(ReadErrors, ThatLastOnOneNodeMakeItGiveUpItsState) {
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    RunResult result = RunOf(ReadErrorsOn({2}, "4s"), seed, 5);
    EXPECT_EQ(result.verdict, Verdict::kPass) << ViolationOf(result) << result.excuse;
    EXPECT_GT(result.marks["repair.unreadable_state_given_up"], 0U);
  }
}

TEST(SharedFaults, HitEveryNodeAndPass) {
  for (const std::string fault :
       {"disk.slow", "disk.stall", "disk.full", "process.pause", "process.starve"}) {
    const std::size_t dot = fault.find('.');
    RunResult result =
        RunOf(absl::StrCat("\"", fault.substr(0, dot), "\":{\"", fault.substr(dot + 1),
                           R"(":{"mtbf":"2s","for":"400ms","all_nodes":1}})"));
    EXPECT_EQ(result.verdict, Verdict::kPass) << fault << ": " << ViolationOf(result);
    EXPECT_GE(result.injected[fault], 3U) << fault;
  }
}

TEST(Restores, ConvergeWithAllChecksOn) {
  std::uint64_t deletions_checked = 0;
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    RunResult result = RunOf(R"("schedule":[{"at":"1s","do":"image","node":1},
      {"at":"2s","do":"isolate","node":1,"for":"3s"},
      {"at":"2s","do":"crash","node":1,"lose":"origins","for":"10ms"}])",
                             seed);
    EXPECT_EQ(result.verdict, Verdict::kPass) << ViolationOf(result);
    EXPECT_GT(result.checked["LIVE-3"], 0U);
    EXPECT_GT(result.checked["STEP-7"], 0U);
    deletions_checked += result.checked["FORK-2"];
  }
  EXPECT_GT(deletions_checked, 0U);
}

TEST(Restores, TheOnlySoundHolderOfTheOldLogIsNotDamaged) {
  const char* const text = R"({"format":1,"about":"Test.","time":{"horizon":"4s"},
    "cluster":{"nodes":3,"options":{"heartbeat":"50ms","election_timeout":["150ms","300ms"]}},
    "workload":{"clients":1,"rate":"5/s","ops":{"get":1}},
    "schedule":[
      {"at":"600ms","do":"switch_mode","to":"eventual"},
      {"at":"1s","do":"image","node":2},
      {"at":"1200ms","do":"crash","node":3,"for":"400ms"},
      {"at":"1300ms","do":"put","node":2,"key":"k","value":"old0"},
      {"at":"1350ms","do":"put","node":2,"key":"k","value":"old1"},
      {"at":"1400ms","do":"put","node":2,"key":"k","value":"old2"},
      {"at":"1500ms","do":"crash","node":1,"for":"2s"},
      {"at":"1500ms","do":"crash","node":2,"lose":"origins","for":"1ms"},
      {"at":"2700ms","do":"put","node":2,"key":"k","value":"new0"},
      {"at":"2750ms","do":"put","node":2,"key":"k","value":"new1"},
      {"at":"2800ms","do":"put","node":2,"key":"k","value":"new2"},
      {"at":"3s","do":"damage","node":1,"store":"log","salt":1,"for":"1s"}]})";
  const Scenario scenario = ParseScenario(text, "test.json").value();
  int withheld = 0;
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    const RunResult result = RunOnce(scenario, Draw(scenario, seed), seed, {});
    EXPECT_EQ(ViolationOf(result), "");
    if (result.outcomes.back() == kWithheld) ++withheld;
  }
  EXPECT_EQ(withheld, 8);
}

}  // namespace
}  // namespace quorate::sim::world_damage_test
