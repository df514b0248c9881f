// Aimed runs: their key, their plans, and that their faults hit every step.
#include <gtest/gtest.h>

#include <algorithm>
#include <set>
#include <string>

#include "sim/faults/aimed_action.h"
#include "sim/scenario/ablation.h"
#include "sim/scenario/protocol_steps.h"
#include "sim/scenario/schedule.h"
#include "sim/scenario/text.h"
#include "sim/world/run.h"

namespace quorate::sim::world_aimed_test {
namespace {

constexpr const char* kQuickElections =
    R"("cluster":{"options":{"heartbeat":"50ms","election_timeout":["150ms","300ms"]}},)";

absl::StatusOr<Scenario> Parse(const std::string& members) {
  return ParseScenario(R"({"format":1,"about":"Test.",)" + members + "}", "test.json");
}

void ExpectReadable(const ScheduleEntry& entry, const RunConfig& config) {
  ScheduleScope scope;
  scope.fewest_nodes = scope.most_nodes = config.cluster.nodes;
  scope.horizon_ns = config.time.horizon_ns;
  for (const NamespaceConfig& one : config.namespaces) scope.namespaces.push_back(one.name);
  const std::string text = Cat("[", WriteEntry(entry), "]");
  const auto read = ReadSchedule("schedule", ParseJson(text).value(), scope);
  ASSERT_TRUE(read.ok()) << text << read.status();
  EXPECT_TRUE(read->front() == entry) << text;
}

TEST(AimKey, AMistakeIsRefusedWithItsPath) {
  for (const auto& [members, error] : std::vector<std::pair<std::string, std::string>>{
           {R"("aim":true)", "aim: must be an object"},
           {R"("aim":{"steps":[]})", "aim.steps: unknown key"},
           {R"("aim":{"at":[]})", "aim.at: must be a list"},
           {R"("aim":{"at":"snapshot"})", "aim.at: must be a list"},
           {R"("aim":{"at":["snapshots"]})", "did you mean \"snapshot\""},
           {R"("aim":{"at":["rebuild","rebuild"]})", "aim.at[1]: is given twice"},
           {R"("aim":{"faults":["put"]})", "aim.faults[0]: must name an action that is a fault"},
           {R"("aim":{"faults":["lying_sync"]})", "over_budget"},
           {R"("aim":{},"cluster":{"nodes":1})", "at least 2 nodes"},
           {R"("weight":0)", "weight: "}}) {
    const std::string message(Parse(members).status().message());
    EXPECT_NE(message.find(error), std::string::npos) << members << ": " << message;
  }
}

TEST(AimedPlan, DrawsEveryStepAndFault) {
  const Scenario scenario = Parse(R"("aim":{},"budget":{"over_budget":true})").value();
  std::set<std::string> steps;
  std::set<std::string> faults;
  for (std::uint64_t seed = 0; seed < 1500; ++seed) {
    const RunConfig config = Draw(scenario, seed);
    for (const AimedStep& aimed : config.aim.plan) {
      steps.insert(aimed.step);
      faults.insert(aimed.faults.begin(), aimed.faults.end());
    }
  }
  EXPECT_EQ(steps.size(), ProtocolSteps().size());
  EXPECT_EQ(faults.size(), scenario.aim.faults.size());
  EXPECT_TRUE(faults.contains("lying_sync"));
}

TEST(AimedPlan, KeepsWhatTheFileSetsAndFitsAnyCluster) {
  const Scenario scenario = Parse(R"("aim":{},"time":{"horizon":"4s"},"workload":{"ops":{"put":1}},
      "cluster":{"nodes":{"one_of":[2,3,9]},"spares":{"one_of":[0,1,8]},"options":{"log_keep":77}},
      "schedule":[{"at":"1s","do":"heal"}])")
                                .value();
  for (std::uint64_t seed = 0; seed < 300; ++seed) {
    const RunConfig config = Draw(scenario, seed);
    EXPECT_EQ(config.time.horizon_ns, 4'000'000'000);
    EXPECT_EQ(config.cluster.options.log_keep, 77U);
    EXPECT_EQ(config.workload.del, 0);
    EXPECT_STREQ(NameOf(config.schedule.at(0).action), "heal");
    for (const ScheduleEntry& entry : config.schedule) ExpectReadable(entry, config);
  }
}

TEST(AimedPlan, LeavesOutWhatTheCommandLineDoes) {
  Scenario scenario = Parse(R"("aim":{"faults":["crash","isolate"]})").value();
  Ablation ablation;
  ablation.without = {"network"};
  ASSERT_TRUE(Ablate(ablation, scenario).ok());
  for (std::uint64_t seed = 0; seed < 30; ++seed) {
    const RunConfig config = Draw(scenario, seed);
    EXPECT_TRUE(config.network.loss_parts.AlwaysZero());
    EXPECT_EQ(config.aim.plan.at(0).faults.at(0), "crash");
  }
}

TEST(AimedAction, EveryFaultIsDrawnAsAFileCouldGiveIt) {
  RunConfig config;
  config.aim.is_over_budget = true;
  AimDice dice(1);
  for (const std::string& name : AimableFaults(config.aim)) {
    for (std::uint32_t i = 0; i < 40; ++i) {
      config.cluster.nodes = 2 + i % 4;
      const Action action = DrawAimedAction(name, {NodeId(2), NodeId(1), 2 + i % 4, 50'000}, dice);
      EXPECT_EQ(NameOf(action), name);
      ExpectReadable({AtTime{0}, action}, config);
    }
  }
}

TEST(AimedRun, ReachesEveryStep) {
  for (const ProtocolStep& step : ProtocolSteps()) {
    const Scenario scenario =
        Parse(Cat(kQuickElections, R"("aim":{"faults":["pause"],"at":[")", step.name, "\"]}"))
            .value();
    bool is_reached = false;
    for (std::uint64_t seed = 1; seed <= 20 && !is_reached; ++seed) {
      const RunResult result = RunOnce(scenario, Draw(scenario, seed), seed, {});
      is_reached = result.aimed.at(Cat(step.name, " pause")) > 0;
    }
    EXPECT_TRUE(is_reached) << step.name;
  }
}

TEST(AimedRun, HealsTheClusterWithoutANodeThatIsGoneForGood) {
  const Scenario scenario =
      Parse(R"("cluster":{"nodes":3},"aim":{"at":["strong_request"],"faults":["crash"]})").value();
  RunConfig config = Draw(scenario, 1);
  config.aim.plan.clear();
  config.schedule = {{AtTime{1'000'000'000}, CrashAction{NodeId(2)}}};
  config.time.horizon_ns = 1'500'000'000;
  config.process.aimed_crash_parts = {};
  RunSettings settings;
  settings.resolve = true;
  for (std::uint64_t seed = 1; seed <= 4; ++seed) {
    const RunResult result = RunOnce(scenario, config, seed, settings);
    EXPECT_EQ(result.resolved.value().script.value().cores.at(0),
              (std::vector{NodeId(1), NodeId(3)}));
  }
}

// A transfer needs one `timeout_now`, and nothing else does.
TEST(DropMessages, LosesOrDelaysOneTypeInOneDirection) {
  for (const auto& [keys, is_transferred] : std::vector<std::pair<std::string, bool>>{
           {R"("type":"timeout_now")", false},
           {R"("type":"timeout_now","direction":"out_of")", true},
           {R"("type":"timeout_now","delay":"50ms")", true},
           {R"("type":"system")", true}}) {
    const Scenario scenario =
        Parse(Cat(kQuickElections, R"("time":{"horizon":"3s"},"workload":{"ops":{"put":1}},
        "schedule":[{"at":"1s","do":"transfer","to":1},{"at":"2s","do":"transfer","to":2},
                    {"at":"1500ms","do":"drop_messages","node":2,"for":"1s",)",
                  keys, "}]"))
            .value();
    const RunResult result = RunOnce(scenario, Draw(scenario, 1), 1, {});
    EXPECT_EQ(result.verdict, Verdict::kPass) << keys;
    EXPECT_NE(result.marks.contains("transfer.aborted"), is_transferred) << keys;
  }
}

TEST(AimedRun, WarnsIfItsStepIsNotReached) {
  const Scenario scenario =
      Parse(R"("time":{"horizon":"1500ms"},"aim":{"at":["rebuild.done"],"faults":["crash"]})")
          .value();
  const RunResult result = RunOnce(scenario, Draw(scenario, 1), 1, {});
  EXPECT_EQ(result.aimed, (Counters{{"rebuild.done crash", 0}, {"rebuild.done transfer", 0}}));
  EXPECT_TRUE(std::ranges::any_of(
      result.warnings, [](const std::string& one) { return one.starts_with("no aimed fault"); }));
}

}  // namespace
}  // namespace quorate::sim::world_aimed_test
