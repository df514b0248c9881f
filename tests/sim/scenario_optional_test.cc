// Parts of a scenario that only some runs have.
#include <gtest/gtest.h>

#include <set>
#include <string>

#include "sim/scenario/scenario.h"

namespace quorate::sim::scenario_optional_test {
namespace {

absl::StatusOr<Scenario> Parse(const std::string& members) {
  return ParseScenario(R"({"format":1,"about":"Test.",)" + members + "}", "test.json");
}

TEST(OptionalEntry, IsOmittedFromItsShareOfRunsIndependentlyOfOthers) {
  const Scenario scenario = Parse(R"("schedule":[{"at":"1s","off":0.75,"do":"heal"},
      {"at":"2s","off":0.75,"do":"heal"},{"at":"3s","do":"heal"}])")
                                .value();
  std::multiset<std::size_t> sizes;
  for (std::uint64_t seed = 0; seed < 1'600; ++seed)
    sizes.insert(Draw(scenario, seed).schedule.size());
  EXPECT_EQ(sizes.count(0), 0U);
  EXPECT_NEAR(static_cast<double>(sizes.count(1)), 900, 80);
  EXPECT_NEAR(static_cast<double>(sizes.count(3)), 100, 40);
}

TEST(OptionalEntry, IsOmittedFromRunsThatLackOneOfItsNodes) {
  const Scenario scenario = Parse(R"("cluster":{"nodes":{"one_of":[1,3,5]}},"schedule":[
      {"at":"1s","off":0,"do":"pause","node":3},{"at":"1s","off":0,"do":"cut","links":["n4>n1"]}])")
                                .value();
  for (std::uint64_t seed = 0; seed < 30; ++seed) {
    const RunConfig config = Draw(scenario, seed);
    EXPECT_EQ(static_cast<std::int64_t>(config.schedule.size()), config.cluster.nodes / 2);
  }
}

TEST(OptionalEntry, MayNotNameANodeThatNoRunHas) {
  EXPECT_EQ(Parse(R"("schedule":[{"at":"1s","off":0.5,"do":"pause","node":4}])").status().message(),
            "test.json: schedule[0].node: node 4 of 3");
  EXPECT_EQ(Parse(R"("schedule":[{"at":"1s","off":2,"do":"heal"}])").status().message(),
            "test.json: schedule[0].off: must be between 0 and 1");
}

TEST(QuietWindows, MayBeDrawnAsNever) {
  EXPECT_TRUE(Parse(R"("time":{"quiet":{"every":{"one_of":["never","2s"]},"for":"1s"}})").ok());
  EXPECT_FALSE(Parse(R"("time":{"quiet":{"every":{"one_of":["never","1s"]},"for":"1s"}})").ok());
}

}  // namespace
}  // namespace quorate::sim::scenario_optional_test
