// The checks of long outages accept correct behaviour and report each kind of violation.
#include <gtest/gtest.h>

#include <array>
#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "engine/eventual/seen.h"
#include "engine/rows/row.h"
#include "sim/check/conflicts.h"
#include "sim/check/era_rows.h"
#include "sim/check/eras/checkers.h"
#include "sim/check/invariants/flow_control.h"
#include "sim/check/invariants/ghost_cluster.h"
#include "sim/check/timestamp_lag.h"
#include "sim/phases/serving.h"
#include "sim/scenario/scenario.h"
#include "sim/world/world.h"

namespace quorate::sim::check_outages_test {
namespace {

constexpr GroupId kCarts{4};
constexpr EraId kCartsEra{kCarts, 0};
constexpr NodeId kA{1};
constexpr NodeId kB{2};
constexpr Version kLoser{0, 70, 1};
constexpr Version kWinner{0, 80, 2};

std::string FirstViolation(const Verdicts& verdicts) {
  return verdicts.first().value_or(Violation()).id;
}

std::string StoredRow(const Version& version, std::string_view value) {
  return EncodeRow({.version = version, .expiry_ms = 0, .flags = 0, .value = value});
}

// Two nodes have put the key "k", and neither has seen the other's write.
class ConcurrentPutChecks : public ::testing::Test {
 protected:
  ConcurrentPutChecks() {
    LogStart start;
    start.configuration = ConfigurationOf({kA, kB, NodeId(3)});
    start.mode.mode = Mode::kEventual;
    for (const NodeId node : {kA, kB}) {
      eras.OnBoot(node, {});
      eras.OnWrite(node, PersistSeq(1), ResetLog{kCarts, start});
    }
    AppendPut(kA, kLoser, "old");
    AppendPut(kB, kWinner, "new");
    conflicts.OnMerged(kCartsEra, merged);
  }

  void AppendPut(NodeId node, const Version& version, std::string_view value) {
    const std::string seen = SeenAfter({}, version, 0);
    const EventualWrite write{.key = "k", .value = value, .replaced = {}, .seen = seen};
    const OriginEntry entry{Stamp(version.ord), Payload(EncodeWrites(std::span(&write, 1)))};
    const OriginId origin(version.origin);
    eras.OnWrite(node, PersistSeq(2), AppendOrigin{kCarts, 0, origin, OriginSeq(1), {entry}});
    merged.Raise(origin, OriginSeq(1));
  }
  void ShowRow(std::string_view row, const EraRowsCheck::Counts& reported) {
    EraRowsCheck(verdicts, eras.record)
        .OnState(kA, kCartsEra, {merged, Index(), {{"k", row}}, reported});
  }
  void RecordLoss(const Version& loser) {
    const MapChange change{Table::kLost, TombstoneKey(loser, "k"), StoredRow(kWinner, "")};
    conflicts.OnWrite(kA, {kCarts, Generation(1)}, std::span(&change, 1));
  }

  Verdicts verdicts;
  EraCheckers eras{verdicts};
  ConflictCheck conflicts{verdicts, eras.record};
  VersionVector merged;
};

TEST_F(ConcurrentPutChecks, TheRowMustBeTheLatestWrite) {
  ShowRow(StoredRow(kWinner, "new"), {.keys = 1, .bytes = 4});
  EXPECT_EQ(FirstViolation(verdicts), "");
  ShowRow(StoredRow(kLoser, "old"), {.keys = 1, .bytes = 4});
  EXPECT_EQ(FirstViolation(verdicts), "STUB-1");
}

TEST_F(ConcurrentPutChecks, TheCountsMustMatchTheRows) {
  ShowRow(StoredRow(kWinner, "new"), {.keys = 1, .bytes = 4});
  EXPECT_EQ(FirstViolation(verdicts), "");
  ShowRow(StoredRow(kWinner, "new"), {.keys = 2, .bytes = 4});
  EXPECT_EQ(FirstViolation(verdicts), "COUNT-1");
}

TEST_F(ConcurrentPutChecks, AConflictMustNameARealWrite) {
  RecordLoss(kLoser);
  conflicts.OnEnd();
  EXPECT_EQ(FirstViolation(verdicts), "");
  RecordLoss({0, 75, 1});
  EXPECT_EQ(FirstViolation(verdicts), "CONFLICT-1");
}

TEST_F(ConcurrentPutChecks, ALostWriteMustBeRecorded) {
  conflicts.OnEnd();
  EXPECT_EQ(FirstViolation(verdicts), "CONFLICT-2");
}

TEST_F(ConcurrentPutChecks, ASnapshotMustKeepTheConflicts) {
  RecordLoss(kLoser);
  const std::string position = TombstoneKey(kLoser, "k");
  conflicts.OnStateReplaced(kA, {kCarts, Generation(2)}, {{position, ""}});
  EXPECT_EQ(FirstViolation(verdicts), "");
  conflicts.OnStateReplaced(kA, {kCarts, Generation(2)}, {});
  EXPECT_EQ(FirstViolation(verdicts), "CONFLICT-2");
}

TEST_F(ConcurrentPutChecks, ARebuiltStateMustKeepItsConflictsOnlyIfItIsInstalled) {
  conflicts.OnRebuild(kA, {kCarts, Generation(1)});
  RecordLoss(kLoser);
  conflicts.OnStateReplaced(kA, {kCarts, Generation(2)}, {});
  EXPECT_EQ(FirstViolation(verdicts), "");
  conflicts.OnStateReplaced(kA, {kCarts, Generation(1)}, {});
  EXPECT_EQ(FirstViolation(verdicts), "CONFLICT-2");
}

TEST(MergeSizeCheck, CountsKeysRatherThanEntries) {
  Verdicts verdicts;
  Options options;
  options.era.max_entries = 4;
  GhostCluster cluster(verdicts, options);
  const std::array writes{EventualWrite{.key = "a", .value = "v", .replaced = {}},
                          EventualWrite{.key = "b", .value = "v", .replaced = {}}};
  const OriginEntry entry{Stamp(70), Payload(EncodeWrites(writes))};
  MergeEntries merge;
  merge.entries.assign(2, entry);
  CheckBatchSize(cluster.Node(kA), merge);
  EXPECT_EQ(FirstViolation(verdicts), "");
  merge.entries.push_back(entry);
  CheckBatchSize(cluster.Node(kA), merge);
  EXPECT_EQ(FirstViolation(verdicts), "RES-8");
}

TEST(TimestampDelayCheck, ATimestampMustAllowForTheNetworkDelay) {
  Verdicts verdicts;
  TimestampLagCheck check(verdicts, Milliseconds(500));
  const std::int64_t delay_ns = Milliseconds(50).ns;
  for (const int second : {1, 2, 3}) {
    const std::int64_t sent_ns = Seconds(second).ns;
    const WallTime date{sent_ns};
    const PeerMessage notice{kEveryGroup,
                             ClockNotice{date, date, NoticeTiming{MonoTime{sent_ns}, MonoTime()}}};
    check.OnEffects({kB, sent_ns}, {Send{kA, LinkSession(1), PersistSeq(), notice}});
    check.OnFrame({kA, sent_ns + delay_ns}, {kB, LinkSession(1), {notice}});
  }
  const auto write_behind_by = [&](std::int64_t behind_ns) {
    const std::int64_t now_ns = Seconds(4).ns;
    const Version version{0, FirstStampOf(WallTime{now_ns - behind_ns}).value(), 1};
    check.OnEffects({kA, now_ns}, {Prepare{kCarts, version, Payload()}});
    return FirstViolation(verdicts);
  };
  EXPECT_EQ(write_behind_by(0), "");
  EXPECT_EQ(write_behind_by(delay_ns), "TIME-1");
}

// Node 3 is cut off from 2 s on.
RunConfig OutageConfig(Mode mode) {
  const std::string text = absl::StrCat(
      R"({"format":1,"about":"Test.","time":{"horizon":"10s","serve":"200ms"},
          "cluster":{"nodes":3,"options":{"heartbeat":"50ms","election_timeout":["150ms","300ms"]}},
          "workload":{"clients":6,"rate":"20/s","ops":{"put":1}},"checks":{"state_bytes":"1MiB"},
          "schedule":[)",
      mode == Mode::kEventual ? R"({"at":"1s","do":"switch_mode","to":"eventual"},)" : "",
      R"({"at":"2s","do":"partition","groups":[[1,2],[3]],"for":"8s"}]})");
  return Draw(ParseScenario(text, "outage.json").value(), 1);
}

// Calls `tamper` with node 3 after each event of the outage. The run must evaluate `check`.
std::string RunOutage(const RunConfig& config, Check check,
                      absl::FunctionRef<void(World&, Machine&)> tamper) {
  InstallRunHandlers();
  World world(config, 1, {});
  const RunGuard guard(world.shared().marks);
  world.RunUntil([&] {
    const std::int64_t now_ns = world.shared().now();
    if (now_ns >= Seconds(2).ns && now_ns < Seconds(9).ns) tamper(world, *world.machines()[2]);
  });
  EXPECT_GT(world.shared().verdicts.counts().of(check), 0U);
  return FirstViolation(world.shared().verdicts);
}

void ChangeNothing(World&, Machine&) {}

// For tampering that also silences an alarm, which would be reported first.
void IgnoreMissingAlarms(World& world) {
  world.shared().verdicts.Ignore(CheckSet().set(static_cast<std::size_t>(Check::kAlarmIsRaised)));
}

TEST(OutageChecks, TheStateMustFitItsLimit) {
  RunConfig config = OutageConfig(Mode::kEventual);
  EXPECT_EQ(RunOutage(config, Check::kStateBytes, ChangeNothing), "");
  config.checks.state_bytes = 16;
  EXPECT_EQ(RunOutage(config, Check::kStateBytes, ChangeNothing), "STUB-2");
}

TEST(OutageChecks, TheWorkMustFitItsBudget) {
  RunConfig config = OutageConfig(Mode::kEventual);
  config.checks.costs.raft_messages = 1'000'000;
  EXPECT_EQ(RunOutage(config, Check::kCosts, ChangeNothing), "");
  config.checks.costs.raft_messages = 0;
  EXPECT_EQ(RunOutage(config, Check::kCosts, ChangeNothing), "RES-10");
}

TEST(OutageChecks, ANodeMustNotReportSilenceFromBeforeItsBoot) {
  const auto pretend_boot = [](World& world, Machine& machine) {
    Recovered recovered;
    recovered.identity.node = machine.id();
    world.shared().lag.OnBoot(recovered, machine.now().mono);
  };
  const RunConfig config = OutageConfig(Mode::kEventual);
  EXPECT_EQ(RunOutage(config, Check::kLagIsTrue, ChangeNothing), "");
  EXPECT_EQ(RunOutage(config, Check::kLagIsTrue, pretend_boot), "LAG-1");
}

TEST(OutageChecks, AStrongReplicaMustNotStayReadyWithoutAQuorum) {
  // A paused node never notices the outage. This monitor is told that the node runs.
  std::optional<ServingMonitor> monitor;
  const auto hide_pause = [&](World& world, Machine& machine) {
    if (!monitor) {
      machine.Pause({});
      monitor.emplace(world.shared(), world.machines(), world.wire().net());
    }
    monitor->OnLook({.nodes = {true, true, true}, .with = {0, 0, 0}});
  };
  const RunConfig config = OutageConfig(Mode::kStrong);
  EXPECT_EQ(RunOutage(config, Check::kReadyNodeServes, ChangeNothing), "");
  EXPECT_EQ(RunOutage(config, Check::kReadyNodeServes, hide_pause), "READY-1");
}

TEST(OutageChecks, AnEventualReplicaMustBeReadyWithoutAQuorum) {
  const auto forget_catch_up = [](World& world, Machine& machine) {
    if (world.shared().verdicts.counts().of(Check::kServingNodeIsReady) == 0) return;
    IgnoreMissingAlarms(world);
    const_cast<CatchUp&>(machine.host()->health().catch_up()) = CatchUp();
  };
  const RunConfig config = OutageConfig(Mode::kEventual);
  EXPECT_EQ(RunOutage(config, Check::kServingNodeIsReady, ChangeNothing), "");
  EXPECT_EQ(RunOutage(config, Check::kServingNodeIsReady, forget_catch_up), "READY-2");
}

TEST(OutageChecks, AnIsolatedNodeMustLeaveSpaceForItsPeers) {
  const auto limit_space = [](World& world, Machine& machine) {
    const std::int64_t now_ns = world.shared().now();
    if (now_ns > Seconds(8).ns) {
      machine.SetSpace(Space::kEnough);
    } else if (now_ns > Seconds(4).ns) {
      machine.SetSpace(Space::kEnough, 1);
    }
  };
  const auto hide_limit = [](World& world, Machine& machine) {
    if (machine.headroom_bytes()) return;
    IgnoreMissingAlarms(world);
    machine.SetSpace(Space::kEnough, 1);
    machine.Order(DiskSpace{Space::kEnough});
  };
  const RunConfig config = OutageConfig(Mode::kEventual);
  EXPECT_EQ(RunOutage(config, Check::kSpaceIsLeftForPeers, limit_space), "");
  EXPECT_EQ(RunOutage(config, Check::kSpaceIsLeftForPeers, hide_limit), "RES-5");
}

}  // namespace
}  // namespace quorate::sim::check_outages_test
