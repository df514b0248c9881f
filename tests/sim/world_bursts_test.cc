// Bursts of load reach the node that they are aimed at, and replay without their seed.
#include <gtest/gtest.h>

#include <string>
#include <string_view>

#include "sim/scenario/scenario.h"
#include "sim/scenario/script_text.h"
#include "sim/world/run.h"

namespace quorate::sim::world_bursts_test {
namespace {

struct Case {
  std::string_view target;
  std::string_view schedule;  // brings some node into that state
};

// Without bursts there is one client, which can never have four operations pending.
Scenario ScenarioOf(const Case& one, const std::string& chance) {
  return ParseScenario(
             R"({"format":1,"about":"Test.","time":{"horizon":"4s"},"cluster":{"nodes":3,
        "late_namespaces":1,"namespaces":[{"name":"carts","mode":"eventual"}],"options":{"heartbeat":"50ms",
        "election_timeout":["150ms","300ms"],"snapshot_every":5,"log_keep":0,
        "snapshot_chunk_bytes":"40B"}},"network":{"latency":"3ms"},
        "workload":{"clients":1,"rate":"100/s","timeout":"100ms","ops":{"put":3,"get":1},
        "burst":{"on":{")" +
                 std::string(one.target) + "\":" + chance + R"(}}},"schedule":[)" +
                 std::string(one.schedule) + "]}",
             "test.json")
      .value();
}

class Burst : public ::testing::TestWithParam<Case> {
 protected:
  static std::string mark() { return "burst." + std::string(GetParam().target); }
};

TEST_P(Burst, ReachesItsTargetAndReplaysFromText) {
  const Scenario scenario = ScenarioOf(GetParam(), "1");
  int reached = 0;
  for (std::uint64_t seed = 1; seed <= 4; ++seed) {
    RunSettings settings;
    settings.resolve = true;
    const RunResult first = RunOnce(scenario, Draw(scenario, seed), seed, settings);
    EXPECT_EQ(first.verdict, Verdict::kPass) << seed;
    reached += first.marks.contains(mark()) ? 1 : 0;
    const Scenario written =
        ParseScenario(WriteResolved("written", "Test.", first.resolved.value()), "written.json")
            .value();
    const RunResult second = RunOnce(written, Draw(written, 0), 0, {});
    EXPECT_EQ(first.digest.value, second.digest.value) << seed;
    EXPECT_EQ(first.marks, second.marks) << seed;
  }
  EXPECT_GE(reached, 2);
}

TEST_P(Burst, IsNotMarkedWithoutLoad) {
  const Scenario scenario = ScenarioOf(GetParam(), "0");
  EXPECT_FALSE(RunOnce(scenario, Draw(scenario, 1), 1, {}).marks.contains(mark()));
}

INSTANTIATE_TEST_SUITE_P(
    Targets, Burst,
    ::testing::Values(
        Case{"leader", R"({"at":"2s","do":"transfer"})"},
        Case{"isolated_leader", R"({"at":"2s","do":"isolate","node":"$leader","for":"1s"})"},
        Case{"isolated_follower", R"({"at":"2s","do":"isolate","node":2,"for":"1s"})"},
        Case{"leaving_member",
             R"({"at":"2s","do":"change_members","removed":[3],"transition":"joint_explicit"},
                {"at":"3s","do":"change_members"})"},
        Case{"joining_member", R"({"at":"2s","do":"change_members","learners":[3]})"},
        Case{"restarted", R"({"at":"2s","do":"crash","node":2,"for":"100ms"})"},
        Case{"switching", R"({"at":"2s","do":"switch_mode","namespace":"carts","to":"strong"})"},
        Case{"snapshot", R"({"at":"1s","do":"crash","node":2,"for":"2s"})"},
        Case{"bad_disk", R"({"at":"2s","do":"disk_stall","node":2,"for":"500ms"})"},
        Case{"paused", R"({"at":"2s","do":"pause","node":2,"for":"500ms"})"}),
    [](const auto& test) { return std::string(test.param.target); });

}  // namespace
}  // namespace quorate::sim::world_bursts_test
