// One wrong bit anywhere in a state store costs no namespace that has no row there, in the files of any release.
#include "storage/state/rocks_lenient.h"

#include <gtest/gtest.h>
#include <rocksdb/db.h>

#include <filesystem>
#include <fstream>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "storage/keys.h"
#include "storage/state/readable_scan.h"
#include "storage/state/rocks_manifest.h"
#include "storage/state/rocks_open.h"
#include "storage/state/rocks_store.h"
#include "tests/contract/kv_model.h"
#include "tests/contract/stores.h"

namespace quorate::rocks_lenient_test {
namespace {

namespace fs = std::filesystem;
using kv_model::After;
using kv_model::Model;

constexpr std::uint32_t kIdle = 1;  // the namespace between two busy ones

std::string KeyOf(std::uint32_t group, Table table, int row) {
  return absl::StrCat(TablePrefix({GroupId(group), Generation(1)}, table), 1000 + row);
}

std::string ContentOf(const fs::path& file) {
  std::string bytes(fs::file_size(file), '\0');
  std::ifstream(file, std::ios::binary).read(bytes.data(), std::ssize(bytes));
  return bytes;
}

void FlipBit(const fs::path& file, std::size_t offset) {
  const char flipped = static_cast<char>(ContentOf(file).at(offset) ^ (1 << offset % 8));
  std::fstream bytes(file, std::ios::in | std::ios::out | std::ios::binary);
  bytes.seekp(static_cast<std::streamoff>(offset));
  ASSERT_TRUE(bytes.put(flipped).flush());
}

Model RowsOf(const KvReader& kv) {
  Model rows;
  for (std::string from;;) {
    const KvPage page = kv.Scan(from, std::nullopt, {17, 1 << 20}).value();
    for (const KvRow& row : page.rows) rows[row.key] = row.value;
    if (!page.more) return rows;
    from = page.rows.back().key + '\0';
  }
}

enum class Layout : bool { kOfRelease4, kCurrent };

class RocksLenient : public testing::TestWithParam<Layout> {
 protected:
  void SetUp() override {
    KvBatch first;
    KvBatch second;
    for (const Table table : {Table::kRow, Table::kChanges}) {
      for (std::uint32_t group = 0; group < 3; ++group) {
        for (int row = 0; row < 6; ++row) {
          const std::string key = KeyOf(group, table, row);
          first.emplace_back(KvPut{key, "old"});
          if (group != kIdle && row == 1) second.emplace_back(KvDelete{key});
          if (group != kIdle && row == 3) second.emplace_back(KvPut{key, "recent"});
        }
      }
    }
    Flush(first);
    Flush(second);
  }

  // Adds one file.
  void Flush(const KvBatch& batch) {
    older_ = rows_;
    rows_ = After(rows_, batch);
    if (GetParam() == Layout::kCurrent) {
      const std::unique_ptr<Kv> kv = OpenRocksKv(path()).value();
      ASSERT_EQ(kv->Write(batch), absl::OkStatus());
      ASSERT_EQ(kv->Sync(), absl::OkStatus());
      return;
    }
    rocksdb::Options options;
    options.create_if_missing = true;
    options.disable_auto_compactions = true;
    options.compression = rocksdb::kNoCompression;
    OpenedDb<rocksdb::DB> opened = nullptr;
    ASSERT_TRUE(rocksdb::DB::Open(options, path(), &opened).ok());
    const std::unique_ptr<rocksdb::DB> db = OwnDb<rocksdb::DB>(opened);
    for (const KvChange& change : batch) {
      const auto* const put = std::get_if<KvPut>(&change);
      ASSERT_TRUE(
          (put ? db->Put({}, put->key, put->value) : db->Delete({}, FirstKeyOf(change))).ok());
    }
    ASSERT_TRUE(db->Flush({}).ok());
  }

  fs::path NewestFile(const std::string& part_of_name) const {
    fs::path newest;
    for (const auto& file : fs::directory_iterator(path())) {
      if (file.path().filename().string().find(part_of_name) != std::string::npos)
        newest = std::max(newest, file.path());
    }
    return newest;
  }

  // Expects each key to be as after the last flush or the one before it, and counts the latter.
  int CountStaleKeys() const {
    const std::unique_ptr<Kv> kv = OpenSkippingDamage(path(), 2).value();
    Model found = RowsOf(*kv);
    Model latest = rows_;
    int stale = 0;
    for (const auto& [key, older] : older_) {
      if (found[key] == latest[key]) continue;
      ++stale;
      EXPECT_EQ(found[key], older);
      EXPECT_TRUE(absl::IsDataLoss(kv->damage()));
    }
    EXPECT_EQ(found.size(), older_.size());
    return stale;
  }

  std::string path() const { return folder_ / "map"; }
  const Model& rows() const { return rows_; }

 private:
  TemporaryFolder folder_;
  Model older_;
  Model rows_;
};

TEST_P(RocksLenient, DamageAnywhereInATableFileCostsOnlyItsOwnChanges) {
  const fs::path file = NewestFile(".sst");
  int harmful = 0;
  for (std::size_t offset = 0; offset < fs::file_size(file); offset += 5) {
    SCOPED_TRACE(offset);
    FlipBit(file, offset);
    harmful += CountStaleKeys() > 0 ? 1 : 0;
    FlipBit(file, offset);
  }
  EXPECT_GT(harmful, 20);
  fs::resize_file(file, 100);
  EXPECT_EQ(CountStaleKeys(), 8);
  fs::remove(file);
  EXPECT_EQ(CountStaleKeys(), 8);
}

TEST_P(RocksLenient, TheOtherBlocksOfADamagedFileCount) {
  for (const char version : {'a', 'b'}) {
    KvBatch batch;
    for (int row = 0; row < 90; ++row) {
      batch.emplace_back(KvPut{KeyOf(5, Table::kRow, row), std::string(1000, version)});
      if (version == 'b' && row % 3 == 0) batch.back() = KvDelete{KeyOf(5, Table::kRow, row)};
    }
    Flush(batch);
  }
  const fs::path file = NewestFile(".sst");
  for (std::size_t offset = 10; offset < 60'000; offset += 3'500) {
    FlipBit(file, offset);
    const int stale = CountStaleKeys();
    EXPECT_TRUE(stale > 0 && stale <= 8) << offset << ": " << stale;
    FlipBit(file, offset);
  }
}

TEST_P(RocksLenient, AWrongBitInTheManifestOrInCurrentCostsNothing) {
  for (const fs::path& file : {NewestFile("MANIFEST"), NewestFile("CURRENT")}) {
    for (std::size_t offset = 0; offset < fs::file_size(file); ++offset) {
      FlipBit(file, offset);
      EXPECT_EQ(CountStaleKeys(), 0) << file << " " << offset;
      FlipBit(file, offset);
    }
  }
  fs::remove(NewestFile("CURRENT"));
  EXPECT_FALSE(OpenRocksKv(path()).ok());
  EXPECT_EQ(CountStaleKeys(), 0);
}

TEST_P(RocksLenient, OpeningKeepsTheFilesThatOnlyABadEndOfTheManifestNames) {
  const fs::path manifest = NewestFile("MANIFEST");
  const std::string intact = ContentOf(manifest);
  std::size_t end = intact.size();
  for (int record = 0; record < 2; ++record)  // of the last flush
    end = FindBadManifestRecord(intact.substr(0, end - 1)).value_or(0);
  fs::resize_file(manifest, end);
  fs::resize_file(manifest, intact.size());  // zeros
  ASSERT_NE(RowsOf(*RocksStore::Open(path(), {}).value()), rows());
  std::ofstream((path() + ".damaged") / manifest.filename(), std::ios::binary) << intact;
  EXPECT_EQ(RowsOf(*OpenSkippingDamage(path() + ".damaged", 2).value()), rows());
}

TEST_P(RocksLenient, OnlyInOldFilesDoesABadBlockReachBeyondItsTable) {
  const fs::path file = NewestFile(".sst");
  const std::string content = ContentOf(file);
  int blocks = 0;
  for (std::size_t at = 0; (at = content.find("recent", at + 1)) != std::string::npos; ++blocks) {
    FlipBit(file, at);
    const std::unique_ptr<Kv> kv = OpenRocksKv(path(), {.read_only = true}).value();
    ReadableScan scan(*kv, MapIdentityKey());
    std::size_t readable = 0;
    while (const std::size_t more = scan.Next({100, 1 << 20}).value().size()) readable += more;
    ASSERT_EQ(scan.lost().ranges().size(), 1U);
    const LostRange& lost = scan.lost().ranges().front();
    EXPECT_EQ(TablePrefixOf(lost.from) == TablePrefixOf(lost.to), GetParam() == Layout::kCurrent);
    EXPECT_EQ(readable == rows().size() - 2, GetParam() == Layout::kCurrent);
    FlipBit(file, at);
  }
  EXPECT_EQ(blocks, 4);
}

INSTANTIATE_TEST_SUITE_P(Layouts, RocksLenient,
                         testing::Values(Layout::kOfRelease4, Layout::kCurrent));

}  // namespace
}  // namespace quorate::rocks_lenient_test
