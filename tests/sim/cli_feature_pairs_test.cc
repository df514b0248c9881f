// Which features met in one run: in a suite, and across its shards.
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>
#include <string>
#include <utility>
#include <vector>

#include "sim/cli/feature_meetings.h"
#include "sim/cli/merge.h"
#include "sim/cli/report.h"
#include "sim/cli/shard_report.h"

namespace quorate::sim::cli_feature_pairs_test {
namespace {

using Json = nlohmann::json;

TEST(FeaturesOfRun, AreThoseThatHappened) {
  RunResult result;
  result.injected = {{"disk.full", 0}, {"scheduled.crash", 1}, {"outside.dead", 1}};
  result.operations = {{"ok", 3}, {"ok.cas", 3}, {"members_changed", 1}};
  result.marks = {{"burst.paused", 2}, {"read.follower", 1}, {"snapshot.installed", 1}};
  EXPECT_EQ(FeaturesOfRun(result),
            (std::vector<std::string>{"burst.paused", "op.cas", "op.replace_member",
                                      "process.crash", "snapshot.installed"}));
}

// Shard 0 has a crash with a full disk, shard 1 a crash with a pause.
Json ShardOf(std::uint64_t index) {
  Summary summary({ParseScenario(R"({"format":1,"about":"Test."})", "test.json").value()}, {}, 2);
  summary.set_shard({index, 2});
  RunRecord record;
  record.number = record.seed = index;
  record.result.verdict = Verdict::kPass;
  record.result.injected = {
      {"process.crash", 1}, {"disk.full", 1 - index}, {"process.pause", index}};
  summary.Add(record);
  return Json::parse(RenderJson(summary, 0));
}

Summary Merged(const Json& a, const Json& b) {
  return Summary(
      Merge({ParseShardReport("a", a.dump()).value(), ParseShardReport("b", b.dump()).value()})
          .value());
}

TEST(FeaturePairsReport, FeaturesOfDifferentShardsHaveNotMet) {
  const Summary merged = Merged(ShardOf(0), ShardOf(1));
  EXPECT_EQ(Json::parse(RenderJson(merged, 0))["feature_pairs"],
            Json::parse(R"({"features":["disk.full","process.crash","process.pause"],"pairs":3,
                "pairs_met":2,"never_met":[["disk.full","process.pause"]]})"));
  EXPECT_NE(RenderTable(merged, 0).find("met in one run: 2 of 3\n"
                                        "  never met  disk.full and process.pause\n"),
            std::string::npos);
}

TEST(FeaturePairsReport, ShardsWithoutTheRecordMergeAndClaimNothing) {
  for (const std::uint64_t old : {0U, 1U}) {
    Json without = ShardOf(old);
    without.erase("feature_pairs");
    without["shard"].erase("features_met");
    const Summary merged = Merged(without, ShardOf(1 - old));
    EXPECT_EQ(merged.runs().size(), 2U);
    EXPECT_TRUE(Json::parse(RenderJson(merged, 0))["feature_pairs"].is_null());
    EXPECT_EQ(RenderTable(merged, 0).find("met in one run"), std::string::npos);
  }
}

TEST(FeaturePairsReport, ACorruptRecordIsRefused) {
  for (const char* row : {"1", "111", "1x", "10", "01"}) {
    Json shard = ShardOf(0);
    shard["shard"]["features_met"]["disk.full"] = row;
    EXPECT_FALSE(ParseShardReport("a", shard.dump()).ok()) << row;
  }
}

}  // namespace
}  // namespace quorate::sim::cli_feature_pairs_test
