#include "tools/cli/bench_data.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <set>
#include <vector>

namespace quorate::cli {
namespace {

// How often each key is chosen.
std::vector<int> CountKeys(const BenchDataOptions& options, std::uint64_t draws) {
  BenchData data(options);
  std::vector<int> counts(options.keys);
  for (std::uint64_t i = 0; i < draws; ++i) ++counts.at(data.NextKey());
  return counts;
}

TEST(BenchData, PreloadVisitsEveryKeyOnce) {
  for (std::uint64_t keys = 1; keys <= 300; ++keys) {
    EXPECT_EQ(CountKeys({.keys = keys, .distribution = KeyDistribution::kEachOnce}, keys),
              std::vector<int>(keys, 1));
  }
}

TEST(BenchData, UniformKeysAreEquallyLikely) {
  for (const int count : CountKeys({.keys = 10}, 100'000)) EXPECT_NEAR(count, 10'000, 500);
}

TEST(BenchData, ZipfianRanksFollowThePowerLaw) {
  constexpr std::uint64_t kDraws = 100'000;
  const ZipfianRanks ranks;
  for (const std::uint64_t top : {1U, 2U, 100U, 100'000U}) {
    double weight = 0;
    for (std::uint64_t rank = 1; rank <= top; ++rank) weight += std::pow(rank, -0.99);
    double hits = 0;
    for (std::uint64_t i = 0; i < kDraws; ++i) hits += ranks.Rank(Mix(i)) < top ? 1 : 0;
    EXPECT_NEAR(hits / kDraws, weight / 26.469, 0.01) << "the first " << top << " ranks";
  }
}

TEST(BenchData, ThePopularKeyIsScrambledAndTheSameForAllSeeds) {
  std::set<std::ptrdiff_t> popular;
  for (const std::uint64_t seed : {1U, 2U, 3U}) {
    const std::vector<int> counts = CountKeys(
        {.keys = 20'000, .distribution = KeyDistribution::kZipfian, .seed = seed}, 50'000);
    const auto most = std::ranges::max_element(counts);
    EXPECT_NEAR(*most / 50'000.0, 0.038, 0.004);
    popular.insert(most - counts.begin());
  }
  EXPECT_EQ(popular.size(), 1U);
  EXPECT_FALSE(popular.contains(0));
}

TEST(BenchData, OnlyTheSameSeedRepeatsKeys) {
  const auto keys_of = [](std::uint64_t seed) {
    BenchData data({.keys = std::uint64_t{1} << 60, .seed = seed});
    std::set<std::uint64_t> keys;
    for (int i = 0; i < 100; ++i) keys.insert(data.NextKey());
    return keys;
  };
  EXPECT_EQ(keys_of(1), keys_of(1));
  std::set<std::uint64_t> both = keys_of(1);
  both.merge(keys_of(2));
  EXPECT_EQ(both.size(), 200U);
}

TEST(BenchData, ValuesAreOneRepeatedByteByDefault) {
  EXPECT_EQ(BenchData({.value_bytes = 5}).NextValue(), "vvvvv");
  EXPECT_EQ(BenchData({.value_bytes = 0, .random_percent = 100}).NextValue(), "");
}

TEST(BenchData, ExactlyTheRandomShareOfAValueVaries) {
  BenchData data({.value_bytes = 42, .random_percent = 50});
  std::vector<std::set<char>> seen(42);
  for (int i = 0; i < 100; ++i) {
    const std::string_view value = data.NextValue();
    ASSERT_EQ(value.size(), seen.size());
    for (std::size_t at = 0; at < value.size(); ++at) seen[at].insert(value[at]);
  }
  for (std::size_t at = 0; at < 21; ++at) EXPECT_GT(seen[at].size(), 50U);
  for (std::size_t at = 21; at < 42; ++at) EXPECT_EQ(seen[at], std::set<char>{'v'});
}

TEST(BenchData, ChancesMatchTheirPercentage) {
  BenchData data({});
  int reads = 0;
  for (int i = 0; i < 100'000; ++i) reads += data.NextChance(kYcsbBReadPercent) ? 1 : 0;
  EXPECT_NEAR(reads, 95'000, 300);
}

}  // namespace
}  // namespace quorate::cli
