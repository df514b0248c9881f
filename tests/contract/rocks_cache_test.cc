// After a start, every kind of lookup caches the indexes and filters that it reads. RocksDB's releases differ in that.
#include <gtest/gtest.h>
#include <rocksdb/sst_file_reader.h>

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "storage/keys.h"
#include "storage/state/compaction_shape.h"
#include "storage/state/rocks_kv.h"
#include "storage/state/rocks_store.h"
#include "tests/contract/stores.h"

namespace quorate::rocks_cache_test {
namespace {

constexpr std::size_t kRows = 100'000;
constexpr std::size_t kBatches = 20;

// Of this process, also from the page cache.
std::uint64_t BytesRead() {
  std::string name;
  std::uint64_t bytes = 0;
  std::ifstream("/proc/self/io") >> name >> bytes;
  return bytes;
}

class RocksCacheTest : public testing::Test {
 protected:
  void SetUp() override {
    if (BytesRead() + BytesRead() == 0) GTEST_SKIP() << "the kernel does not count reads";
    KvBatch batch;
    for (std::size_t row = 0; row < kRows; ++row) batch.emplace_back(KvPut{KeyOf(row), "value"});
    Restart();
    ASSERT_EQ(db().Write(std::move(batch)), absl::OkStatus());
    ASSERT_EQ(db().Sync(), absl::OkStatus());
  }

  // `look_up` gets `count` neighbouring keys each time, so that it needs little besides the index and the filter.
  template <class LookUp>
  void ExpectIndexesAreReadOnce(std::size_t count, LookUp look_up) {
    std::vector<std::string> keys;
    keys.reserve(count);
    for (std::size_t row = 0; row < count; ++row) keys.push_back(KeyOf(row));
    Restart();
    const std::uint64_t before = BytesRead();
    for (std::size_t batch = 0; batch < kBatches; ++batch) look_up(keys);
    EXPECT_LT(BytesRead() - before, db().index_memory().total_bytes * kBatches / 2) << count;
  }

  RocksDatabase& db() { return *db_; }

 private:
  std::string KeyOf(std::size_t row) const { return table_ + std::to_string(kRows + row); }
  void Restart() {
    db_.reset();
    db_ = OpenRocksDatabase(folder_ / "map", {.reclaims_space = true}).value();
  }

  const std::string table_ = TablePrefix({GroupId(1), Generation(1)}, Table::kRow);
  TemporaryFolder folder_;
  std::unique_ptr<RocksDatabase> db_;
};

TEST_F(RocksCacheTest, BatchesOfAnySizeReadIndexesOnce) {
  for (const std::size_t count : {1U, 15U, 16U, 64U}) {
    ExpectIndexesAreReadOnce(count, [this](const std::vector<std::string>& keys) {
      std::size_t found = 0;
      db().GetMany(std::vector<std::string_view>(keys.begin(), keys.end()), 1 << 20,
                   [&found](std::string_view /*key*/, std::optional<std::string_view> value) {
                     if (value == "value") ++found;
                   });
      EXPECT_EQ(found, keys.size());
    });
  }
}

// A write looks up some of the rows that it replaces, to estimate the garbage.
TEST_F(RocksCacheTest, OverwritesReadIndexesOnce) {
  ExpectIndexesAreReadOnce(kBatches,
                           [this, next = 0U](const std::vector<std::string>& keys) mutable {
                             EXPECT_EQ(db().Write({KvPut{keys[next++], "new"}}), absl::OkStatus());
                           });
}

// Large enough for partitions (rocks_table_factory.h), with an index of about 500 KiB.
class RocksPartitionsTest : public testing::Test {
 protected:
  static constexpr std::size_t kLargeRows = 5000;

  static std::string KeyOf(std::size_t row) {
    return TablePrefix({GroupId(1 + static_cast<std::uint32_t>(row / 2000)), Generation(1)},
                       Table::kRow) +
           std::to_string(10'000 + row) + std::string(60, 'k');
  }
  static std::string ValueOf(std::size_t row) {
    return std::string(4000, 'v') + std::to_string(row);
  }

  // Each batch becomes a file that spans all keys.
  void Fill(std::size_t batches) const {
    const std::unique_ptr<RocksDatabase> db = OpenRocksDatabase(path(), {}).value();
    for (std::size_t first = 0; first < batches; ++first) {
      KvBatch batch;
      for (std::size_t row = first; row < kLargeRows; row += batches)
        batch.emplace_back(KvPut{KeyOf(row), ValueOf(row)});
      ASSERT_EQ(db->Write(std::move(batch)), absl::OkStatus());
      ASSERT_EQ(db->Sync(), absl::OkStatus());
    }
    // Further tiny files make a compaction take the last batches too.
    constexpr std::size_t kIndexesOfTinyFiles = 32 << 10;
    for (int i = 0; i < 300 && db->index_memory().unpartitioned_bytes > kIndexesOfTinyFiles; ++i) {
      ASSERT_EQ(db->Write({KvPut{KeyOf(1), ValueOf(1)}}), absl::OkStatus());
      ASSERT_EQ(db->Sync(), absl::OkStatus());
      std::this_thread::sleep_for(std::chrono::milliseconds(100));
    }
    ASSERT_LE(db->index_memory().unpartitioned_bytes, kIndexesOfTinyFiles);
  }

  void ExpectSmallReadsWithoutCache() const {
    const std::unique_ptr<RocksDatabase> db =
        OpenRocksDatabase(path(), {.cache_bytes = 1, .max_index_bytes = 1}).value();
    ASSERT_GT(db->index_memory().total_bytes, 150U << 10);
    const std::uint64_t before = BytesRead();
    for (std::size_t row = 0; row < kLargeRows; row += 50)
      EXPECT_EQ(db->Get(KeyOf(row)).value(), ValueOf(row));
    EXPECT_LT((BytesRead() - before) / (kLargeRows / 50), 32U << 10);
  }

  std::string path() const { return folder_ / "map"; }

 private:
  TemporaryFolder folder_;
};

TEST_F(RocksPartitionsTest, ALookupInALargeFlushReadsOnePartition) {
  Fill(1);
  ExpectSmallReadsWithoutCache();
}

TEST_F(RocksPartitionsTest, ACompactionOfSmallFlushesPartitionsItsOutput) {
  Fill(kMinLevel0Files);
  ExpectSmallReadsWithoutCache();
}

// Wherever a bit flips, a rebuild serves no wrong row, and loses those of one partition at most.
TEST_F(RocksPartitionsTest, ABadBlockOrPartitionLosesFewRows) {
  Fill(1);
  const std::string intact = path() + ".intact";
  std::filesystem::copy(path(), intact);
  std::string file;
  for (const auto& entry : std::filesystem::directory_iterator(path())) {
    if (entry.path().extension() == ".sst") file = entry.path();
  }
  rocksdb::SstFileReader reader({});
  ASSERT_TRUE(reader.Open(file).ok());
  const rocksdb::TableProperties sizes = *reader.GetTableProperties();
  for (const std::uint64_t offset : {sizes.data_size / 2, sizes.data_size + sizes.filter_size / 3,
                                     sizes.data_size + sizes.filter_size + sizes.index_size / 2}) {
    std::filesystem::remove_all(path());
    std::filesystem::copy(intact, path());
    std::fstream bytes(file, std::ios::in | std::ios::out | std::ios::binary);
    const int byte = bytes.seekg(static_cast<std::streamoff>(offset)).get();
    ASSERT_TRUE(
        bytes.seekp(static_cast<std::streamoff>(offset)).put(static_cast<char>(byte ^ 4)).flush());
    const std::unique_ptr<RocksStore> store = RocksStore::Open(path(), {}, 0).value();
    EXPECT_TRUE(absl::IsDataLoss(store->Scrub(std::size_t{1} << 30).damage)) << offset;
    ASSERT_EQ(store->Sync(), absl::OkStatus());
    std::size_t lost = 0;
    for (std::size_t row = 0; row < kLargeRows; ++row) {
      const absl::StatusOr<std::optional<std::string>> value = store->Get(KeyOf(row));
      if (absl::IsDataLoss(value.status())) ++lost;
      EXPECT_TRUE(absl::IsDataLoss(value.status()) || value.value() == ValueOf(row)) << row;
    }
    EXPECT_LT(lost, kLargeRows / 10) << offset;
  }
}

}  // namespace
}  // namespace quorate::rocks_cache_test
