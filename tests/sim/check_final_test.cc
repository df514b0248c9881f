// The checks of a healed cluster report a correct engine if a fault strikes behind their back.
#include <gtest/gtest.h>

#include <string>

#include "absl/strings/str_cat.h"
#include "sim/scenario/scenario.h"
#include "sim/world/world.h"

namespace quorate::sim::check_final_test {
namespace {

// The namespace is eventual from 1 s on. The damage makes the core take in every node.
RunConfig ConfigOf(const char* ops) {
  const std::string text = absl::StrCat(
      R"({"format":1,"about":"Test.","time":{"horizon":"3s","serve":"200ms"},
          "cluster":{"nodes":3,"options":{"heartbeat":"50ms","election_timeout":["150ms","300ms"],"snapshot_every":5,"log_keep":0}},
          "schedule":[{"at":"1s","do":"switch_mode","to":"eventual"},
                      {"at":"1500ms","do":"damage","node":2,"store":"map","salt":1,"for":"10ms"}],
          "workload":{"clients":3,"rate":"50/s","ops":{)",
      ops, "}}}");
  return Draw(ParseScenario(text, "final.json").value(), 1);
}

// `fault` strikes when the check `after` has run for the first time.
std::string Finding(const char* ops, Check after, absl::FunctionRef<void(World&)> fault) {
  const RunConfig config = ConfigOf(ops);
  RunSettings settings;
  settings.max_healing_wait_ns = Seconds(4).ns;
  World world(config, 1, settings);
  const Verdicts& verdicts = world.shared().verdicts;
  const RunGuard guard(world.shared().marks);
  bool has_struck = false;
  world.RunUntil([&] {
    if (verdicts.counts().of(after) > 0 && !std::exchange(has_struck, true)) fault(world);
  });
  return verdicts.first().value_or(Violation()).id;
}

constexpr const char* kPuts = R"("put":1)";
constexpr const char* kDeletes = R"("put":1,"delete":3)";
constexpr Check kScan = Check::kNothingLeft;

void PauseThirdNode(World& world) { world.machines()[2]->Pause({}); }

TEST(FinalCheck, SwitchesTheModeWithoutAddingMarks) {
  InstallRunHandlers();
  const RunConfig config = ConfigOf(kDeletes);
  World world(config, 1, {});
  const RunGuard guard(world.shared().marks);
  world.Run();
  EXPECT_FALSE(world.shared().verdicts.found());
  for (const auto& machine : world.machines())
    EXPECT_EQ(machine->replica()->group(kDefaultNamespace)->mode().era, 2U);
  EXPECT_TRUE(world.shared().marks.ByName().contains("mode.fenced"));
  EXPECT_FALSE(world.phases().Marks().contains("mode.fenced"));
}

TEST(FinalCheck, EachNodeMustServe) { EXPECT_EQ(Finding(kPuts, kScan, PauseThirdNode), "LIVE-13"); }

TEST(FinalCheck, TombstonesMustBeRemoved) {
  EXPECT_EQ(Finding(kDeletes, kScan, PauseThirdNode), "GC-1");
}

TEST(FinalCheck, AlarmsMustClear) {
  const auto fill_disk = [](World& world) { world.machines()[2]->SetSpace(Space::kTight); };
  EXPECT_EQ(Finding(kPuts, kScan, fill_disk), "ALARM-4");
}

TEST(KeptStateCheck, AStateMustNotVanishWithoutAFault) {
  const auto delete_states = [](World& world) {
    world.machines()[0]->Crash(std::nullopt);
    world.machines()[0]->disk().map.Replace({});
  };
  EXPECT_EQ(Finding(kPuts, Check::kStateIsKept, delete_states), "REPAIR-5");
}

}  // namespace
}  // namespace quorate::sim::check_final_test
