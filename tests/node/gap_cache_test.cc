#include "storage/state/gap_cache.h"

#include <gtest/gtest.h>

#include <random>
#include <string>

#include "storage/keys.h"
#include "storage/mem_kv.h"

namespace quorate::gap_cache_test {
namespace {

constexpr KvLimit kTwoRows{.rows = 2, .bytes = 1000};

// Records where scans start.
class WatchedKv final : public Kv {
 public:
  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override {
    return kv_.Get(key);
  }
  absl::StatusOr<KvPage> Scan(std::string_view from, std::optional<std::string_view> to,
                              KvLimit limit) const override {
    last_from = from;
    return kv_.Scan(from, to, limit);
  }
  absl::Status Write(KvBatch batch) override { return kv_.Write(std::move(batch)); }
  absl::Status Sync() override { return kv_.Sync(); }
  absl::StatusOr<std::unique_ptr<KvReader>> Pin(std::string_view from,
                                                std::optional<std::string_view> to) const override {
    return kv_.Pin(from, to);
  }

  mutable std::string last_from;

 private:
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
    EXPECT_EQ(kv.last_from > rows + KeyOf(999), live == "q:z");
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
