// Runs with limited bandwidth, disks and budgets, and the checks RES-1, RES-2 and RES-3.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "sim/check/resources.h"
#include "sim/scenario/scenario.h"
#include "sim/world/run.h"

namespace quorate::sim::world_resources_test {
namespace {

using Sample = ResourceCheck::Sample;

// The ID of the first violation when the samples come at times 0, 10, 20 and so on.
std::string FindingOf(const std::vector<std::vector<Sample>>& rounds) {
  Verdicts verdicts;
  ResourceCheck check(verdicts,
                      {.cache_bytes = 100, .log_bytes = 200, .lag_ns = 10, .catch_up_ns = 15});
  std::int64_t now = 0;
  for (const std::vector<Sample>& samples : rounds) {
    check.OnSamples(now, samples);
    now += 10;
  }
  return verdicts.found() ? verdicts.first()->id : "";
}

TEST(Resources, CachesAndLogsHaveLimits) {
  EXPECT_EQ(FindingOf({{{.node = NodeId(1), .cache_bytes = 100, .log_bytes = 200}}}), "");
  EXPECT_EQ(FindingOf({{{.node = NodeId(1), .cache_bytes = 101}}}), "RES-1");
  EXPECT_EQ(FindingOf({{{.node = NodeId(1), .log_bytes = 201}}}), "RES-2");
}

TEST(Resources, ARunningNodeMustCatchUp) {
  const auto finding = [](std::uint64_t behind, bool is_running) {
    const std::tuple log{GroupId(0), 0u, OriginId()};
    std::vector<std::vector<Sample>> rounds;
    for (std::uint64_t front = 10; front < 20; ++front) {
      rounds.push_back(
          {{.node = NodeId(1), .positions = {{log, front}}},
           {.node = NodeId(2), .is_running = is_running, .positions = {{log, front - behind}}}});
    }
    return FindingOf(rounds);
  };
  EXPECT_EQ(finding(1, true), "");
  EXPECT_EQ(finding(2, true), "RES-3");
  EXPECT_EQ(finding(2, false), "");
}

RunResult Passing(const std::string& body) {
  const Scenario scenario =
      ParseScenario(absl::StrCat(R"({"format":1,"about":"A test.",)", body, "}"), "test.json")
          .value();
  RunResult result = RunOnce(scenario, Draw(scenario, 1), 1, {});
  EXPECT_EQ(result.verdict, Verdict::kPass) << (result.violation ? result.violation->what : "");
  return result;
}

// The link carries about 12 values a second, and each takes a fifth of the election timeout.
TEST(Resources, OverloadKeepsThroughputAndLeaders) {
  const auto run = [](int clients, const char* horizon = "10s") {
    return Passing(absl::StrCat(R"("time":{"serve":"0s","horizon":")", horizon, R"("},
      "network":{"bandwidth":"1600KiB"},"workload":{"rate":"200/s","keys":4,"value_bytes":"128KiB",
      "timeout":"5s","sessions":0,"ops":{"put":1},"clients":)",
                                clients, "}"));
  };
  RunResult peak = run(4);
  RunResult overload = run(24);
  EXPECT_GT(peak.operations["ok"], 90u);
  EXPECT_LT(peak.operations["ok"], 140u);
  EXPECT_GT(overload.operations["ok"], peak.operations["ok"] * 8 / 10);
  // A new cluster splits no message until it has agreed on its version.
  EXPECT_EQ(overload.marks["leader.changed"], run(24, "2s").marks["leader.changed"]);
  EXPECT_GT(overload.marks["link.message_split"], 0u);
}

TEST(Resources, AShortAbsenceNeedsNoSnapshot) {
  const auto snapshots = [](int keep_lagging) {
    return Passing(
               absl::StrCat(
                   R"("time":{"horizon":"6s"},"workload":{"rate":"100/s","timeout":"100ms","ops":{"put":1}},
      "schedule":[{"at":"2s","do":"crash","node":"$leader","for":"3s"}],
      "cluster":{"options":{"snapshot_every":10,"log_keep":5,"log_keep_lagging":)",
                   keep_lagging, "}}"))
        .marks["snapshot.installed"];
  };
  EXPECT_EQ(snapshots(1000), 0u);
  EXPECT_GT(snapshots(20), 0u);
}

// The node is away for some tens of writes of 1 KiB, and for much longer than `max_absence_timeouts`.
TEST(Resources, ALongAbsenceNeedsASnapshotOnlyIfThatIsSmaller) {
  const auto snapshots = [](int keys) {
    return Passing(absl::StrCat(R"("time":{"horizon":"16s"},
      "schedule":[{"at":"11s","do":"crash","node":"$leader","for":"4s"}],
      "cluster":{"options":{"snapshot_every":4,"log_keep":2,"log_keep_lagging":1000,"max_absence_timeouts":2}},
      "workload":{"rate":"10/s","timeout":"100ms","ops":{"put":1},"skew":0,"value_bytes":"1KiB","keys":)",
                                keys, "}"))
        .marks["snapshot.installed"];
  };
  EXPECT_EQ(snapshots(1000), 0u);
  EXPECT_GT(snapshots(2), 0u);
}

TEST(Resources, DeletesFreeAFullDisk) {
  RunResult result = Passing(R"("time":{"horizon":"30s"},"disk":{"capacity":"64KiB"},
    "cluster":{"options":{"log_budget_bytes":"16KiB","session_window":2}},
    "workload":{"rate":"60/s","keys":60,"skew":0,"value_bytes":"1KiB","ops":{"put":4,"delete":1}})");
  EXPECT_GT(result.marks["disk.deleted_when_full"], 10u);
  EXPECT_GT(result.injected["disk.filled"], 3u) << "each of the three disks fills up again";
}

// The twelve namespaces are created in the first three quarters of the run.
TEST(Resources, LeadersAreRebalancedUnlessPinned) {
  std::string namespaces;
  std::string pins;
  for (int number = 1; number <= 12; ++number) {
    const std::string name = absl::StrCat("\"ns", number, "\"");
    const char* const comma = number == 1 ? "" : ",";
    absl::StrAppend(&namespaces, comma, "{\"name\":", name, "}");
    absl::StrAppend(&pins, comma, R"({"at":"52s","do":"transfer","to":1,"namespace":)", name, "}");
  }
  const auto transfers = [&](const std::string& schedule) {
    const std::string settings =
        R"("time":{"horizon":"60s"},"workload":{"rate":"10/s","ops":{"put":1}},
      "cluster":{"options":{"rebalance_every":"250ms"},"late_namespaces":1,"namespaces":[)";
    return Passing(absl::StrCat(settings, namespaces, "]},\"schedule\":[", schedule, "]"))
        .marks["transfer.for_balance"];
  };
  const auto baseline = transfers("");
  EXPECT_LE(transfers(pins), baseline + 2) << "only those that node 1 led already may move";
  // Elections end the pins, and the restarted node leads nothing.
  EXPECT_GE(transfers(pins + R"(,{"at":"53s","do":"crash","node":1,"for":"3s"})"), baseline + 3);
}

}  // namespace
}  // namespace quorate::sim::world_resources_test
