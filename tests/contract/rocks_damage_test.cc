// Damaged SST files: a scan or a compaction either sees every row or fails with the name of the file.
#include <gtest/gtest.h>
#include <rocksdb/db.h>
#include <rocksdb/sst_file_writer.h>
#include <rocksdb/table.h>

#include <chrono>
#include <filesystem>
#include <fstream>
#include <map>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "storage/state/rocks_kv.h"
#include "storage/state/rocks_open.h"
#include "storage/state/rocks_store.h"
#include "tests/contract/stores.h"

namespace quorate::rocks_damage_test {
namespace {

using Rows = std::map<std::string, std::string>;

constexpr int kFilesPerLevel = 3;
constexpr int kRowsPerFile = 24;
constexpr int kRows = kFilesPerLevel * kRowsPerFile;

std::string KeyOf(int row) { return "key" + std::to_string(1000 + row); }

struct SstFile {
  std::string path;
  int level = 0;
  std::uint64_t data_bytes = 0;  // the data blocks come first
};

void FlipBit(const SstFile& file, std::uint64_t offset, int bit = 2) {
  std::fstream bytes(file.path, std::ios::in | std::ios::out | std::ios::binary);
  bytes.seekg(static_cast<std::streamoff>(offset));
  const int byte = bytes.get();
  bytes.seekp(static_cast<std::streamoff>(offset));
  ASSERT_TRUE(bytes.put(static_cast<char>(byte ^ (1 << bit))).flush());
}

absl::StatusOr<Rows> ScanAll(const KvReader& kv, std::size_t page_rows) {
  Rows rows;
  for (std::string from;;) {
    const absl::StatusOr<KvPage> page = kv.Scan(from, "z", {page_rows, std::size_t{1} << 20});
    if (!page.ok()) return page.status();
    for (const KvRow& row : page->rows) rows[row.key] = row.value;
    if (!page->more) return rows;
    from = page->rows.back().key + '\0';
  }
}

void ExpectNames(const absl::Status& status, const SstFile& file) {
  EXPECT_EQ(status.code(), absl::StatusCode::kDataLoss) << status;
  EXPECT_NE(status.message().find(file.path), absl::string_view::npos) << status;
}

// Three files of several blocks on each of the levels 3, 2 and 1. Each level overwrites some rows of the one below, so a
// scan that loses a level returns stale values or too few rows.
class RocksDamage : public testing::Test {
 protected:
  enum class RangeDeletions : bool { kNone, kSome };

  void Create(RangeDeletions deletions) {
    const std::unique_ptr<rocksdb::DB> db = OpenDirectly();
    for (int level = 3; level >= 1; --level) {
      for (int first = 0; first < kRows; first += kRowsPerFile)
        AddFile(*db, level, first, deletions);
    }
    std::vector<rocksdb::LiveFileMetaData> live;
    db->GetLiveFilesMetaData(&live);
    rocksdb::TablePropertiesCollection properties;
    ASSERT_TRUE(db->GetPropertiesOfAllTables(&properties).ok());
    for (const rocksdb::LiveFileMetaData& file : live) {
      const std::string name = path_ + file.name;
      ASSERT_GE(properties.at(name)->num_data_blocks, 3U);
      files_.push_back({name, file.level, properties.at(name)->data_size});
    }
    ASSERT_EQ(files_.size(), 3U * kFilesPerLevel);
  }

  std::unique_ptr<rocksdb::DB> OpenDirectly() const {
    rocksdb::Options options;
    options.create_if_missing = true;
    options.disable_auto_compactions = true;
    options.compression = rocksdb::kNoCompression;
    rocksdb::BlockBasedTableOptions table;
    table.block_size = 256;
    options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
    OpenedDb<rocksdb::DB> db = nullptr;
    const rocksdb::Status status = rocksdb::DB::Open(options, path_, &db);
    EXPECT_TRUE(status.ok()) << status.ToString();
    return OwnDb<rocksdb::DB>(db);
  }

  absl::StatusOr<Rows> OpenAndScan(std::size_t page_rows) const {
    const absl::StatusOr<std::unique_ptr<Kv>> kv = OpenRocksKv(path_, {.read_only = true});
    if (!kv.ok()) return kv.status();
    return ScanAll(**kv, page_rows);
  }

  const std::string& path() const { return path_; }
  const Rows& rows() const { return rows_; }
  const std::vector<SstFile>& files() const { return files_; }

 private:
  void AddFile(rocksdb::DB& db, int level, int first, RangeDeletions deletions) {
    for (int row = first; row < first + kRowsPerFile; ++row) {
      if (level != 3 && row % 2 != level % 2) continue;
      rows_[KeyOf(row)] = std::string(100, static_cast<char>('0' + level));
      ASSERT_TRUE(db.Put({}, KeyOf(row), rows_[KeyOf(row)]).ok());
    }
    // The snapshot keeps the deleted rows in the same file as the range deletion.
    const rocksdb::Snapshot* const snapshot = db.GetSnapshot();
    if (deletions == RangeDeletions::kSome) {
      const std::string from = KeyOf(first + 5 * level - 4);
      const std::string to = KeyOf(first + 5 * level + 3);
      ASSERT_TRUE(db.DeleteRange({}, db.DefaultColumnFamily(), from, to).ok());
      rows_.erase(rows_.lower_bound(from), rows_.lower_bound(to));
    }
    ASSERT_TRUE(db.Flush({}).ok());
    rocksdb::ColumnFamilyMetaData levels;
    db.GetColumnFamilyMetaData(&levels);
    rocksdb::CompactionOptions uncompressed;
    uncompressed.compression = rocksdb::kNoCompression;
    ASSERT_TRUE(db.CompactFiles(uncompressed, {levels.levels[0].files.at(0).name}, level).ok());
    db.ReleaseSnapshot(snapshot);
  }

  TemporaryFolder folder_;
  std::string path_ = folder_ / "map";
  Rows rows_;
  std::vector<SstFile> files_;
};

std::vector<std::uint64_t> FirstMiddleAndLastBlock(const SstFile& file) {
  return {20, file.data_bytes / 2, file.data_bytes - 20};
}

TEST_F(RocksDamage, AScanFailsOnEveryCorruptDataBlockAndNamesTheFile) {
  Create(RangeDeletions::kNone);
  ASSERT_EQ(OpenAndScan(7).value(), rows());
  for (const SstFile& file : files()) {
    for (const std::uint64_t offset : FirstMiddleAndLastBlock(file)) {
      SCOPED_TRACE(testing::Message() << "level " << file.level << ", offset " << offset);
      FlipBit(file, offset);
      for (const std::size_t page_rows : {1U, 7U, 1000U})
        ExpectNames(OpenAndScan(page_rows).status(), file);
      FlipBit(file, offset);
    }
  }
}

// Index, properties and range deletion blocks too. A block that is deleted as a whole may never be read.
TEST_F(RocksDamage, NoFlippedBitChangesTheResultOfAScanOverRangeDeletions) {
  Create(RangeDeletions::kSome);
  ASSERT_EQ(OpenAndScan(7).value(), rows());
  int failures = 0;
  for (const SstFile& file : files()) {
    for (std::uint64_t offset = 0; offset < std::filesystem::file_size(file.path); offset += 61) {
      SCOPED_TRACE(testing::Message() << "level " << file.level << ", offset " << offset);
      FlipBit(file, offset);
      const absl::StatusOr<Rows> found = OpenAndScan(1000);
      FlipBit(file, offset);
      if (found.ok()) {
        EXPECT_TRUE(*found == rows());
      } else {
        ++failures;
        ExpectNames(found.status(), file);
      }
    }
  }
  EXPECT_GT(failures, 200);
}

// RocksDB parses the properties block, which is among these, before it verifies the checksum.
TEST_F(RocksDamage, NoFlippedBitAtTheEndOfAFileAbortsItsReader) {
  Create(RangeDeletions::kNone);
  const SstFile& file = files().front();
  const std::uint64_t size = std::filesystem::file_size(file.path);
  for (std::uint64_t offset = size - 128; offset < size; ++offset) {
    for (int bit = 0; bit < 8; ++bit) {
      SCOPED_TRACE(testing::Message() << "offset " << offset << " of " << size << ", bit " << bit);
      FlipBit(file, offset, bit);
      const absl::StatusOr<Rows> found = OpenAndScan(1000);
      FlipBit(file, offset, bit);
      if (found.ok()) {
        EXPECT_TRUE(*found == rows());
      } else {
        ExpectNames(found.status(), file);
      }
    }
  }
}

TEST_F(RocksDamage, APinnedViewReportsAShortRead) {
  Create(RangeDeletions::kNone);
  const std::unique_ptr<Kv> kv = OpenRocksKv(path()).value();
  const BufferedKv buffered(*kv, 0);
  const std::unique_ptr<KvReader> pinned = buffered.Pin("", std::nullopt).value();
  const SstFile& file = files()[kFilesPerLevel + 1];
  std::filesystem::resize_file(file.path, 0);
  ExpectNames(ScanAll(*pinned, 1000).status(), file);
  ExpectNames(buffered.read_failure(), file);
}

// Tests the linked library: compactions of deep levels cannot be started through `Kv` with little data.
TEST_F(RocksDamage, ACompactionFailsOnEveryCorruptDataBlockAndDropsNoRow) {
  Create(RangeDeletions::kNone);
  std::vector<std::string> all;
  for (const SstFile& file : files()) all.push_back(file.path);
  for (const SstFile& file : files()) {
    for (const std::uint64_t offset : FirstMiddleAndLastBlock(file)) {
      FlipBit(file, offset);
      const rocksdb::Status status = OpenDirectly()->CompactFiles({}, all, 4);
      FlipBit(file, offset);
      ASSERT_TRUE(status.IsCorruption()) << file.level << " " << offset << status.ToString();
    }
  }
  EXPECT_EQ(OpenAndScan(1000).value(), rows());
}

TEST_F(RocksDamage, AFailedBackgroundCompactionStopsWritesAndNamesTheFile) {
  Create(RangeDeletions::kNone);
  const SstFile& file = files()[1];
  ASSERT_EQ(file.level, 1);
  FlipBit(file, 20);
  {
    const std::unique_ptr<Kv> kv = OpenRocksKv(path()).value();
    absl::Status status;
    for (int i = 0; i < 3000 && status.ok(); ++i) {
      status = kv->Write({KvDelete{"a"}, KvDelete{"y"}});  // overlaps all of level 1
      status.Update(kv->Sync());
      std::this_thread::sleep_for(std::chrono::milliseconds(10));
    }
    ExpectNames(status, file);
  }
  FlipBit(file, 20);
  EXPECT_EQ(OpenAndScan(1000).value(), rows());
}

TEST_F(RocksDamage, ScansWorkWithFewerDescriptorsThanFiles) {
  Create(RangeDeletions::kSome);
  const auto descriptors = [] {
    return std::distance(std::filesystem::directory_iterator("/proc/self/fd"), {});
  };
  const auto before = descriptors();
  const std::unique_ptr<Kv> kv =
      OpenRocksKv(path(), {.cache_bytes = 0, .read_only = true, .max_open_files = 1}).value();
  EXPECT_EQ(ScanAll(*kv, 7).value(), rows());
  EXPECT_LE(descriptors(), before + 1);
  // A file that cannot be reopened is an error, not an empty file.
  for (const int file : {1, 2})
    std::filesystem::remove(files()[static_cast<std::size_t>(file)].path);
  EXPECT_FALSE(ScanAll(*kv, 1000).ok());
}

TEST_F(RocksDamage, ARebuildKeepsEveryRowOutsideTheBadBlockOnEveryLevel) {
  Create(RangeDeletions::kSome);
  const std::string intact = path() + ".intact";
  std::filesystem::copy(path(), intact);
  for (const SstFile& file : files()) {
    for (const std::uint64_t offset : FirstMiddleAndLastBlock(file)) {
      SCOPED_TRACE(testing::Message() << file.path << ", offset " << offset);
      std::filesystem::remove_all(path());
      std::filesystem::copy(intact, path());
      FlipBit(file, offset);
      const std::unique_ptr<RocksStore> store = RocksStore::Open(path(), {}, 0).value();
      ExpectNames(store->Scrub(std::size_t{1} << 30).damage, file);
      ASSERT_EQ(store->Sync(), absl::OkStatus());
      int lost = 0;
      for (int row = 0; row < kRows; ++row) {
        const absl::StatusOr<std::optional<std::string>> value = store->Get(KeyOf(row));
        const auto expected = rows().find(KeyOf(row));
        if (absl::IsDataLoss(value.status())) {
          ++lost;
        } else {
          EXPECT_EQ(value.value().value_or(""), expected == rows().end() ? "" : expected->second);
        }
      }
      EXPECT_LE(lost, kRowsPerFile);
    }
  }
}

// RocksDB 7.8 drops the rows with sequence number 0 if a snapshot has that number.
TEST_F(RocksDamage, ACompactionUnderASnapshotKeepsTheRowsOfTheFirstFile) {
  KvBatch batch;
  rocksdb::SstFileWriter file({}, rocksdb::Options());
  ASSERT_TRUE(file.Open(path() + ".sst").ok());
  for (int row = 0; row < kRows; ++row) {
    batch.push_back(KvPut{KeyOf(row), "v"});
    ASSERT_TRUE(file.Put(KeyOf(row), "v").ok());
  }
  ASSERT_TRUE(file.Finish().ok());
  for (const bool is_of_old_release : {false, true}) {
    std::filesystem::remove_all(path());
    if (is_of_old_release) {
      ASSERT_TRUE(OpenDirectly()->IngestExternalFile({path() + ".sst"}, {}).ok());
    }
    ASSERT_TRUE(OpenRocksKv(path()).value()->Write(is_of_old_release ? KvBatch() : batch).ok());
    {
      const std::unique_ptr<rocksdb::DB> db = OpenDirectly();
      const rocksdb::ManagedSnapshot snapshot(db.get());
      rocksdb::CompactRangeOptions options;
      options.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForce;
      ASSERT_TRUE(db->CompactRange(options, nullptr, nullptr).ok());
    }
    EXPECT_EQ(OpenAndScan(1000).value().size(), batch.size()) << is_of_old_release;
  }
}

}  // namespace
}  // namespace quorate::rocks_damage_test
