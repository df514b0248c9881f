// After a start, every kind of lookup caches the indexes and filters that it reads. RocksDB's releases differ in that.
#include <gtest/gtest.h>

#include <cstdint>
#include <fstream>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "storage/keys.h"
#include "storage/state/rocks_kv.h"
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

}  // namespace
}  // namespace quorate::rocks_cache_test
