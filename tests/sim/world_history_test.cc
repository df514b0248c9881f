// A new cluster that is forced from a node's stores gives out no revision that the old cluster may have used.
#include <gtest/gtest.h>

#include "sim/history/reference_model.h"
#include "sim/scenario/scenario.h"
#include "sim/world/run.h"
#include "sim/world/world.h"
#include "storage/recovery/alone.h"
#include "tests/cluster/lone_node.h"

namespace quorate::sim::world_history_test {
namespace {

const char* const kLeasedWrites = R"({"format":1,"about":"Clients write to a history.",
  "time":{"horizon":"2s"},
  "cluster":{"nodes":3,"options":{"heartbeat":"50ms","election_timeout":["150ms","300ms"],"snapshot_every":20}},
  "workload":{"clients":1,"rate":"5/s","connections":{"clients":3,"gap":["1ms","100ms"],
    "ops":{"configure_history":1,"history_write":20,"grant_lease":2,"compact":1}}}})";

TEST(ForcedCluster, RestartsTheHistoryAboveEveryLostRevision) {
  const Scenario scenario = ParseScenario(kLeasedWrites, "leased_writes.json").value();
  for (std::uint64_t seed = 1; seed <= 3; ++seed) {
    SCOPED_TRACE(seed);
    const RunConfig config = Draw(scenario, seed);
    World world(config, seed, RunSettings{});
    const RunGuard guard(world.shared().marks);
    Identity was;
    KvImage log_image;
    KvImage map_image;
    world.RunUntil([&] {
      if (!log_image.empty() || world.shared().now() < 1'500'000'000) return;
      const Machine& machine = *world.machines()[1];
      was = machine.replica()->identity();
      log_image = machine.disk().log.DurableImage();
      map_image = machine.disk().map.DurableImage();
    });
    ASSERT_FALSE(world.shared().verdicts.found());
    const HistoryState& lost = world.shared().serial.model(kDefaultNamespace)->history().now();
    ASSERT_TRUE(lost.is_on());

    MemKv log(log_image);
    MemKv map(map_image);
    MemKv new_log;
    MemKv new_map;
    Identity is = was;
    ++is.cluster;
    ASSERT_TRUE(GoOnAlone({log, map}, was, {new_log, new_map}, is).ok());
    LoneNode node(new_log, new_map, is, config.cluster.options, nullptr, LoneNode::Disk::kRestored);
    node.Run(Seconds(2));
    const StateMachine& machine = *node.host().machine(kDefaultNamespace);
    ASSERT_NE(machine.history(), nullptr);
    EXPECT_GT(machine.history()->floor, lost.revision + 1);
    EXPECT_EQ(machine.RecomputeDigest().value(), machine.digest());
  }
}

}  // namespace
}  // namespace quorate::sim::world_history_test
