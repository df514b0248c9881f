// The weights of a suite's files and its pairs of step and fault, also across shards.
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "sim/cli/file_order.h"
#include "sim/cli/merge.h"
#include "sim/cli/report.h"
#include "sim/cli/shard_report.h"
#include "sim/scenario/text.h"

namespace quorate::sim::cli_aimed_test {
namespace {

std::vector<Scenario> FilesWith(const std::vector<int>& weights) {
  std::vector<Scenario> files;
  files.reserve(weights.size());
  for (const int weight : weights) {
    const std::string text = Cat(R"({"format":1,"about":"Test.","weight":)", weight, "}");
    files.push_back(ParseScenario(text, Cat(files.size(), ".json")).value());
  }
  return files;
}

std::string OrderOf(const std::vector<int>& weights) {
  const FileOrder order(FilesWith(weights));
  std::string files;
  for (std::uint64_t number = 0; number < 14; ++number) files += Cat(order.FileOf(number));
  return files;
}

TEST(FileOrder, EqualFilesTakeTurns) { EXPECT_EQ(OrderOf({3, 3, 3}), "01201201201201"); }

TEST(FileOrder, EachFileRunsOnceAndThenByItsWeight) {
  EXPECT_EQ(OrderOf({4, 1, 2}), "01200200120020");
}

std::string ShardOf(std::uint64_t index) {
  const std::vector<Scenario> files = FilesWith({3, 1});
  Summary summary(files, {}, 4);
  summary.set_shard({index, 2});
  for (const std::uint64_t number : {index, index + 2}) {
    RunRecord record;
    record.number = record.seed = number;
    record.file = FileOrder(files).FileOf(number);
    record.result.verdict = Verdict::kPass;
    record.result.aimed = {{"a.x crash", 1}, {"a.x cut", index}, {"a.x wipe", 0}, {"a.y cut", 0}};
    summary.Add(record);
  }
  return RenderJson(summary, 0);
}

TEST(AimedReport, ShardsAddUp) {
  const Summary merged(
      Merge({ParseShardReport("a", ShardOf(0)).value(), ParseShardReport("b", ShardOf(1)).value()})
          .value());
  EXPECT_EQ(merged.runs().at(3).file, 0U);
  EXPECT_EQ(nlohmann::json::parse(RenderJson(merged, 0))["aimed"].dump(),
            R"({"a.x crash":4,"a.x cut":2,"a.x wipe":0,"a.y cut":0})");
  const std::string table = RenderTable(merged, 0);
  EXPECT_NE(table.find("2 of 4 pairs of step and fault or command reached, at 1 of 2 steps"),
            table.npos);
  EXPECT_NE(table.find("2 of 3: all but wipe\n"), table.npos);
}

TEST(AimedReport, ACorruptWeightIsRefused) {
  for (const std::uint64_t weight : {std::uint64_t{0}, kMaxWeight + 1}) {
    nlohmann::json shard = nlohmann::json::parse(ShardOf(0));
    shard["shard"]["files"][0]["weight"] = weight;
    EXPECT_FALSE(ParseShardReport("a", shard.dump()).ok()) << weight;
  }
}

}  // namespace
}  // namespace quorate::sim::cli_aimed_test
