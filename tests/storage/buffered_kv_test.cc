// The write buffer, its row cache and its summaries, against a plain ordered map.
#include "storage/state/buffered_kv.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <functional>

#include "absl/strings/str_cat.h"
#include "engine/base/prf.h"
#include "engine/options.h"
#include "storage/keys.h"
#include "storage/mem_kv.h"
#include "storage/state/cache_loader.h"
#include "storage/state/cache_warmer.h"

namespace quorate::buffered_kv_test {
namespace {

constexpr KvLimit kAll{1'000'000, 1'000'000'000};
constexpr std::uint64_t kMiB = std::uint64_t{1} << 20;
constexpr MapSpace kSpace{GroupId(1), Generation(0)};

class CountingDisk final : public Kv {
 public:
  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override {
    ++reads;
    return rows_.Get(key);
  }
  absl::StatusOr<KvPage> Scan(std::string_view from, OptionalBytes to,
                              KvLimit limit) const override {
    absl::StatusOr<KvPage> page = rows_.Scan(from, to, limit);
    ++scans;
    scanned_rows += page.ok() ? page->rows.size() : 0;
    return page;
  }
  absl::Status Write(KvBatch batch) override { return rows_.Write(std::move(batch)); }
  absl::Status Sync() override { return rows_.Sync(); }
  absl::StatusOr<std::unique_ptr<KvReader>> Pin(std::string_view from,
                                                OptionalBytes to) const override {
    return rows_.Pin(from, to);
  }

  mutable std::size_t reads = 0;
  mutable std::size_t scans = 0;
  mutable std::size_t scanned_rows = 0;

 private:
  MemKv rows_;
};

// A value that starts with '!' has no summary.
bool SummarizeAsHead(std::string_view /*key*/, std::string_view value, std::string& summary) {
  summary.append(value.substr(0, 8));
  return !value.starts_with('!');
}

std::string NumberedKey(std::uint64_t number) { return absl::StrCat("key:", number); }

bool CanReplace(const Kv& kv, std::string_view key) {
  std::string copy;
  return kv.Lend(key, ReadNeed::kSummary, copy)->bytes.has_value();
}

class RandomCalls {
 public:
  RandomCalls(std::uint64_t seed, std::size_t cache_bytes) : seed_(seed), kv_(disk_, cache_bytes) {
    kv_.SetSummarizer(SummarizeAsHead);
  }

  void Step() {
    const std::uint64_t what = Draw(108);
    if (what >= 106) return Load();
    if (what >= 103) return Advance(loader_, load_);
    if (what >= 100) return Warm();
    if (what < 45) return Write();
    if (what < 70) return Read();
    if (what < 78) return Prefetch();
    if (what < 86) return ExpectScan(kv_, model_);
    if (what < 88) return CheckAndRenewView();
    if (what < 89) return Drop();
    if (!sync_) {
      sync_ = kv_.BeginSync();
    } else if (!kv_.WriteNextLayer(*sync_)) {
      ASSERT_TRUE(kv_.FinishSync(*std::exchange(sync_, std::nullopt)).ok());
    }
  }
  void Finish() {
    if (sync_) {
      ASSERT_TRUE(kv_.FinishSync(*std::exchange(sync_, std::nullopt)).ok());
    }
    ASSERT_TRUE(kv_.Sync().ok());
    EXPECT_EQ(disk_.Scan("", std::nullopt, kAll)->rows, model_.Scan("", std::nullopt, kAll)->rows);
  }
  std::size_t summaries_read() const { return summaries_read_; }

 private:
  std::uint64_t Draw(std::uint64_t below) { return Below(seed_ = Mix(seed_ + 1), below); }

  // In several tables, cut off within their prefix, and with ties in their first eight bytes.
  std::string Key() {
    const MapSpace space{GroupId(Draw(2) == 0 ? 1 : 300), Generation(0)};
    const std::string prefix = TablePrefix(space, Draw(4) == 0 ? Table::kHistory : Table::kRow);
    if (Draw(20) == 0) return prefix.substr(0, Draw(prefix.size() + 1));
    const std::array<std::string, 3> stems = {"", std::string(9, '\0'), "a-long-shared-stem\xff"};
    return prefix + stems.at(Draw(3)) + std::string(Draw(3), static_cast<char>(Draw(4) * 85));
  }

  void Apply(const KvChange& change) {
    ASSERT_TRUE(kv_.Write({change}).ok());
    ASSERT_TRUE(model_.Write({change}).ok());
  }
  void Write() {
    if (Draw(6) == 0) return Apply(KvDelete{Key()});
    const std::string padding(Draw(Draw(10) == 0 ? 3000 : 200), 'v');
    Apply(KvPut{Key(), absl::StrCat(Draw(8) == 0 ? "!" : "", Draw(1'000'000), padding)});
  }
  void Drop() { Apply(KvDeleteRange{Key(), Key()}); }

  void Read() {
    const std::string key = Key();
    std::optional<std::string> expected = *model_.Get(key);
    std::string copy;
    const LentRow found =
        *(Draw(3) == 0 ? LendCopy(kv_.Get(key), copy)
                       : kv_.Lend(key, Draw(4) == 0 ? ReadNeed::kValue : ReadNeed::kSummary, copy));
    if (found.is_summary) {
      ++summaries_read_;
      std::string summary;
      ASSERT_TRUE(expected && SummarizeAsHead(key, *expected, summary));
      expected = summary;
    }
    ASSERT_EQ(found.bytes, expected);
  }
  void Prefetch() {
    const std::array<std::string, 3> keys = {Key(), Key(), Key()};
    const std::array<std::string_view, 4> views = {keys[0], keys[1], keys[2], keys[0]};
    kv_.Prefetch(views, Draw(2) == 0 ? ReadNeed::kValue : ReadNeed::kSummary);
  }

  void Load() {
    const std::string key = Key();
    const std::string_view rest = std::string_view(key).substr(TablePrefixOf(key).size());
    if (Draw(2) == 0) {
      loader_.Load(kSpace, {&rest, 1}, Draw(2) == 0 ? ReadNeed::kValue : ReadNeed::kSummary);
      return;
    }
    loader_.LoadRange(kSpace, {rest, {}, {1 + Draw(10), Draw(5000)}});
    const std::string to = Key();
    loader_.TryWithoutDisk([&] {
      kv_.Get(to).IgnoreError();
      kv_.Scan(key, to, {1 + Draw(30), 5000}).IgnoreError();
    });
    loader_.LoadMissing();
  }
  void Warm() {
    // A warmer makes each pass only once.
    if (warmer_ == nullptr || (!page_ && Draw(8) == 0)) {
      warmer_.reset();
      warmer_ = std::make_unique<CacheWarmer>(kv_, WarmingOptions{1, 0, {20, 5000}});
    }
    Advance(*warmer_, page_);
  }
  template <class Source>
  static void Advance(Source& source, std::optional<typename Source::Job>& job) {
    if (job) source.Finish(*job);
    job = source.Begin();
    if (job) source.Read(*job);
  }

  void ExpectScan(const KvReader& actual, const KvReader& expected) {
    const std::string from = Key();
    const std::optional<std::string> to = Draw(4) == 0 ? std::nullopt : std::optional(Key());
    const KvLimit limit{1 + Draw(30), Draw(5000)};
    const KvPage page = *actual.Scan(from, to, limit);
    const KvPage wanted = *expected.Scan(from, to, limit);
    ASSERT_EQ(page.rows, wanted.rows);
    ASSERT_EQ(page.more, wanted.more);
  }
  void CheckAndRenewView() {
    if (view_ != nullptr) {
      const std::string key = Key();
      ASSERT_EQ(*view_->Get(key), *model_view_->Get(key));
      ExpectScan(*view_, *model_view_);
    }
    view_ = *kv_.Pin("", std::nullopt);
    model_view_ = *model_.Pin("", std::nullopt);
  }

  std::uint64_t seed_;
  MemKv model_;
  MemKv disk_;
  BufferedKv kv_;
  CacheLoader loader_{kv_};
  std::optional<CacheLoader::Job> load_;
  std::unique_ptr<CacheWarmer> warmer_;
  std::optional<CacheWarmer::Job> page_;
  std::optional<BufferedKv::PendingSync> sync_;
  std::unique_ptr<KvReader> view_;
  std::unique_ptr<KvReader> model_view_;
  std::size_t summaries_read_ = 0;
};

TEST(BufferedKv, BehavesAsAnOrderedMapWithAnyCacheSize) {
  std::size_t summaries_read = 0;
  for (const std::size_t cache_bytes : {0u, 1000u, 8000u, 30'000u, 1'000'000u, 40'000'000u}) {
    for (std::uint64_t seed = 1; seed <= 8 && !HasFailure(); ++seed) {
      SCOPED_TRACE(absl::StrCat("cache of ", cache_bytes, " bytes, seed ", seed));
      RandomCalls calls(seed, cache_bytes);
      for (int step = 0; step < 5000 && !HasFailure(); ++step) calls.Step();
      calls.Finish();
      summaries_read += calls.summaries_read();
    }
  }
  EXPECT_GT(summaries_read, 1000u);
}

class LargerThanTheCache : public testing::Test {
 protected:
  static constexpr std::uint64_t kKeys = 20'000;  // six times the cache

  LargerThanTheCache() {
    kv_.SetSummarizer(SummarizeAsHead);
    for (std::uint64_t i = 0; i < kKeys; ++i) {
      EXPECT_TRUE(kv_.Write({KvPut{NumberedKey(i), std::string(300, 'v')}}).ok());
      if (i % 500 == 499) kv_.Sync().IgnoreError();
    }
  }

  CountingDisk disk_;
  BufferedKv kv_{disk_, kMiB};
};

TEST_F(LargerThanTheCache, SummariesSpareMostOverwritesARead) {
  for (std::uint64_t i = 0; i < kKeys; ++i) ASSERT_TRUE(CanReplace(kv_, NumberedKey(i)));
  EXPECT_LT(disk_.reads, kKeys / 20);
}

TEST_F(LargerThanTheCache, ValuesAreEvicted) {
  for (std::uint64_t i = 0; i < kKeys; ++i) ASSERT_TRUE(kv_.Get(NumberedKey(i))->has_value());
  EXPECT_GT(disk_.reads, kKeys * 5 / 6);
}

TEST_F(LargerThanTheCache, AHotRowSurvivesAPassOverColdOnes) {
  for (std::uint64_t i = 1; i < kKeys / 2; ++i) {
    ASSERT_TRUE(kv_.Get(NumberedKey(i)).ok());
    const std::size_t before = disk_.reads;
    ASSERT_TRUE(kv_.Get(NumberedKey(0)).ok());
    ASSERT_EQ(disk_.reads - before, i == 1 ? 1u : 0u);
  }
}

TEST_F(LargerThanTheCache, APrefetchedKeyIsReadOnceEvenIfItIsAbsent) {
  const std::array<std::string_view, 2> keys = {"key:1", "absent"};
  kv_.Prefetch(keys, ReadNeed::kValue);
  EXPECT_EQ(*kv_.Get(keys[0]), std::string(300, 'v'));
  EXPECT_EQ(*kv_.Get(keys[1]), std::nullopt);
  EXPECT_EQ(disk_.reads, 2u);
}

TEST_F(LargerThanTheCache, ARangeDeleteHidesRowsAndSummariesDuringAndAfterItsSweep) {
  ASSERT_TRUE(kv_.Write({KvDeleteRange{"key:1", "key:2"}, KvPut{"key:19999", "new"}}).ok());
  for (int step = 0; step < 40; ++step) {
    EXPECT_EQ(*kv_.Get("key:19999"), "new");
    for (std::uint64_t i = 0; i < kKeys - 1; i += 7) {
      const std::string key = NumberedKey(i);
      ASSERT_EQ(CanReplace(kv_, key), !key.starts_with("key:1")) << key;
    }
    ASSERT_TRUE(kv_.Write({KvPut{"other", "value"}}).ok());
  }
}

TEST(BufferedKv, RowsThatAreSortedDuringManyDeletesKeepTheirLastValue) {
  MemKv disk;
  MemKv model;
  BufferedKv kv(disk, kMiB);
  for (std::uint64_t i = 0; i < 30'000; ++i) {
    const std::string key = NumberedKey(i * 7919 % 9000);
    KvBatch batch{KvPut{TablePrefix(kSpace, Table::kRow) + key, std::string(i / 1000, 'v')}};
    if (i >= 20'000)
      batch.emplace_back(KvPut{TablePrefix(kSpace, Table::kTombstone) + NumberedKey(i), ""});
    ASSERT_TRUE(kv.Write(batch).ok() && model.Write(batch).ok());
  }
  EXPECT_EQ(kv.Scan("", std::nullopt, kAll)->rows, model.Scan("", std::nullopt, kAll)->rows);
}

TEST(WriteLayer, LeavesAScanFewRowsToSort) {
  WriteLayer layer(1);
  std::size_t most = 0;
  for (std::uint64_t i = 0; i < 20'000; ++i) {
    const std::string key = TablePrefix(kSpace, Table::kRow) + NumberedKey(i * 7919 % 20'000);
    layer.Set({key, "value"}, HashOfKey(key), nullptr);
    most = std::max(most, layer.UnsortedRows());
  }
  EXPECT_EQ(most, 2048U);
  const std::vector<KvRowView> rows = layer.Rows();
  EXPECT_EQ(rows.size(), 20'000U);
  EXPECT_TRUE(std::ranges::is_sorted(rows, {}, &KvRowView::key));
}

class ColdCache : public testing::Test {
 protected:
  static constexpr std::uint64_t kKeys = 10'000;  // three times the cache

  ColdCache() {
    kv_.SetSummarizer(SummarizeAsHead);
    for (std::uint64_t i = 0; i < kKeys; ++i)
      EXPECT_TRUE(disk_.Write({KvPut{StoredKey(i), std::string(300, 'v')}}).ok());
  }

  static std::string StoredKey(std::uint64_t number) {
    return TablePrefix(kSpace, Table::kRow) + NumberedKey(number);
  }
  std::uint64_t Load(std::string_view key) {
    return loader_.Load(kSpace, {&key, 1}, ReadNeed::kValue);
  }
  CacheLoader::Job ReadAhead(std::string_view key) {
    EXPECT_NE(Load(key), CacheLoader::kNoLoad);
    CacheLoader::Job job = loader_.Begin().value_or(CacheLoader::Job());
    loader_.Read(job);
    return job;
  }
  void RunLoads() {
    while (std::optional<CacheLoader::Job> job = loader_.Begin()) {
      loader_.Read(*job);
      loader_.Finish(*job);
    }
  }
  // nullopt: it needs the disk.
  std::optional<KvPage> TryScan(std::size_t rows) {
    const std::string prefix = TablePrefix(kSpace, Table::kRow);
    absl::StatusOr<KvPage> page;
    const bool is_read = loader_.TryWithoutDisk([&] {
      page = kv_.Scan(prefix, AfterPrefix(prefix), {rows, kMiB});
    });
    EXPECT_EQ(is_read, page.ok());
    return page.ok() ? std::optional(*page) : std::nullopt;
  }
  // Returns the number of pages.
  int Warm() {
    int pages = 0;
    while (std::optional<CacheWarmer::Job> job = warmer_.Begin()) {
      warmer_.Read(*job);
      EXPECT_TRUE(warmer_.Finish(*job));
      ++pages;
    }
    return pages;
  }

  CountingDisk disk_;
  BufferedKv kv_{disk_, kMiB};
  CacheLoader loader_{kv_};
  CacheWarmer warmer_{kv_, {.misses_to_start = 100, .misses_per_page = 2, .page = {100, kMiB}}};
};

TEST_F(ColdCache, ALoadedKeyNeedsNoFurtherRead) {
  for (const std::string_view key : {"key:1", "key:10000"}) {
    CacheLoader::Job job = ReadAhead(key);
    EXPECT_TRUE(loader_.Finish(job));
    EXPECT_EQ(Load(key), CacheLoader::kNoLoad);
  }
  EXPECT_EQ(*kv_.Get(StoredKey(1)), std::string(300, 'v'));
  EXPECT_EQ(*kv_.Get(StoredKey(kKeys)), std::nullopt);
  EXPECT_EQ(disk_.reads, 2u);
  EXPECT_EQ(loader_.last_finished(), 2u);
}

TEST_F(ColdCache, ALoadDoesNotReplaceALaterWrite) {
  CacheLoader::Job job = ReadAhead("key:1");
  ASSERT_TRUE(kv_.Write({KvPut{StoredKey(1), "new"}}).ok());
  EXPECT_TRUE(loader_.Finish(job));
  EXPECT_EQ(*kv_.Get(StoredKey(1)), "new");
}

TEST_F(ColdCache, ALoadIsDiscardedIfALaterWriteWasEvicted) {
  CacheLoader::Job job = ReadAhead("key:1");
  ASSERT_TRUE(kv_.Write({KvPut{StoredKey(1), "new"}}).ok());
  ASSERT_TRUE(kv_.Sync().ok());
  for (std::uint64_t i = 2; i < kKeys; ++i) ASSERT_TRUE(kv_.Get(StoredKey(i)).ok());
  EXPECT_FALSE(loader_.Finish(job));
  EXPECT_EQ(*kv_.Get(StoredKey(1)), "new");
}

TEST_F(ColdCache, ALoadIsDiscardedAfterARangeDelete) {
  CacheLoader::Job job = ReadAhead("key:1");
  ASSERT_TRUE(kv_.Write({KvDeleteRange{StoredKey(1), StoredKey(2)}}).ok());
  ASSERT_TRUE(kv_.Sync().ok());
  EXPECT_FALSE(loader_.Finish(job));
  EXPECT_EQ(*kv_.Get(StoredKey(1)), std::nullopt);
}

TEST_F(ColdCache, ALoadedRangeIsScannedWithoutTheDiskAndShowsLaterWrites) {
  const RangeToLoad range{{}, {}, {12, kMiB}};
  EXPECT_FALSE(TryScan(10));
  EXPECT_TRUE(kv_.read_failure().ok());
  EXPECT_NE(loader_.LoadRange(kSpace, range), CacheLoader::kNoLoad);
  RunLoads();
  EXPECT_EQ(loader_.LoadRange(kSpace, range), CacheLoader::kNoLoad);
  ASSERT_TRUE(kv_.Write({KvPut{StoredKey(0), "new"}}).ok());
  const KvPage page = TryScan(10).value_or(KvPage());
  ASSERT_EQ(page.rows.size(), 10u);
  EXPECT_EQ(page.rows[0].value, "new");
  ASSERT_TRUE(kv_.Sync().ok());
  EXPECT_TRUE(TryScan(10)) << "the scan has cached its rows";
  EXPECT_FALSE(TryScan(11));
}

TEST_F(ColdCache, ARangeThatWasReadBeforeASyncIsDiscarded) {
  loader_.LoadRange(kSpace, {{}, {}, {12, kMiB}});
  CacheLoader::Job job = loader_.Begin().value_or(CacheLoader::Job());
  loader_.Read(job);
  ASSERT_TRUE(kv_.Write({KvPut{StoredKey(0), "new"}}).ok());
  ASSERT_TRUE(kv_.Sync().ok());
  loader_.Finish(job);
  EXPECT_FALSE(TryScan(10));
}

TEST_F(ColdCache, AScanThatPassesManyDeletedRowsNeedsFewLoads) {
  for (std::uint64_t i = 0; i < kKeys; ++i) {
    if (StoredKey(i) < StoredKey(2)) {
      ASSERT_TRUE(kv_.Write({KvDelete{StoredKey(i)}}).ok());
    }
  }
  int loads = 0;
  for (; loads < 100 && !TryScan(1); ++loads) {
    loader_.LoadMissing();
    RunLoads();
  }
  EXPECT_GT(loads, 1);
  EXPECT_LT(loads, static_cast<int>(Options().max_load_tries));
}

// As a range does that asks for one key, and meets a page of tombstones.
TEST_F(ColdCache, AWalkOverAThousandRowsLoadsLittleMore) {
  const std::string prefix = TablePrefix(kSpace, Table::kRow);
  const auto walk = [&] {
    std::string from = prefix;
    for (int step = 0; step < 50; ++step) {
      const absl::StatusOr<KvPage> page = kv_.Scan(from, AfterPrefix(prefix), {20, kMiB});
      if (!page.ok()) return;
      from = page->rows.back().key + '\0';
    }
  };
  for (int loads = 1; !loader_.TryWithoutDisk(walk); ++loads) {
    ASSERT_LT(loads, static_cast<int>(Options().max_load_tries));
    loader_.LoadMissing();
    RunLoads();
  }
  EXPECT_GE(disk_.scanned_rows, 1'000U);
  EXPECT_LT(disk_.scanned_rows, 1'400U);
}

class Lists : public testing::Test {
 protected:
  static std::string StoredKey(std::uint64_t number) {
    return absl::StrCat(TablePrefix(kSpace, Table::kRow), absl::Dec(number, absl::kZeroPad6));
  }
  void Fill(std::uint64_t keys) {
    for (std::uint64_t i = 0; i < keys; ++i)
      ASSERT_TRUE(disk_.Write({KvPut{StoredKey(2 * i), std::string(1000, 'v')}}).ok());
  }
  // Returns how many rows it has listed.
  std::size_t List(std::uint64_t from = 0, std::uint64_t to = 999'999) {
    disk_.scanned_rows = 0;
    std::size_t rows = 0;
    for (std::string next = StoredKey(from);;) {
      const KvPage page = *kv_.Scan(next, StoredKey(to), {100, kMiB});
      rows += page.rows.size();
      if (!page.more) return rows;
      next = page.rows.back().key + '\0';
    }
  }

  CountingDisk disk_;
  BufferedKv kv_{disk_, 8 * kMiB};
};

TEST_F(Lists, ASecondListNeedsNoDiskAndShowsLaterWrites) {
  Fill(2000);
  EXPECT_EQ(List(), 2000u);
  ASSERT_TRUE(kv_.Write({KvPut{StoredKey(1), "new"}, KvPut{StoredKey(5000), "new"},
                         KvDelete{StoredKey(1000)}})
                  .ok());
  ASSERT_TRUE(kv_.Sync().ok());
  EXPECT_EQ(List(), 2001u);
  EXPECT_EQ(disk_.scanned_rows, 0u);
  CacheLoader loader(kv_);
  EXPECT_EQ(loader.LoadRange(kSpace, {"000000", "999999", {500, kMiB}}), CacheLoader::kNoLoad);
}

TEST_F(Lists, ListedRowsAreLentUntilOneIsUnknownAndStayVerified) {
  Fill(2000);
  List(0, 100);
  ASSERT_TRUE(kv_.Write({KvPut{StoredKey(1), "new"}, KvDelete{StoredKey(2)}}).ok());
  const std::vector<KvRow> expected = kv_.Scan(StoredKey(0), StoredKey(100), kAll)->rows;
  for (const bool is_second : {false, true}) {
    std::vector<KvRow> rows;
    const bool has_all =
        kv_.LendRows(StoredKey(0), StoredKey(200), AnyKey,
                     [&](std::string_view key, std::string_view value, bool& is_verified) {
                       EXPECT_EQ(std::exchange(is_verified, true), is_second);
                       rows.push_back({std::string(key), std::string(value)});
                       return true;
                     });
    EXPECT_EQ(rows, expected);
    EXPECT_FALSE(has_all);
  }
}

TEST_F(Lists, OnlyWantedRowsAreLent) {
  Fill(2000);
  List();
  for (const bool continues : {true, false}) {
    std::vector<std::string> keys;
    const bool has_all = kv_.LendRows(
        StoredKey(10), StoredKey(1500), [](std::string_view key) { return key.ends_with("0998"); },
        [&](std::string_view key, std::string_view /*value*/, bool& /*is_verified*/) {
          keys.emplace_back(key);
          return continues;
        });
    EXPECT_EQ(keys, std::vector{StoredKey(998)});
    EXPECT_EQ(has_all, continues);
  }
}

TEST_F(Lists, TheLoadOfAShortRangeServesTheNextOnesUntilTheCacheIsFull) {
  Fill(20'000);
  ASSERT_TRUE(kv_.Write({KvPut{StoredKey(11), "unsynced"}}).ok());
  CacheLoader loader(kv_);
  // Returns whether it was loaded.
  const auto read = [&](std::uint64_t first, std::size_t rows) {
    const std::size_t prefix = TablePrefix(kSpace, Table::kRow).size();
    const std::string from = StoredKey(first).substr(prefix);
    const std::string to = StoredKey(first + 10).substr(prefix);
    loader.LoadRange(kSpace, {from, to, {100, kMiB}});
    std::optional<CacheLoader::Job> job = loader.Begin();
    if (job) {
      loader.Read(*job);
      loader.Finish(*job);
    }
    EXPECT_EQ(List(first, first + 10), rows);
    return job.has_value();
  };
  EXPECT_TRUE(read(0, 5));
  ASSERT_TRUE(kv_.Sync().ok());
  EXPECT_FALSE(read(10, 6));
  EXPECT_FALSE(read(40, 5));
  for (std::uint64_t first = 100; first < 30'000; first += 100) read(first, 5);
  EXPECT_TRUE(read(30'000, 5));
  EXPECT_TRUE(read(30'010, 5));
}

TEST_F(Lists, ARepeatedFirstPageNeedsNoDisk) {
  Fill(2000);
  for (const bool is_first : {true, false}) {
    disk_.scanned_rows = 0;
    EXPECT_TRUE(kv_.Scan(StoredKey(0), StoredKey(999'999), {10, kMiB})->more);
    EXPECT_EQ(disk_.scanned_rows > 0, is_first);
  }
}

TEST_F(Lists, ARangeDeleteForgetsOnlyNearbyKeys) {
  Fill(2000);
  List();
  ASSERT_TRUE(kv_.Write({KvDeleteRange{StoredKey(0), StoredKey(100)}}).ok());
  EXPECT_EQ(List(), 1950u);
  EXPECT_LT(disk_.scanned_rows, 1000u);
}

TEST_F(Lists, AListLargerThanTheCacheLeavesOtherRowsThere) {
  Fill(40'000);
  for (std::uint64_t i = 38'000; i < 40'000; ++i) ASSERT_TRUE(kv_.Get(StoredKey(2 * i)).ok());
  for (int pass = 0; pass < 3; ++pass) EXPECT_EQ(List(), 40'000u);
  EXPECT_LT(disk_.scanned_rows, 39'000u);
  disk_.reads = 0;
  for (std::uint64_t i = 38'000; i < 40'000; ++i) ASSERT_TRUE(kv_.Get(StoredKey(2 * i)).ok());
  EXPECT_EQ(disk_.reads, 0u);
}

TEST_F(Lists, ARangeThatIsNoLongerListedMakesSpaceForAnother) {
  Fill(10'000);
  List(0, 10'000);
  for (int pass = 0; pass < 40; ++pass) List(16'000, 20'000);
  EXPECT_EQ(disk_.scanned_rows, 0u);
}

TEST_F(ColdCache, WarmingSparesMostOverwritesARead) {
  for (std::uint64_t i = 0; i < kKeys; ++i) {
    ASSERT_TRUE(CanReplace(kv_, StoredKey(i * 7919 % kKeys)));
    Warm();
  }
  EXPECT_LT(disk_.reads, kKeys / 20);
}

TEST_F(ColdCache, MissesPayForWarmingUntilTheCacheIsFull) {
  for (std::uint64_t i = 0; i < 99; ++i) ASSERT_TRUE(kv_.Get(StoredKey(9000 + i)).ok());
  EXPECT_EQ(Warm(), 0);
  for (std::uint64_t i = 99; i < 104; ++i) ASSERT_TRUE(kv_.Get(StoredKey(9000 + i)).ok());
  EXPECT_EQ(Warm(), 3);
  EXPECT_EQ(Load("key:0"), CacheLoader::kNoLoad);
  for (std::uint64_t i = 104; i < 500; ++i) ASSERT_TRUE(kv_.Get(StoredKey(9000 + i)).ok());
  EXPECT_LT(Warm(), 30);
}

// Each load writes 200 MB to a cache that could hold them all, and leaves 5 MB alive.
TEST(BufferedKv, MemoryFollowsTheLiveRows) {
  constexpr std::uint64_t kKeys = 1'250;
  const std::string value(4'000, 'v');
  const std::string padding(4'000, 'k');
  const std::function<KvBatch(std::uint64_t)> loads[] = {
      [&](std::uint64_t i) {
        return KvBatch{KvPut{NumberedKey(kKeys + i % 100), value}};
      },
      // Deleted in the layer that wrote it, and in a later one.
      [&](std::uint64_t i) {
        return KvBatch{KvPut{NumberedKey(kKeys + i), value}, KvDelete{NumberedKey(kKeys + i)}};
      },
      [&](std::uint64_t i) {
        return KvBatch{KvPut{NumberedKey(kKeys + i + 100), value},
                       KvDelete{NumberedKey(kKeys + i)}};
      },
      [&](std::uint64_t i) { return KvBatch{KvDelete{NumberedKey(i) + padding}}; }};
  for (const auto& load : loads) {
    SCOPED_TRACE(&load - loads);
    CountingDisk disk;
    BufferedKv kv(disk, 1024 * kMiB);
    for (std::uint64_t i = 0; i < kKeys; ++i)
      ASSERT_TRUE(kv.Write({KvPut{NumberedKey(i), value}}).ok());
    std::size_t most_bytes = 0;
    for (std::uint64_t i = 0; i < 50'000; ++i) {
      ASSERT_TRUE(kv.Write(load(i)).ok());
      if (i % 50 == 49) kv.Sync().IgnoreError();
      most_bytes = std::max(most_bytes, kv.cache().bytes());
    }
    EXPECT_LT(most_bytes, 40 * kMiB);
    const std::size_t reads = disk.reads;
    for (std::uint64_t i = 0; i < kKeys; ++i) ASSERT_EQ(*kv.Get(NumberedKey(i)), value);
    EXPECT_EQ(disk.reads, reads);
  }
}

TEST(BufferedKv, AGrowingValueTakesAFewTimesItsSize) {
  MemKv disk;
  BufferedKv kv(disk, 0);
  std::string value;
  while (value.size() < 20'000) ASSERT_TRUE(kv.Write({KvPut{"log", value += "line\n"}}).ok());
  EXPECT_LT(kv.unsynced_bytes(), 7 * value.size());
}

TEST(SummaryCache, GrowsWithItsEntriesUpToItsLimit) {
  SummaryCache cache(2 * kMiB);
  for (std::uint64_t i = 0; i < 1000; ++i) cache.Put(NumberedKey(i), "summary");
  EXPECT_LT(cache.bytes(), kMiB / 16);
  for (std::uint64_t i = 0; i < 300'000; ++i) cache.Put(NumberedKey(i), "summary");
  EXPECT_LE(cache.bytes(), 2 * kMiB);
  EXPECT_EQ(cache.Find(NumberedKey(299'999)), "summary");
  for (std::size_t shard = 0; shard < cache.shard_count(); ++shard)
    cache.EraseIf(shard, [](std::string_view key) { return key.starts_with("key:"); });
  EXPECT_EQ(cache.bytes(), 0u);
}

TEST(SummaryCache, BecomesFullWithEntriesOfAnySize) {
  for (const std::size_t bytes : {10u, 95u, 120u, 170u}) {
    SummaryCache cache(kMiB);
    EXPECT_FALSE(cache.IsFull());
    for (std::uint64_t i = 0; i < 2 * kMiB / bytes; ++i)
      cache.Put(NumberedKey(i), std::string(bytes, 's'));
    EXPECT_TRUE(cache.IsFull()) << bytes;
  }
}

TEST(SummaryCache, AnOversizedSummaryErasesTheEarlierOne) {
  SummaryCache cache(kMiB);
  cache.Put("key", "small");
  cache.Put("key", std::string(SummaryCache::kMaxEntryBytes, 'x'));
  EXPECT_EQ(cache.Find("key"), std::nullopt);
}

TEST(BufferedKv, AScanReadsOneRowBeyondItsPage) {
  CountingDisk disk;
  for (std::uint64_t i = 0; i < 1000; ++i)
    ASSERT_TRUE(disk.Write({KvPut{NumberedKey(i), "value"}}).ok());
  const BufferedKv kv(disk, kMiB);
  for (const KvLimit limit : {KvLimit{1, kMiB}, KvLimit{256, kMiB}, KvLimit{256, 100}}) {
    disk.scanned_rows = 0;
    const KvPage page = *kv.Scan("", std::nullopt, limit);
    EXPECT_TRUE(page.more);
    EXPECT_EQ(disk.scanned_rows, page.rows.size() + 1);
  }
}

TEST(BufferedKv, SpansBypassTheCacheAndTheirRangeDeletesLeaveItAlone) {
  MemKv disk;
  BufferedKv kv(disk, 1 << 20);
  const std::uint32_t layer = kv.FirstUnsyncedLayer();
  for (const Table table : {Table::kChanges, Table::kChangeIndex}) {
    const std::string run = TablePrefix({GroupId(1), Generation(0)}, table) + "xxxxxxxxx";
    ASSERT_TRUE(
        kv.Write({KvPut{run + "c", "old"}, KvPut{run + "a", "1"}, KvPut{run + "b", "2"}}).ok());
    ASSERT_TRUE(kv.Write({KvDelete{run + "b"}, KvPut{run + "c", "3"}}).ok());
    EXPECT_EQ(kv.Get(run + "b").value(), std::nullopt);
    EXPECT_EQ(kv.Get(run + "c").value(), "3");
    ASSERT_TRUE(kv.Sync().ok());
    ASSERT_TRUE(kv.Write({KvDeleteRange{run, run + "c"}}).ok());
    EXPECT_EQ(kv.Get(run + "a").value(), std::nullopt);
    EXPECT_EQ(kv.Get(run + "c").value(), "3");
    EXPECT_EQ(kv.cache().Peek(run + "c", HashOfKey(run + "c")), nullptr);
  }
  EXPECT_TRUE(kv.CachesChangesSince(layer));
}

TEST(BufferedKv, ATryReadsSpansFromTheDiskOnlyWhileThatIsQuick) {
  CountingDisk disk;
  BufferedKv kv(disk, kMiB);
  MonoTime now;
  Duration read_time = Microseconds(20);
  kv.read_ahead().SetClock([&] { return now = now + read_time; });
  const auto tries = [&kv](Table table) {
    return kv.read_ahead().TryWithoutDisk(
        [&] { kv.Get(TablePrefix(kSpace, table) + "e").IgnoreError(); });
  };
  const auto read_directly = [&kv](int times) {
    for (int i = 0; i < times; ++i) EXPECT_TRUE(kv.Get(TablePrefix(kSpace, Table::kChanges)).ok());
  };
  EXPECT_FALSE(tries(Table::kChanges));
  read_directly(16);
  EXPECT_TRUE(tries(Table::kChanges));
  EXPECT_FALSE(tries(Table::kRow));
  read_time = Milliseconds(5);
  EXPECT_TRUE(tries(Table::kChanges));
  EXPECT_FALSE(tries(Table::kChanges));
  read_directly(16);
  EXPECT_FALSE(tries(Table::kChanges));
}

TEST(BufferedKv, OnlyAReadOfThePastLooksUpRowsOnTheDisk) {
  CountingDisk disk;
  ReadAhead reader(disk, kMiB);
  MonoTime now;
  Duration read_time;
  reader.SetClock([&] { return now = now + read_time; });
  const std::string change = TablePrefix(kSpace, Table::kChanges) + "e";
  const std::string row = TablePrefix(kSpace, Table::kRow) + "e";
  const auto tries_both = [&](Duration row_time) {
    return reader.TryWithoutDisk([&] {
      read_time = Duration();
      reader.Get(change).IgnoreError();
      read_time = row_time;
      reader.Get(row).IgnoreError();
    });
  };
  for (int i = 0; i < 16; ++i) EXPECT_TRUE(reader.Get(change).ok());
  EXPECT_FALSE(tries_both(Duration()));
  for (int i = 0; i < 16; ++i)
    reader.Add({.from = row + "1", .to = row + "2", .was_quick = true}, 0);
  EXPECT_TRUE(tries_both(Duration()));
  EXPECT_FALSE(reader.TryWithoutDisk([&] { reader.Get(row).IgnoreError(); }));
  EXPECT_TRUE(tries_both(Milliseconds(5)));
  for (int i = 0; i < 20; ++i) EXPECT_FALSE(tries_both(Duration()));
}

TEST(BufferedKv, AScanDoesNotReadWhatALayerHasDropped) {
  CountingDisk disk;
  BufferedKv kv(disk, kMiB);
  for (std::uint64_t i = 1'000; i < 2'000; ++i)
    ASSERT_TRUE(kv.Write({KvPut{NumberedKey(i), ""}}).ok());
  ASSERT_TRUE(kv.Sync().ok());
  ASSERT_TRUE(kv.Write({KvDeleteRange{NumberedKey(1'001), NumberedKey(1'999)}}).ok());
  EXPECT_EQ(kv.Scan("", std::nullopt, kAll)->rows.size(), 2U);
  EXPECT_EQ(disk.scanned_rows, 2U);
}

TEST(BufferedKv, ALayerOfVeryManyRowsIsScannedInOrder) {
  constexpr std::uint64_t kRows = 270'000;
  const std::string prefix = TablePrefix({GroupId(1), Generation(0)}, Table::kRow);
  const auto key = [&](std::uint64_t i) { return absl::StrCat(prefix, 1'000'000 + i); };
  WriteLayer layer(1);
  layer.Set({key(kRows - 1), ""}, 0, nullptr);  // so that the others arrive out of order
  PackedRow* const early = layer.Set({key(0), "old"}, 0, nullptr);
  for (std::uint64_t i = 1; i < kRows - 1; ++i) layer.Set({key(i), ""}, 0, nullptr);
  const std::string longer(100, 'n');
  layer.Set({key(0), longer}, 0, early);
  std::uint64_t rows = 0;
  for (WriteLayer::Cursor at(layer, "", std::nullopt); at.row() != nullptr; at.Next())
    ASSERT_EQ(at.row()->key(), key(rows++));
  EXPECT_EQ(rows, kRows);
  EXPECT_EQ(layer.Find(key(0))->value(), longer);
}

TEST(BufferedKv, ReadsTheNewestChangesWithoutTheDisk) {
  CountingDisk disk;
  BufferedKv kv(disk, kMiB);
  const auto key_of = [](int number) {
    return absl::StrCat(TablePrefix(kSpace, Table::kChanges), "e", 1000 + number);
  };
  const auto count_rows = [&](int from, int to) {
    return kv.Scan(key_of(from), key_of(to), kAll)->rows.size();
  };
  for (int first = 0; first < 300; first += 100) {
    const std::size_t scans = disk.scans;
    for (int number = first; number < first + 100; ++number) {
      ASSERT_TRUE(kv.Write({KvPut{key_of(number), "change"}}).ok());
      ASSERT_EQ(count_rows(number, number + 1), 1U);
    }
    EXPECT_EQ(disk.scans - scans, 2U);
    ASSERT_TRUE(kv.Sync().ok());
    EXPECT_EQ(count_rows(first, first + 100), 100U);
  }
  // A gap before stored changes is not the end.
  EXPECT_EQ(kv.Scan(key_of(5) + "a", key_of(6), kAll)->rows.size(), 0U);
  EXPECT_EQ(count_rows(6, 300), 294U);
}

}  // namespace
}  // namespace quorate::buffered_kv_test
