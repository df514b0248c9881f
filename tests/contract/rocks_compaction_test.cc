// Which files of the state store real compactions rewrite, and that merges of level 0 keep every row.
#include <gtest/gtest.h>
#include <pthread.h>
#include <rocksdb/convenience.h>
#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/file_system.h>
#include <rocksdb/utilities/options_util.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <filesystem>
#include <iterator>
#include <set>
#include <thread>

#include "absl/functional/function_ref.h"
#include "absl/strings/str_cat.h"
#include "engine/base/prf.h"
#include "storage/keys.h"
#include "storage/state/compaction_shape.h"
#include "storage/state/rocks_kv.h"
#include "storage/state/rocks_open.h"
#include "tests/contract/kv_model.h"
#include "tests/contract/stores.h"

namespace quorate::rocks_compaction_test {
namespace {

using kv_model::After;
using kv_model::Model;
using FileNames = std::set<std::string>;

constexpr std::uint64_t kRows = 20'000;
constexpr std::uint64_t kHotRows = 300;  // the first ones
constexpr std::size_t kValueBytes = 1000;
constexpr MapSpace kSpace{GroupId(1), Generation(0)};

std::string KeyOf(std::uint64_t row, Table table = Table::kRow) {
  return absl::StrCat(TablePrefix(kSpace, table), 10'000'000 + row);
}

// Enough for merges.
KvBatch AllRows(Table table = Table::kRow) {
  KvBatch batch;
  for (std::uint64_t row = 0; row < kRows; ++row)
    batch.emplace_back(KvPut{KeyOf(row, table), std::string(kValueBytes, 'v')});
  return batch;
}

// Of hot rows. Those with few rows go through the memtable, and the others are ingested.
KvBatch RandomBatch(std::uint64_t draw) {
  KvBatch batch;
  if (Below(Mix(draw, 1), 8) == 0) {
    const std::uint64_t from = Below(Mix(draw, 2), kHotRows - 30);
    batch.emplace_back(KvDeleteRange{KeyOf(from), KeyOf(from + 1 + Below(Mix(draw, 3), 30))});
  }
  const std::uint64_t stride = Below(Mix(draw, 4), 3) == 0 ? 100 : 10;
  for (std::uint64_t row = Below(Mix(draw, 5), stride); row < kHotRows; row += stride) {
    if (Below(Mix(draw, 100 + row), 5) == 0) {
      batch.emplace_back(KvDelete{KeyOf(row)});
    } else {
      batch.emplace_back(KvPut{KeyOf(row), absl::StrCat(draw)});
    }
  }
  return batch;
}

// By a scan, which lookups must agree with.
Model HotRowsOf(const KvReader& kv) {
  Model rows;
  const KvPage page = kv.Scan(KeyOf(0), KeyOf(kHotRows), {kRows, kRows * kValueBytes}).value();
  for (const KvRow& row : page.rows) rows[row.key] = row.value;
  for (std::uint64_t row = 0; row < kHotRows; ++row) {
    const auto scanned = rows.find(KeyOf(row));
    EXPECT_EQ(kv.Get(KeyOf(row)).value(),
              scanned == rows.end() ? std::nullopt : std::optional(scanned->second));
  }
  return rows;
}

bool Eventually(absl::FunctionRef<bool()> holds) {
  for (int attempt = 0; attempt < 60'000 && !holds(); ++attempt)
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  return holds();
}

// Real files. For those with `pattern` in their name, a sync by the merging or the compacting thread does its work and then
// reports `error`.
class FailingCompactions final : public rocksdb::FileSystemWrapper {
 public:
  FailingCompactions(std::string pattern, rocksdb::IOStatus error)
      : FileSystemWrapper(rocksdb::FileSystem::Default()),
        pattern_(std::move(pattern)),
        error_(std::move(error)) {}
  const char* Name() const override { return "FailingCompactions"; }
  bool has_failed() const { return has_failed_; }
  void Heal() { is_healed_ = true; }

  rocksdb::IOStatus NewWritableFile(const std::string& name, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* file,
                                    rocksdb::IODebugContext* debug) override {
    rocksdb::IOStatus status = target()->NewWritableFile(name, options, file, debug);
    if (status.ok() && name.find(pattern_) != std::string::npos)
      *file = std::make_unique<File>(std::move(*file), *this);
    return status;
  }

 private:
  class File final : public rocksdb::FSWritableFileOwnerWrapper {
   public:
    File(std::unique_ptr<rocksdb::FSWritableFile> file, FailingCompactions& files)
        : FSWritableFileOwnerWrapper(std::move(file)), files_(files) {}

    rocksdb::IOStatus Sync(const rocksdb::IOOptions& options,
                           rocksdb::IODebugContext* debug) override {
      rocksdb::IOStatus status = target()->Sync(options, debug);
      std::array<char, 16> name{};
      pthread_getname_np(pthread_self(), name.data(), name.size());
      const std::string_view thread = name.data();
      if (files_.is_healed_ || (thread != "state-merger" && thread != "rocksdb:low")) return status;
      files_.has_failed_ = true;
      return files_.error_;
    }

   private:
    FailingCompactions& files_;
  };

  const std::string pattern_;
  const rocksdb::IOStatus error_;
  std::atomic<bool> has_failed_ = false;
  std::atomic<bool> is_healed_ = false;
};

class RocksCompaction : public testing::Test {
 protected:
  void SetUp() override { Reopen(); }

  void Reopen(const std::shared_ptr<rocksdb::FileSystem>& files = nullptr) {
    kv_.reset();
    env_ = files == nullptr ? nullptr : rocksdb::NewCompositeEnv(files);
    kv_ = OpenRocksKv(folder_ / "map", {.reclaims_space = true, .env = env_.get()}).value();
  }
  void Flush(KvBatch batch) {
    ASSERT_EQ(kv_->Write(std::move(batch)), absl::OkStatus());
    ASSERT_EQ(kv_->Sync(), absl::OkStatus());
  }
  // Leaves the time for a merge that real flushes do.
  void FlushAndMerge(KvBatch batch) {
    Flush(std::move(batch));
    ASSERT_TRUE(Eventually([this] { return Files().size() <= kMaxLevel0Files - 4; }));
  }

  FileNames Files() const {
    FileNames names;
    for (const auto& file : std::filesystem::directory_iterator(folder_ / "map")) {
      if (file.path().extension() == ".sst") names.insert(file.path().filename());
    }
    return names;
  }
  bool Keeps(const FileNames& files) const { return std::ranges::includes(Files(), files); }
  Kv& kv() { return *kv_; }

 private:
  TemporaryFolder folder_;
  std::unique_ptr<rocksdb::Env> env_;
  std::unique_ptr<Kv> kv_;
};

TEST_F(RocksCompaction, SmallFlushesAreMergedAndLeaveTheDataAlone) {
  Flush(AllRows());
  const FileNames data = Files();
  Model model = HotRowsOf(kv());
  for (std::uint64_t boot = 0; boot < 4; ++boot) {
    {
      const Model pinned_model = model;
      const std::unique_ptr<KvReader> pinned = kv().Pin("", std::nullopt).value();
      for (std::uint64_t flush = 0; flush < 50; ++flush) {
        const KvBatch batch = RandomBatch(Mix(boot, flush));
        model = After(std::move(model), batch);
        ASSERT_NO_FATAL_FAILURE(FlushAndMerge(batch));
        ASSERT_EQ(HotRowsOf(kv()), model) << boot << ", " << flush;
      }
      EXPECT_EQ(HotRowsOf(*pinned), pinned_model);
    }
    Reopen();
  }
  EXPECT_EQ(HotRowsOf(kv()), model);
  EXPECT_TRUE(Keeps(data));
}

// The reclaimer ignores this table.
TEST_F(RocksCompaction, ManyTombstonesEndTheMerges) {
  Flush(AllRows(Table::kSession));
  const FileNames data = Files();
  KvBatch deletes;
  for (std::uint64_t row = 0; row < 500'000; ++row)
    deletes.emplace_back(KvDelete{KeyOf(row, Table::kSession)});
  Flush(std::move(deletes));
  for (int flush = 1; flush < kMaxLevel0Files; ++flush)
    Flush({KvPut{KeyOf(0, Table::kSession), ""}});
  EXPECT_TRUE(Eventually([&] { return !Keeps(data); }));
}

// If each had a level of its own, none would be compacted.
TEST_F(RocksCompaction, TheFirstLargeFlushesEndUpInOneLevel) {
  for (int flush = 0; flush <= kMinLevel0Files; ++flush) Flush(AllRows());
  EXPECT_TRUE(Eventually([this] { return Files().size() == 1; }));
}

TEST_F(RocksCompaction, TheIndexOfAHistoryIsReclaimedOnlyWhereThatIsProfitable) {
  KvBatch batch = AllRows();
  std::ranges::move(AllRows(Table::kChangeIndex), std::back_inserter(batch));
  Flush(std::move(batch));
  const FileNames data = Files();
  const auto drop_before = [](std::uint64_t row) {
    return KvBatch{KvDeleteRange{KeyOf(0, Table::kChangeIndex), KeyOf(row, Table::kChangeIndex)}};
  };
  Flush(drop_before(kRows / 4));
  // Lets the reclaimer finish a compaction that it should not have started.
  std::this_thread::sleep_for(std::chrono::milliseconds(500));
  EXPECT_TRUE(Keeps(data));
  Flush(drop_before(kRows));
  EXPECT_TRUE(Eventually([&] { return !Keeps(data); }));
}

// With dynamic level sizes, RocksDB would move a large level 2 down at once.
TEST(RocksLevels, AStoreOfAnEarlierReleaseKeepsItsStaticLevels) {
  for (const int level : {1, 2, 6}) {
    const TemporaryFolder folder;
    rocksdb::Options options;
    options.create_if_missing = true;
    options.level_compaction_dynamic_level_bytes = false;
    {
      OpenedDb<rocksdb::DB> opened = nullptr;
      ASSERT_TRUE(rocksdb::DB::Open(options, folder / "map", &opened).ok());
      const std::unique_ptr<rocksdb::DB> db = OwnDb<rocksdb::DB>(opened);
      rocksdb::CompactRangeOptions moving;
      moving.change_level = true;
      moving.target_level = level;
      ASSERT_TRUE(db->Put({}, "key", "value").ok());
      ASSERT_TRUE(db->CompactRange(moving, nullptr, nullptr).ok());
    }
    EXPECT_EQ(OpenRocksKv(folder / "map").value()->Get("key").value(), "value");
    rocksdb::DBOptions database;
    std::vector<rocksdb::ColumnFamilyDescriptor> families;
    ASSERT_TRUE(
        rocksdb::LoadLatestOptions(rocksdb::ConfigOptions(), folder / "map", &database, &families)
            .ok());
    EXPECT_EQ(families.at(0).options.level_compaction_dynamic_level_bytes, level == 6);
  }
}

// RocksDB itself would continue after a lack of space, and the store could then delete no file.
TEST_F(RocksCompaction, AStoreFailsAndOpensAgainAfterAMergeHasFailedToSyncTheManifest) {
  Reopen(std::make_shared<FailingCompactions>("MANIFEST-", rocksdb::IOStatus::NoSpace()));
  Flush(AllRows());
  Model model = HotRowsOf(kv());
  for (int flush = 0; flush < kMaxLevel0Files - 4; ++flush) {
    const KvBatch batch{KvPut{KeyOf(0), absl::StrCat(flush)}};
    model = After(std::move(model), batch);
    Flush(batch);
  }
  EXPECT_TRUE(Eventually([this] { return !kv().Sync().ok(); }));
  Reopen();
  EXPECT_EQ(HotRowsOf(kv()), model);
}

TEST_F(RocksCompaction, FilesAreDeletedAgainAfterAMergeHasRunOutOfSpace) {
  const auto files = std::make_shared<FailingCompactions>(".sst", rocksdb::IOStatus::NoSpace());
  Reopen(files);
  Flush(AllRows());
  for (int flush = 0; flush < kMaxLevel0Files - 4; ++flush) Flush({KvPut{KeyOf(0), "new"}});
  ASSERT_TRUE(Eventually([&] { return files->has_failed(); }));
  files->Heal();
  const FileNames before = Files();
  EXPECT_TRUE(Eventually([&] {
    Flush({KvPut{KeyOf(0), "new"}});
    return std::ranges::count_if(Files(),
                                 [&](const auto& name) { return before.contains(name); }) <= 1;
  }));
  EXPECT_EQ(kv().Get(KeyOf(0)).value(), "new");
}

TEST_F(RocksCompaction, WritesContinueWhileCompactionsRunOutOfSpace) {
  const auto files = std::make_shared<FailingCompactions>(".sst", rocksdb::IOStatus::NoSpace());
  Reopen(files);
  Model model;
  for (int flush = 0; flush <= kSlowdownLevel0Files + 1; ++flush) {
    KvBatch batch;  // large enough to be ingested
    for (std::uint64_t row = 0; row < kHotRows; ++row)
      batch.emplace_back(KvPut{KeyOf(row), absl::StrCat(flush, std::string(kValueBytes, 'v'))});
    model = After(std::move(model), batch);
    ASSERT_NO_FATAL_FAILURE(Flush(batch));
  }
  EXPECT_TRUE(Eventually([&] { return files->has_failed(); }));
  EXPECT_EQ(HotRowsOf(kv()), model);
}

TEST_F(RocksCompaction, SpaceIsReclaimedAlthoughLookupsAreInFlight) {
  const std::jthread reader([this](const std::stop_token& stop) {
    while (!stop.stop_requested()) EXPECT_TRUE(kv().Get(KeyOf(0)).ok());
  });
  for (int round = 0; round < 3; ++round) {
    Flush(AllRows());
    Flush({KvDeleteRange{KeyOf(0), KeyOf(kRows)}});
    ASSERT_TRUE(Eventually([this] { return Files().empty(); })) << round;
  }
}

// Flushes do not wait for merges here, so the faults also strike during those.
TEST(RocksMerge, KeepsWhatWasSyncedThroughPowerCutsAndFailedWrites) {
  using Fault = FaultyEnv::Fault;
  FaultyEnv files;
  const auto open = [&files] { return OpenRocksKv("/map", {.env = files.env()}).value(); };
  std::vector<Model> possible;
  {
    const std::unique_ptr<Kv> kv = open();
    ASSERT_TRUE(kv->Write(AllRows()).ok() && kv->Sync().ok());
    possible = {HotRowsOf(*kv)};
  }
  for (std::uint64_t boot = 0; boot < 60; ++boot) {
    std::unique_ptr<Kv> kv = open();
    const Model found = HotRowsOf(*kv);
    ASSERT_NE(std::ranges::find(possible, found), possible.end()) << boot;
    possible = {found};
    files.Fail(boot % 3 == 0   ? Fault::kStop
               : boot % 3 == 1 ? Fault::kSyncs
                               : Fault::kNoSpace,
               Below(Mix(boot, 0), 300));
    for (std::uint64_t flush = 1; flush < 100; ++flush) {
      const KvBatch batch = RandomBatch(Mix(boot, flush));
      possible.push_back(After(possible.back(), batch));
      if (!kv->Write(batch).ok() || !kv->Sync().ok()) break;
      possible.erase(possible.begin());
    }
    files.Fail(Fault::kStop);
    kv.reset();
    files.LosePower(boot);
  }
}

}  // namespace
}  // namespace quorate::rocks_compaction_test
