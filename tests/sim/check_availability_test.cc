// The checks of availability, alarms and membership report a correct engine if they are told of fewer faults than there
// were, or of shorter timeouts than it has.
#include <gtest/gtest.h>

#include <string>

#include "absl/strings/str_cat.h"
#include "sim/check/disk_reserve.h"
#include "sim/check/rebalancing.h"
#include "sim/phases/availability.h"
#include "sim/scenario/scenario.h"
#include "sim/world/run.h"
#include "sim/world/world.h"
#include "tests/cluster/cluster.h"
#include "tests/engine/replica_fixture.h"

namespace quorate::sim::check_availability_test {
namespace {

constexpr const char* kShort = R"(["150ms","300ms"])";
constexpr const char* kLong = R"(["2s","4s"])";

// Node 1 leads from 5 s on.
RunConfig ConfigOf(const char* election_timeout, const char* faults, const char* workload) {
  const std::string text = absl::StrCat(
      R"({"format":1,"about":"Faults at 7 s.","time":{"horizon":"16s"},"disk":{"sync":"1ms"},
          "cluster":{"nodes":3,"options":{"heartbeat":"50ms","request_timeout":"15s","election_timeout":)",
      election_timeout, R"(}},"workload":{"rate":"10/s","timeout":"20s",)", workload,
      R"(},"schedule":[{"at":"5s","do":"transfer","to":1},)", faults, "]}");
  return Draw(ParseScenario(text, "faults.json").value(), 1);
}

// What a monitor finds that sees no fault after 6 s, and expects short timeouts.
std::string Finding(const char* election_timeout, const char* faults,
                    const char* workload = R"("clients":1,"ops":{"get":1})") {
  constexpr std::int64_t kLookEveryNs = 50'000'000;
  const RunConfig config = ConfigOf(election_timeout, faults, workload);
  const RunConfig expected = ConfigOf(kShort, faults, workload);
  World world(config, 1, RunSettings{});
  Shared& shared = world.shared();
  const RunGuard guard(shared.marks);
  AvailabilityMonitor monitor(shared, world.machines(), expected);
  std::int64_t look_at = 6'000'000'000;
  world.RunUntil([&] {
    if (shared.now() < look_at || shared.now() > config.time.horizon_ns) return;
    look_at = shared.now() + kLookEveryNs;
    monitor.OnLook({{true, true, true}, {0b110, 0b101, 0b011}});
  });
  return shared.verdicts.found() ? shared.verdicts.first()->id : "";
}

// Once the disks have differed, a leader may change.
TEST(AvailabilityChecks, AShortFaultIsNoFinding) {
  EXPECT_EQ(Finding(kShort, R"({"at":"6500ms","do":"disk_slow","node":2,"factor":2,"for":"200ms"},
                               {"at":"7s","do":"isolate","node":1,"for":"1s"})"),
            "");
}

TEST(AvailabilityChecks, EqualDisksMustKeepTheirLeader) {
  EXPECT_EQ(Finding(kShort, R"({"at":"7s","do":"isolate","node":1,"for":"1s"})"), "LIVE-11");
}

TEST(AvailabilityChecks, AFastDiskMustNotBeReportedAsStalled) {
  const RunConfig config =
      ConfigOf(kShort, R"({"at":"5200ms","do":"disk_slow","node":2,"factor":1000,"for":"3s"})",
               R"("clients":3,"ops":{"put":1})");
  World world(config, 1, RunSettings{});
  const RunGuard guard(world.shared().marks);
  world.RunUntil([&] {
    for (const auto& machine : world.machines()) machine->disk().SetPatience(Seconds(3600).ns);
  });
  ASSERT_TRUE(world.shared().verdicts.found());
  EXPECT_EQ(world.shared().verdicts.first()->id, "ALARM-3");
}

// The check is told that an operator's transfer was started by a timer.
TEST(RebalancingChecks, AFailedLeaderMustNotBeTheTarget) {
  Options options = ReplicaFixture::DefaultOptions();
  options.rebalance_every = Seconds(1);
  ReplicaFixture f(3, options);
  Verdicts verdicts;
  RebalancingCheck check(verdicts);
  f.From(2, f.Append(Term(1), quorate::At(0, 0), {Term(1)}));
  f.Persist();
  check.OnStep(f.replica(), Wakeup{}, f.now().mono);
  f.BecomeCandidate();
  check.OnStep(f.replica(), Wakeup{}, f.now().mono);
  f.From(2, f.Grant(VoteKind::kVote));
  EXPECT_FALSE(verdicts.found());
  f.Step(TransferLeadership{ReplicaFixture::kGroup, NodeId(2)});
  check.OnStep(f.replica(), Wakeup{}, f.now().mono);
  ASSERT_TRUE(verdicts.found());
  EXPECT_EQ(verdicts.first()->id, "LIVE-12");
}

TEST(DiskReserveCheck, ANodeWithinItsReserveMustHoldWritesBack) {
  Verdicts verdicts;
  CheckDiskReserve(verdicts, NodeId(1), {75, 100, "inodes"}, Space::kEnough);
  CheckDiskReserve(verdicts, NodeId(1), {76, 100, "inodes"}, Space::kTight);
  EXPECT_FALSE(verdicts.found());
  CheckDiskReserve(verdicts, NodeId(1), {76, 100, "inodes"}, Space::kEnough);
  ASSERT_TRUE(verdicts.found());
  EXPECT_EQ(verdicts.first()->id, "RES-4");
}

TEST(DiskReserveCheck, ANodeWithAFullDiskKeepsNoPartialSnapshot) {
  Verdicts verdicts;
  CheckPartialSnapshot(verdicts, NodeId(1), GroupId(1), Space::kTight);
  EXPECT_FALSE(verdicts.found());
  CheckPartialSnapshot(verdicts, NodeId(1), GroupId(1), Space::kLow);
  EXPECT_EQ(verdicts.first().value_or(Violation()).id, "RES-9");
}

TEST(AvailabilityChecks, RequestsMustComplete) {
  EXPECT_EQ(Finding(kLong, R"({"at":"7s","do":"cut","links":["n2>n1","n3>n1"],"for":"8s"})",
                    R"("clients":6,"ops":{"put":1})"),
            "LIVE-8");
}

TEST(AvailabilityChecks, ALeaderWhoseLogHangsMustStepDown) {
  const char* const stall =
      R"({"at":"7s","do":"disk_stall","node":1,"store":"log","for":"1900ms"})";
  const RunConfig config = ConfigOf(kLong, stall, R"("clients":3,"ops":{"put":1})");
  const RunConfig expected = ConfigOf(kShort, stall, R"("clients":3)");
  World world(config, 1, RunSettings{});
  const RunGuard guard(world.shared().marks);
  HungLeaderMonitor monitor(world.shared(), world.machines(), expected.cluster.options);
  world.RunUntil([&] { monitor.OnLook({{false, true, true}, {0b110, 0b101, 0b011}}); });
  EXPECT_EQ(world.shared().verdicts.first().value_or(Violation()).id, "LIVE-14");
}

TEST(AvailabilityChecks, AConnectedReplicaMustCatchUp) {
  const char* const cut = R"({"at":"7s","do":"isolate","node":3,"for":"8s"})";
  const RunConfig config = ConfigOf(kShort, cut, R"("clients":3,"ops":{"put":1})");
  World world(config, 1, RunSettings{});
  const RunGuard guard(world.shared().marks);
  StuckReplicaMonitor monitor(world.shared(), world.machines(), config.cluster.options);
  world.RunUntil([&] {
    if (world.shared().now() > Seconds(1).ns)
      monitor.OnLook({{true, true, true}, {0b110, 0b101, 0b011}});
  });
  EXPECT_EQ(world.shared().verdicts.first().value_or(Violation()).id, "LIVE-15");
}

TEST(AvailabilityChecks, ASlowLeaderMustHandOver) {
  EXPECT_EQ(Finding(R"(["2s","7500ms"])",
                    R"({"at":"7s","do":"disk_slow","node":1,"factor":40,"for":"9s"})",
                    R"("clients":3,"ops":{"put":1})"),
            "LIVE-9");
}

// Node 3 misses some entries, so only node 2 can follow node 1.
TEST(AvailabilityChecks, ANodeWhoseLogHasHungMustNotTakeOver) {
  EXPECT_EQ(Finding(kShort, R"({"at":"7s","do":"disk_stall","node":2,"for":"1s"},
                               {"at":"8200ms","do":"isolate","node":3,"for":"500ms"},
                               {"at":"8700ms","do":"isolate","node":1,"for":"1s"})",
                    R"("clients":6,"ops":{"put":1})"),
            "LIVE-10");
}

// Nothing else is written, so node 2 seems healthy at the transfer, and its log is still current afterwards.
TEST(AvailabilityChecks, ACandidateWhoseOwnVoteHangsMayWin) {
  EXPECT_EQ(Finding(kShort, R"({"at":"7s","do":"disk_stall","node":2,"for":"1s"},
                               {"at":"7010ms","do":"transfer","to":2})"),
            "");
}

TEST(AvailabilityChecks, AHungLogMustRaiseAnAlarm) {
  EXPECT_EQ(Finding(kLong, R"({"at":"7s","do":"disk_stall","node":2,"for":"1500ms"})",
                    R"("clients":3,"ops":{"put":1})"),
            "ALARM-1");
}

TEST(AvailabilityChecks, AnAlarmMustHaveACause) {
  EXPECT_EQ(Finding(kShort, R"({"at":"13s","do":"disk_stall","node":2,"for":"1s"})",
                    R"("clients":3,"ops":{"put":1})"),
            "ALARM-2");
}

class MembershipChecks : public ::testing::Test {
 protected:
  std::string found() const { return verdicts_.found() ? verdicts_.first()->id : ""; }

  const RunConfig config_ = ConfigOf(kShort, R"({"at":"7s","do":"heal"})", R"("clients":1)");
  World world_{config_, 1, RunSettings{}};
  Verdicts verdicts_;
  MembershipCheck check_{verdicts_, world_.shared().catalogue, Seconds(1).ns};
};

TEST_F(MembershipChecks, ALeaderMustHaveHeardItsNewVoters) {
  Cluster cluster(3);
  cluster.Run(Seconds(2));
  const NodeId leader = cluster.LeaderOf();
  const ChangeConfiguration change{
      .group = kDefaultNamespace,
      .changes = {{ChangeKind::kRemove, NodeId(leader.value() % 3 + 1)}},
      .transition = Transition::kAuto,
      .expected_epoch = cluster.raft(leader).configuration().epoch};
  cluster.Feed(leader, change);
  check_.OnStep(cluster.host(leader)->replica(), change, 0);
  EXPECT_EQ(found(), "MEMBER-1");
}

TEST_F(MembershipChecks, ANodeThatKnowsOfItsRemovalMustNotServe) {
  Outcome done;
  done.kind = OutcomeKind::kDone;
  check_.OnMustKnowOfRemoval(NodeId(3), 100);
  check_.OnOutcome(NodeId(3), 100, done);
  EXPECT_EQ(found(), "");
  check_.OnOutcome(NodeId(3), 101, done);
  EXPECT_EQ(found(), "MEMBER-2");
}

}  // namespace
}  // namespace quorate::sim::check_availability_test
