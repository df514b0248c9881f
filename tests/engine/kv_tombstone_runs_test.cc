// Ranges of an eventual namespace skip the tombstones that they have passed before, and never a row.
#include <gtest/gtest.h>

#include <algorithm>
#include <random>
#include <set>

#include "absl/strings/str_cat.h"
#include "engine/base/glob.h"
#include "tests/engine/kv_testing.h"

namespace quorate::kv_tombstone_runs_test {
namespace {

class CountingMap : public FakeMap {
 public:
  absl::StatusOr<MapPage> Scan(const MapSpace& space, Table table, std::string_view from,
                               std::optional<std::string_view> to, MapLimit limit) const override {
    absl::StatusOr<MapPage> page = FakeMap::Scan(space, table, from, to, limit);
    if (page.ok()) scanned_rows += page->rows.size();
    return page;
  }
  bool LendRows(const MapSpace& space, std::string_view from, std::string_view to,
                WantedKeys is_wanted, RowVisitor visit) const override {
    const MapPage page =
        FakeMap::Scan(space, Table::kRow, from, to.empty() ? std::nullopt : std::optional(to),
                      {.rows = 100'000, .bytes = 1 << 30})
            .value();
    return std::ranges::all_of(page.rows, [&](const MapRow& row) {
      return row.key < cached_below && (!is_wanted(row.key) || visit(row.key, row.value));
    });
  }

  mutable std::size_t scanned_rows = 0;
  std::string cached_below;
};

struct Queue {
  explicit Queue(std::size_t page_rows) {
    KvLimits limits;
    limits.max_range_rows = page_rows;
    map.remember = false;
    machine = StateMachine::Open(map, kTestSpace, limits, {.mode = Mode::kEventual}).value();
  }
  void Write(const std::string& command) {
    const OriginSeq seq = Next(machine.merged().Of(OriginId(1)));
    const OriginEntry entry{Stamp(seq.value()),
                            machine.Prepare({0, seq.value(), 1}, command).value().writes};
    ASSERT_TRUE(machine.Merge(0, OriginId(1), seq, {&entry, 1}).ok());
  }
  OpResult Page(std::string_view from, std::string_view to = "", std::uint64_t date_ms = 0) const {
    const Txn txn{.compares = {}, .then = {RangeOp{from, to, 1}}, .otherwise = {}};
    return machine.Answer(txn, date_ms).value().results.at(0);
  }
  // The first key, over as many pages as it takes; empty: there is none.
  std::string Head(std::string_view from, std::string_view to = "",
                   std::uint64_t date_ms = 0) const {
    OpResult page = Page(from, to, date_ms);
    while (page.rows.empty() && page.value) page = Page(*page.value, to, date_ms);
    return page.rows.empty() ? "" : page.rows[0].key;
  }

  CountingMap map;
  StateMachine machine;
};

std::string Job(std::size_t number) { return absl::StrCat("q:", 100'000 + number); }

TEST(TombstoneRunsTest, AConsumerPassesEachTombstoneOnce) {
  Queue queue(1000);
  for (std::size_t i = 0; i < 5000; ++i) queue.Write(DeleteTxn(Job(i)));
  for (std::size_t i = 5000; i < 5100; ++i) queue.Write(PutTxn(Job(i), "v"));
  EXPECT_EQ(queue.Page("q:").value, Job(1000));
  queue.map.scanned_rows = 0;
  EXPECT_GT(queue.Page("q:").value, Job(1000));
  EXPECT_LT(queue.map.scanned_rows, 50U);
  EXPECT_EQ(queue.Head("q:"), Job(5000));
  for (std::size_t i = 5000; i < 5100; ++i) {
    queue.map.scanned_rows = 0;
    ASSERT_EQ(queue.Page("q:").rows.at(0).key, Job(i));
    EXPECT_LE(queue.map.scanned_rows, 10U);
    queue.Write(DeleteTxn(Job(i)));
  }
}

// Whatever is cached, the pages have each matching key once. The keys that they skip are not taken for tombstones.
TEST(TombstoneRunsTest, APatternHidesOnlyKeysThatDoNotMatch) {
  constexpr std::size_t kJobs = 600;
  const auto is_present = [](std::size_t job) { return job % 200 >= 150 || job % 50 == 1; };
  Queue queue(4);
  for (std::size_t i = 0; i < kJobs; ++i)
    queue.Write(is_present(i) ? PutTxn(Job(i), "v") : DeleteTxn(Job(i)));
  for (const std::size_t cached : {kJobs, std::size_t{170}, std::size_t{3}, std::size_t{0}}) {
    queue.map.cached_below = Job(cached);
    for (const std::string_view pattern : {"*0", "*[02468]", "*59?", "none", "*"}) {
      std::vector<std::string> expected;
      for (std::size_t i = 0; i < kJobs; ++i) {
        if (is_present(i) && MatchesGlob(pattern, Job(i))) expected.push_back(Job(i));
      }
      std::vector<std::string> found;
      std::size_t returned = 0;
      for (std::optional<std::string> from = ""; from;) {
        const RangeOp range{.from = *from, .to = "", .keys_only = true, .pattern = pattern};
        const Txn txn{.compares = {}, .then = {range}, .otherwise = {}};
        const OpResult page = queue.machine.Answer(txn).value().results.at(0);
        returned += page.rows.size();
        for (const ReplyRow& row : page.rows) {
          if (MatchesGlob(pattern, row.key)) found.push_back(row.key);
        }
        ASSERT_NE(page.value, from);
        from = page.value;
      }
      EXPECT_EQ(found, expected) << pattern << " " << cached;
      EXPECT_TRUE(returned == 0 || cached < kJobs || pattern != "none");
    }
  }
}

TEST(TombstoneRunsTest, AnExpiredRowIsNotSkippedAtAnEarlierDate) {
  Queue queue(2);
  for (std::size_t i = 0; i < 20; ++i) queue.Write(DeleteTxn(Job(i)));
  queue.Write(PutTxn(Job(10), "v", 500));
  EXPECT_EQ(queue.Head("q:", "", 600), "");
  EXPECT_EQ(queue.Head("q:", "", 400), Job(10));
}

TEST(TombstoneRunsTest, RandomWritesAndRangesAgreeWithASet) {
  for (unsigned seed = 1; seed <= 6; ++seed) {
    std::mt19937 dice(seed);
    // Some keys are longer than the bounds of a run may be.
    const auto random_key = [&dice] {
      std::string key = Job(dice() % 200);
      if (dice() % 4 == 0)
        absl::StrAppend(&key, std::string(kDefaultKvLimits.max_run_key_bytes, 'x'), dice() % 2);
      return key;
    };
    Queue queue(seed * seed);
    std::set<std::string> present;
    for (int step = 0; step < 2000; ++step) {
      const std::string key = random_key();
      if (dice() % (std::size_t{8} * seed) == 0) {
        queue.Write(PutTxn(key, "v"));
        present.insert(key);
      } else {
        queue.Write(DeleteTxn(key));
        present.erase(key);
      }
      const std::string from = random_key();
      const std::string to = random_key();
      const auto first = present.lower_bound(from);
      ASSERT_EQ(queue.Head(from, to), first != present.end() && *first < to ? *first : "")
          << seed << " " << step;
    }
  }
}

TEST(TombstoneRunsTest, TheLeastRecentlyUsedRunIsDropped) {
  TombstoneRuns runs(kDefaultKvLimits);
  for (std::size_t i = 0; i <= kDefaultKvLimits.max_tombstone_runs; ++i) {
    runs.Add(Job(2 * i), Job(2 * i + 1));
    runs.Add(Job(0), Job(1));
  }
  EXPECT_NE(runs.EndOfRunAt(Job(0)), nullptr);
  EXPECT_EQ(runs.EndOfRunAt(Job(2)), nullptr);
  EXPECT_NE(runs.EndOfRunAt(Job(4)), nullptr);
}

}  // namespace
}  // namespace quorate::kv_tombstone_runs_test
