#include "storage/state/gap_cache.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <numeric>
#include <random>
#include <set>
#include <string>

#include "storage/keys.h"
#include "storage/mem_kv.h"

namespace quorate::gap_cache_test {
namespace {

constexpr KvLimit kTwoRows{.rows = 2, .bytes = 1000};

// Records where scans start, and how many deleted rows they step over.
class WatchedKv final : public Kv {
 public:
  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override {
    return kv_.Get(key);
  }
  absl::StatusOr<KvPage> Scan(std::string_view from, std::optional<std::string_view> to,
                              KvLimit limit) const override {
    last_from = from;
    absl::StatusOr<KvPage> page = kv_.Scan(from, to, limit);
    const std::string end(page->more ? page->rows.back().key : to.value_or("\xff"));
    for (auto key = deleted_.lower_bound(last_from); key != deleted_.end() && *key < end; ++key)
      ++passed;
    return page;
  }
  absl::Status Write(KvBatch batch) override {
    for (const KvChange& change : batch) {
      if (const auto* const erase = std::get_if<KvDelete>(&change)) deleted_.insert(erase->key);
    }
    return kv_.Write(std::move(batch));
  }
  absl::Status Sync() override { return kv_.Sync(); }
  absl::StatusOr<std::unique_ptr<KvReader>> Pin(std::string_view from,
                                                std::optional<std::string_view> to) const override {
    return kv_.Pin(from, to);
  }

  mutable std::string last_from;
  mutable std::size_t passed = 0;

 private:
  std::set<std::string> deleted_;
  MemKv kv_;
};

std::string KeyOf(std::uint64_t number) { return "q:" + std::to_string(10000 + number); }

TEST(GapCache, AQueueConsumerScansOnlyWhatWasDeletedSinceItsLastScan) {
  WatchedKv kv;
  GapCache cache(
      kv, [] { return MonoTime(); }, Duration());
  for (std::uint64_t item = 0; item < 100; ++item) {
    ASSERT_TRUE(cache.Write({KvPut{KeyOf(item), "job"}}).ok());
    ASSERT_EQ(cache.Scan("q:", "q;", kTwoRows).value().rows.at(0).key, KeyOf(item));
    EXPECT_EQ(kv.last_from, item == 0 ? "q:" : KeyOf(item));
    ASSERT_TRUE(cache.Write({KvDelete{KeyOf(item)}}).ok());
    EXPECT_TRUE(cache.Scan("q:", "q;", kTwoRows).value().rows.empty());
    EXPECT_EQ(kv.last_from, KeyOf(item));
  }
}

TEST(GapCache, TheFirstScanAfterACollectionSkipsItsRows) {
  const MapSpace space{GroupId(1), Generation(0)};
  const std::string rows = TablePrefix(space, Table::kRow);
  const std::string index = TablePrefix(space, Table::kTombstone);
  for (const std::string live : {"q:z", "q:0", "q:10199.", "q:10300."}) {
    WatchedKv kv;
    GapCache cache(kv, [] { return MonoTime(); });
    ASSERT_TRUE(cache.Write({KvPut{rows + live, "job"}}).ok());
    for (std::uint64_t first = 0; first < 1000; first += 200) {
      std::vector<std::string> keys;
      for (std::uint64_t item = first; item < first + 200; ++item)
        keys.insert(keys.end(), {rows + KeyOf(item), index + KeyOf(item)});
      std::vector<KvRowView> batch;
      batch.reserve(keys.size());
      for (const std::string& key : keys) batch.push_back({key, std::nullopt});
      ASSERT_TRUE(cache.WriteRows({}, batch).ok());
    }
    EXPECT_EQ(cache.Scan(rows + "q:", rows + "q;", kTwoRows).value().rows.at(0).key, rows + live);
    EXPECT_EQ(kv.last_from > rows + KeyOf(999), live == "q:z" || live == "q:0");
  }
}

class CollectedQueue : public testing::Test {
 protected:
  static constexpr std::size_t kItems = 40'000;
  static constexpr std::size_t kBatch = 1000;
  static constexpr std::size_t kFewRows = 11 * kBatch;

  // In batches, with the items shuffled within each `window`. Returns the most deleted rows that a batch has stepped over.
  std::size_t Collect(std::size_t window) {
    std::vector<std::uint64_t> items(kItems);
    std::iota(items.begin(), items.end(), 0);
    for (const std::uint64_t item : items)
      EXPECT_TRUE(cache_.Write({KvPut{rows_ + KeyOf(item), "tombstone"}}).ok());
    std::mt19937 random(1);
    for (std::size_t i = 0; i < kItems; ++i)
      std::swap(items[i], items[i - random() % (i % window + 1)]);
    std::size_t most = 0;
    for (std::size_t first = 0; first < kItems; first += kBatch) {
      std::vector<std::string> keys;
      for (std::size_t i = first; i < first + kBatch; ++i)
        keys.insert(keys.end(), {rows_ + KeyOf(items[i]), index_ + KeyOf(items[i])});
      std::vector<KvRowView> batch;
      batch.reserve(keys.size());
      for (const std::string& key : keys) batch.push_back({key, std::nullopt});
      EXPECT_TRUE(cache_.WriteRows({}, batch).ok());
      most = std::max(most, std::exchange(kv_.passed, 0));
    }
    return most;
  }
  std::vector<KvRow> Head() { return cache_.Scan(rows_ + "q:", rows_ + "q;", kTwoRows)->rows; }

  const std::string rows_ = TablePrefix({GroupId(1), Generation(0)}, Table::kRow);
  const std::string index_ = TablePrefix({GroupId(1), Generation(0)}, Table::kTombstone);
  WatchedKv kv_;
  GapCache cache_{kv_, [] { return MonoTime(); }};
};

TEST_F(CollectedQueue, ItsHeadIsCheapAlthoughItsConsumersFinishOutOfOrder) {
  EXPECT_LE(Collect(3500), kFewRows);
  EXPECT_TRUE(Head().empty());
  EXPECT_LE(kv_.passed, kBatch);
}

TEST_F(CollectedQueue, ItsHeadIsCheapAlthoughAnItemStays) {
  const std::vector<KvRow> left = {{rows_ + KeyOf(5500) + ".", "job"}, {rows_ + "q:z", "job"}};
  for (const KvRow& row : left) ASSERT_TRUE(cache_.Write({KvPut{row.key, row.value}}).ok());
  EXPECT_LE(Collect(1), kFewRows);
  EXPECT_EQ(Head(), left);
  EXPECT_LE(kv_.passed, kBatch);
}

TEST_F(CollectedQueue, ACollectionInNoOrderStepsOverFewRows) {
  EXPECT_LE(Collect(kItems), kFewRows);
}

TEST(GapCache, ScansAcrossCollectedGapsReturnWhatTheStoreHolds) {
  const std::string rows = TablePrefix({GroupId(1), Generation(0)}, Table::kRow);
  const std::string index = TablePrefix({GroupId(1), Generation(0)}, Table::kTombstone);
  MemKv kv;
  GapCache cache(kv, [] { return MonoTime(); });
  std::mt19937 random(1);
  const auto any_key = [&] { return rows + KeyOf(random() % 300); };
  for (int step = 0; step < 2000; ++step) {
    std::vector<std::string> keys(128, index);
    const std::uint64_t first = random() % 300;
    for (std::uint64_t i = 0; i < 128; ++i) keys.push_back(rows + KeyOf(first + i % 10));
    std::vector<KvRowView> batch;
    batch.reserve(keys.size());
    for (const std::string& key : keys) batch.push_back({key, std::nullopt});
    ASSERT_TRUE(cache.WriteRows({}, batch).ok());
    ASSERT_TRUE(cache.Write({KvPut{any_key(), "v"}, KvPut{any_key(), "v"}}).ok());
    const std::string from = any_key();
    const std::string to = any_key();
    const KvLimit limit{1 + random() % 30, 1 + random() % 600};
    const KvPage page = cache.Scan(from, to, limit).value();
    const KvPage expected = kv.Scan(from, to, limit).value();
    ASSERT_EQ(page.rows, expected.rows) << step;
    ASSERT_EQ(page.more, expected.more) << step;
  }
}

TEST(GapCache, DropsTheLeastRecentlyUsedGap) {
  WatchedKv kv;
  GapCache cache(
      kv, [] { return MonoTime(); }, Duration());
  const auto reaches_the_store = [&](std::uint64_t number) {
    kv.last_from.clear();
    EXPECT_TRUE(cache.Scan(KeyOf(number), KeyOf(number) + "z", kTwoRows).ok());
    return !kv.last_from.empty();
  };
  for (std::uint64_t gap = 0; gap < GapCache::kMaxGaps; ++gap) ASSERT_TRUE(reaches_the_store(gap));
  EXPECT_FALSE(reaches_the_store(0));
  EXPECT_TRUE(reaches_the_store(GapCache::kMaxGaps));
  EXPECT_FALSE(reaches_the_store(0));
  EXPECT_TRUE(reaches_the_store(1));
}

TEST(GapCache, ScansReturnWhatTheStoreHolds) {
  MemKv kv;
  GapCache cache(
      kv, [] { return MonoTime(); }, Duration());
  std::mt19937 random(1);
  const auto any_key = [&] { return KeyOf(random() % 40); };
  for (int step = 0; step < 20'000; ++step) {
    const std::string from = any_key();
    const std::string to = any_key();
    const KvChange changes[] = {KvPut{from, "v"}, KvPut{to, "v"}, KvDelete{from},
                                KvDeleteRange{from, to}};
    ASSERT_TRUE(cache.Write({changes[random() % 4]}).ok());
    const std::string start = any_key();
    const std::optional<std::string> end = step % 5 == 0 ? std::nullopt : std::optional(any_key());
    const KvPage page = cache.Scan(start, end, kTwoRows).value();
    const KvPage expected = kv.Scan(start, end, kTwoRows).value();
    ASSERT_EQ(page.rows, expected.rows) << step;
    ASSERT_EQ(page.more, expected.more) << step;
  }
}

}  // namespace
}  // namespace quorate::gap_cache_test
