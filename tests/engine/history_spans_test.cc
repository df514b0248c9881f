// A history in spans answers as plain copies of its keys do: with large values, both layouts, and trims inside a batch.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "engine/history/changes.h"
#include "engine/history/index_cache.h"
#include "engine/history/key_counts.h"
#include "engine/history/request.h"
#include "tests/engine/kv_testing.h"

namespace quorate::history::history_spans_test {
namespace {

using Keys = std::map<std::string, std::string>;

Entry EntryOf(const Steps& steps) { return CommandEntry(OpsTxn({HistoryOpOf(steps)})); }

// Counts the reads of the spans' indexes.
class CountingMap final : public FakeMap {
 public:
  explicit CountingMap(const FakeMap& rows) : FakeMap(rows) { gets = 0; }

  absl::StatusOr<MapPage> Scan(const MapSpace& space, Table table, std::string_view from,
                               std::optional<std::string_view> to, MapLimit limit) const override {
    absl::StatusOr<MapPage> page = FakeMap::Scan(space, table, from, to, limit);
    if (table != Table::kChangeIndex) return page;
    if (++seeks == failing_seek) return failure;
    index_rows += page->rows.size();
    return page;
  }

  std::size_t failing_seek = 0;
  absl::Status failure;
  mutable std::size_t seeks = 0;
  mutable std::size_t index_rows = 0;
};

class HistorySpans : public ::testing::Test {
 protected:
  void Do(const Step& step) { bed_.ApplyOne(EntryOf({step})); }
  const State& state() const { return *bed_.machine.history(); }
  std::int64_t revision() const { return Signed(bed_.machine.revision()); }
  std::size_t Stored(Table table) const {
    return bed_.map.Scan(kTestSpace, table, "", std::nullopt, {SIZE_MAX, SIZE_MAX})->rows.size();
  }

  Keys KeysAt(const KeyRange& range, std::int64_t at) const {
    const Txn read{.compares = {}, .then = {HistoryOpOf(Read{range, at})}, .otherwise = {}};
    Result result;
    EXPECT_TRUE(Decode(bed_.machine.Answer(read)->results.at(0).value.value_or(""), result));
    Keys keys;
    for (const KeyValue& row : result.steps.at(0).rows) keys[row.key] = row.value;
    return keys;
  }

  // One revision, of one or two keys.
  Entry AnyWrite() {
    Keys keys = copies_.rbegin()->second;
    const std::string first = KeyOf(dice_.Roll(kKeys));
    const std::string second = KeyOf(dice_.Roll(kKeys));
    const std::string value = dice_.Text(dice_.OneIn(3) ? 1'200 : 4);
    Steps steps{If{.then_steps = 1}, Write{first, value}};
    keys[first] = value;
    if (second != first && dice_.OneIn(2)) {
      steps = {If{.then_steps = 2}, Write{first, value}, Erase{{second}}};
      keys.erase(second);
    }
    copies_[copies_.rbegin()->first + 1] = std::move(keys);
    return EntryOf(steps);
  }

  void ExpectReadsAt(std::int64_t at) {
    const Keys& expected = copies_.at(at);
    ASSERT_EQ(KeysAt({"k", kNoUpperBound}, at), expected) << at;
    for (std::uint64_t number = 0; number < kKeys; ++number) {
      const std::string key = KeyOf(number);
      ASSERT_EQ(KeysAt({key}, at),
                expected.contains(key) ? (Keys{{key, expected.at(key)}}) : Keys())
          << at;
    }
    for (const std::string from : {"k", "k2", "k6", "k1"})
      ASSERT_EQ(CountFrom(from, at), std::distance(expected.lower_bound(from), expected.end()))
          << at;
  }

  std::int64_t CountFrom(const std::string& from, std::int64_t at) {
    KeyCounts::Progress progress;
    std::optional<std::int64_t> count;
    for (count_calls_ = 0; !count; ++count_calls_)
      count = counts_.Count(bed_.machine.stored(), {from, "l"}, at, {3, 5'000}, progress).value();
    return *count;
  }

  // Replaying them leads from one copy to the last.
  void ExpectChangesAfter(std::int64_t at, IndexCache* cache = nullptr) {
    Keys keys = copies_.at(at);
    const auto all = [](std::string_view /*key*/) { return Interest::kRowAndPrevious; };
    for (std::int64_t from = at + 1; from <= revision();) {
      const StoredState stored = bed_.machine.stored();
      const ChangeQuery query{from, revision(), {7, 5'000}, all};
      const ChangePage page =
          (cache == nullptr ? ReadChanges(stored, query) : ReadChanges(stored, query, *cache))
              .value();
      for (const SharedChange& change : page.changes) {
        const auto before = keys.extract(change->row.key);
        ASSERT_EQ(change->previous.has_value(), !before.empty());
        ASSERT_EQ(change->previous.value_or(KeyValue{}).value,
                  before.empty() ? "" : before.mapped());
        if (!change->is_delete) keys[change->row.key] = change->row.value;
      }
      from = page.next;
      ASSERT_EQ(keys, copies_.at(from - 1));
    }
  }

  void ExpectASnapshotCarriesIt() {
    const std::unique_ptr<MapReader> pinned = bed_.map.Pin(kTestSpace).value();
    FakeMap copy;
    for (StateMachine::Chunk chunk; !chunk.last;) {
      chunk = StateMachine::ReadChunk(*pinned, chunk.next, 3'000).value();
      auto check = StateMachine::WriteChunk(copy, kTestSpace, bed_.machine.applied(),
                                            chunk.rows.bytes(), chunk.last);
      ASSERT_EQ(check.status(), absl::OkStatus());
      if (std::optional<StateCheck>& last = *check) {
        ASSERT_TRUE(last->GoOn(copy, SIZE_MAX).value());
      }
    }
  }

  static std::string KeyOf(std::uint64_t number) {
    return "k" + std::string(number % 3, '\0') + std::to_string(number / 3);
  }

  static constexpr std::uint64_t kKeys = 24;
  Bed bed_;
  Dice dice_{1};
  KeyCounts counts_{1 << 20};
  int count_calls_ = 0;
  std::map<std::int64_t, Keys> copies_{{1, {}}};
};

TEST_F(HistorySpans, ReadsWatchesAndCountsMatchCopiesOfTheKeys) {
  Do(Configure{.max_revisions = 120, .max_bytes = 0});
  IndexCache cache(1 << 20);  // mostly outdated
  for (int round = 0; round < 400; ++round) {
    if (round % 10 == 0) cache.Clear();
    std::vector<Entry> batch;
    for (std::uint64_t writes = dice_.Roll(6); writes > 0; --writes) {
      batch.push_back(AnyWrite());
      if (dice_.OneIn(6)) batch.push_back(EntryOf({Trim{1 + dice_.Roll(12)}}));
    }
    if (round == 25) batch.push_back(EntryOf({StartSpans{3}}));
    if (round == 200)
      batch.push_back(EntryOf({Configure{.max_revisions = 0, .max_bytes = 30'000}}));
    if (round > 100 && dice_.OneIn(30))
      batch.push_back(EntryOf({Compact{revision() - static_cast<std::int64_t>(dice_.Roll(40))}}));
    bed_.ApplyAll(batch);
    if (dice_.OneIn(10)) bed_.Reopen();
    ASSERT_EQ(revision(), copies_.rbegin()->first);
    ASSERT_NO_FATAL_FAILURE(bed_.ExpectDigestFromScratch());
    const std::int64_t oldest = std::max<std::int64_t>(state().floor, 1);
    const auto kept = static_cast<std::uint64_t>(revision() + 1 - oldest);
    for (const std::int64_t at : {oldest, oldest + static_cast<std::int64_t>(dice_.Roll(kept))}) {
      ASSERT_NO_FATAL_FAILURE(ExpectReadsAt(at));
      ASSERT_NO_FATAL_FAILURE(ExpectChangesAfter(at));
      ASSERT_NO_FATAL_FAILURE(ExpectChangesAfter(at, &cache));
    }
    if (round % 20 == 6) {
      ASSERT_NO_FATAL_FAILURE(ExpectASnapshotCarriesIt());
    }
  }
  EXPECT_EQ(state().spans.single_bytes, 0U);
  EXPECT_GT(state().spans.open.first, 900);
}

TEST_F(HistorySpans, OnlyTheFirstPageOfAnOldListUndoesTheLaterChanges) {
  Do(Configure{});
  for (const char* const key : {"k1", "k2", "k3", "k4"}) Do(Write{key, "v"});
  const std::int64_t listed_at = revision();
  Do(Erase{{"k2"}});
  for (int write = 0; write < 300; ++write) Do(Write{"k5", "v"});
  EXPECT_EQ(CountFrom("k", listed_at), 4);
  EXPECT_GT(count_calls_, 20);
  EXPECT_EQ(CountFrom("k3", listed_at), 2);
  EXPECT_EQ(count_calls_, 1);
}

TEST_F(HistorySpans, AtItsRetentionAHistoryLosesOnlyWholeSpans) {
  Do(Configure{.max_revisions = 400, .max_bytes = 0});
  Do(StartSpans{1});
  int trims = 0;
  for (int write = 0; write < 1'000; ++write) {
    bed_.ApplyOne(AnyWrite());
    if (!state().NeedsTrim(revision())) continue;
    Do(Trim{5});  // too few to remove a span's changes one by one
    ++trims;
    ASSERT_FALSE(state().NeedsTrim(revision()));
    ASSERT_GE(revision() + 1 - state().floor, 400);
    ASSERT_EQ(Stored(Table::kHistory), 20U);
  }
  EXPECT_EQ(trims, 29);
}

TEST_F(HistorySpans, ACompactionFreesTheIndexOfAnUnlimitedHistory) {
  Do(Configure{.max_revisions = 0, .max_bytes = 0});
  Do(StartSpans{10});
  for (int write = 0; write < 600; ++write) {
    Do(Write{"k", std::string(write % 2 == 0 ? 1 : 1'000, 'v')});
    if (write % 20 != 19) continue;
    Do(Compact{revision()});
    while (state().NeedsTrim(revision())) Do(Trim{4});
    ASSERT_EQ(Stored(Table::kChanges), 1U);
    ASSERT_EQ(state().bytes, 2 + kBytesPerChange);
    ASSERT_LE(Stored(Table::kChangeIndex), 20U);
  }
  bed_.ExpectDigestFromScratch();
}

// Keys are created in rising, falling or random order, and deleted many spans later in random order.
class CatchUpOverDeletedKeys : public HistorySpans,
                               public ::testing::WithParamInterface<std::size_t> {
 protected:
  void SetUp() override {
    bed_.map.remember = false;
    Do(Configure{.max_revisions = 2 * kPods, .max_bytes = 0});
    Do(StartSpans{1});
    for (std::size_t i = 0; i < kPods; ++i) Do(Write{Pod(i * GetParam()), Pod(i * GetParam())});
    for (std::size_t i = 0; i < kPods; ++i) Do(Erase{{Pod(i * 733)}});
  }
  static std::string Pod(std::size_t number) {
    return "pods/" + std::to_string(10'000 + number % kPods);
  }

  absl::Status CatchUp(const CountingMap& map, IndexCache& cache) {
    const auto all = [](std::string_view /*key*/) { return Interest::kRow; };
    const StoredState stored{map, kTestSpace, bed_.machine.stored().meta, kDefaultKvLimits};
    for (std::int64_t from = 2; from <= revision();) {
      const std::size_t rows_before = map.index_rows;
      const auto page = ReadChanges(stored, {from, revision(), {kPageRows, 1 << 20}, all}, cache);
      if (!page.ok()) return page.status();
      for (const SharedChange& change : page->changes) {
        EXPECT_EQ(change->position, from++);
        EXPECT_EQ(change->row.value, change->is_delete ? "" : change->row.key);
      }
      if (page->next != from) return absl::InternalError("a change is missing");
      max_page_index_rows_ = std::max(max_page_index_rows_, map.index_rows - rows_before);
    }
    return absl::OkStatus();
  }

  static constexpr std::size_t kPods = 2'000;
  static constexpr std::size_t kPageRows = 200;
  std::size_t max_page_index_rows_ = 0;
};

TEST_P(CatchUpOverDeletedKeys, ReadsEachIndexRowOnceAndOneChangeForEachPut) {
  const CountingMap map(bed_.map);
  IndexCache cache(1 << 20);
  ASSERT_EQ(CatchUp(map, cache), absl::OkStatus());
  EXPECT_LE(map.index_rows, 2 * kPods);
  EXPECT_LT(map.seeks, kPods / 4);
  EXPECT_LT(map.gets, kPods + kPods / 20);
  EXPECT_LT(max_page_index_rows_, 10 * kPageRows);
}

TEST_P(CatchUpOverDeletedKeys, ContinuesWhenTheCacheIsFull) {
  IndexCache cache(10'000);
  EXPECT_EQ(CatchUp(CountingMap(bed_.map), cache), absl::OkStatus());
  EXPECT_GE(cache.bytes(), 10'000U);
  EXPECT_LT(cache.bytes(), 13'000U);
}

TEST_P(CatchUpOverDeletedKeys, ResumesAfterALoadAndReportsAReadError) {
  for (const absl::Status& failure : {absl::CancelledError(""), absl::DataLossError("bad block")}) {
    CountingMap map(bed_.map);
    map.failing_seek = 30;
    map.failure = failure;
    IndexCache cache(1 << 20);
    EXPECT_EQ(CatchUp(map, cache), absl::IsCancelled(failure) ? absl::OkStatus() : failure);
  }
}

INSTANTIATE_TEST_SUITE_P(Strides, CatchUpOverDeletedKeys, ::testing::Values(1U, 1'999U, 1'237U));

// As after a restore, when a namespace has other changes under the same revisions.
TEST_F(HistorySpans, TheCachedIndexOfAnotherHistoryChangesNoEvent) {
  IndexCache cache(1 << 20);
  for (int history = 0; history < 3; ++history) {
    bed_.map = FakeMap();
    bed_.Reopen();
    copies_ = {{1, {}}};
    Do(Configure{.max_revisions = 400, .max_bytes = 0});
    Do(StartSpans{1});
    for (int write = 0; write < 300; ++write) bed_.ApplyOne(AnyWrite());
    ASSERT_NO_FATAL_FAILURE(ExpectChangesAfter(1, &cache));
    ASSERT_GT(cache.bytes(), 0U);
  }
}

}  // namespace
}  // namespace quorate::history::history_spans_test
