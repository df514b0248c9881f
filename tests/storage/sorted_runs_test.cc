// SortedRuns against a map, with keys that differ early, late, or only in their length.
#include "storage/state/sorted_runs.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstddef>
#include <deque>
#include <map>
#include <optional>
#include <random>
#include <string>

namespace quorate::sorted_runs_test {
namespace {

class Table {
 public:
  void Add(const std::string& key, std::size_t max_unsorted_rows) {
    const std::size_t footprint = PackedRow::FootprintOf(key.size());
    if (chunks_.empty() || !chunks_.back().HasSpaceFor(footprint))
      chunks_.emplace_back(kMaxChunkBytes);
    const PackedRow& row = chunks_.back().Append(key, 0, std::nullopt, footprint);
    runs_.Add(row, max_unsorted_rows);
    model_[key] = &row;
  }
  void Erase(const std::string& from, const std::string& to) {
    runs_.Erase(from, to);
    model_.erase(model_.lower_bound(from), model_.lower_bound(to));
  }
  bool MatchesFrom(const std::string& key) {
    SortedRuns::Cursor at = runs_.From(key);
    for (auto row = model_.lower_bound(key); row != model_.end(); ++row, at.Next()) {
      if (at.row() != row->second) return false;
    }
    return at.row() == nullptr;
  }

 private:
  std::deque<RowChunk> chunks_;
  SortedRuns runs_{"t"};
  std::map<std::string, const PackedRow*> model_;
};

TEST(SortedRuns, ShowTheNewestRowOfEachKeyInOrder) {
  for (unsigned seed = 0; seed < 100; ++seed) {
    std::mt19937 random(seed);
    const auto draw_key = [&] {
      const std::string middle(random() % 3 * 15, seed % 2 == 0 ? '\0' : 'm');
      return "t" + middle + std::to_string(random() % 40) + std::string(random() % 2, '\0');
    };
    Table table;
    for (int step = 0; step < 1000; ++step) {
      table.Add(draw_key(), 1 + seed % 20);
      if (random() % 100 == 0) {
        const std::string from = draw_key();
        table.Erase(random() % 8 == 0 ? "s" : from,
                    random() % 8 == 0 ? "u" : std::max(from, draw_key()));
      }
      ASSERT_TRUE(random() % 30 != 0 || table.MatchesFrom(draw_key())) << seed << ' ' << step;
    }
    EXPECT_TRUE(table.MatchesFrom("") && table.MatchesFrom("u")) << seed;
  }
}

TEST(SortedRuns, HoldMoreRowsThanOneMergeMayMake) {
  Table table;
  for (int row = 0; row < 140'000; ++row) table.Add("t" + std::to_string(100'000 + row), 2048);
  for (int row = 0; row < 200'000; ++row)
    table.Add("t" + std::to_string(100'000 + row * 7919 % 190'000), 2048);
  EXPECT_TRUE(table.MatchesFrom(""));
}

}  // namespace
}  // namespace quorate::sorted_runs_test
