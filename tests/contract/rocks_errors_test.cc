// What the real state store does when reads or compactions fail for a while, compared with the reference map.
#include <gtest/gtest.h>
#include <pthread.h>
#include <rocksdb/env.h>
#include <rocksdb/file_system.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <filesystem>
#include <functional>
#include <mutex>
#include <system_error>
#include <thread>

#include "absl/functional/function_ref.h"
#include "absl/strings/str_cat.h"
#include "engine/base/prf.h"
#include "storage/state/compaction_shape.h"
#include "storage/state/rocks_store.h"
#include "tests/contract/kv_model.h"
#include "tests/contract/stores.h"

namespace quorate::rocks_errors_test {
namespace {

using kv_model::After;
using kv_model::Model;

constexpr std::uint64_t kRows = 400;
constexpr std::size_t kWholePass = std::size_t{1} << 30;

std::string KeyOf(std::uint64_t row) { return absl::StrCat("key", 1000 + row); }

// Those with few rows go through the memtable, and the others are ingested.
KvBatch RandomBatch(std::uint64_t draw) {
  KvBatch batch;
  if (Below(Mix(draw, 1), 4) == 0) {
    const std::uint64_t from = Below(Mix(draw, 2), kRows - 30);
    batch.emplace_back(KvDeleteRange{KeyOf(from), KeyOf(from + 1 + Below(Mix(draw, 3), 30))});
  }
  const std::uint64_t stride = Below(Mix(draw, 4), 3) == 0 ? 100 : 5;
  for (std::uint64_t row = Below(Mix(draw, 5), stride); row < kRows; row += stride) {
    if (Below(Mix(draw, 100 + row), 5) == 0) {
      batch.emplace_back(KvDelete{KeyOf(row)});
    } else {
      batch.emplace_back(KvPut{KeyOf(row), absl::StrCat(draw, std::string(200, 'v'))});
    }
  }
  return batch;
}

KvBatch AllRows() {
  KvBatch batch;
  for (std::uint64_t row = 0; row < kRows; ++row)
    batch.emplace_back(KvPut{KeyOf(row), std::string(200, 'v')});
  return batch;
}

absl::StatusOr<Model> RowsOf(const KvReader& kv, const std::string& from = "a") {
  const absl::StatusOr<KvPage> page = kv.Scan(from, "z", {kRows, kWholePass});
  if (!page.ok()) return page.status();
  Model rows;
  for (const KvRow& row : page->rows) rows[row.key] = row.value;
  return rows;
}

bool Eventually(absl::FunctionRef<bool()> holds) {
  for (int attempt = 0; attempt < 60'000; ++attempt) {
    if (holds()) return true;
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
  return false;
}

// Real files, of which no byte is ever changed.
class ErrorFiles final : public rocksdb::FileSystemWrapper {
 public:
  static constexpr int kZeros = -1;  // the read succeeds, with wrong bytes
  // Returns an errno, `kZeros`, or 0.
  using ReadRule = std::function<int(const std::string& file, std::uint64_t offset)>;

  ErrorFiles() : FileSystemWrapper(rocksdb::FileSystem::Default()) {}
  const char* Name() const override { return "ErrorFiles"; }

  void FailReads(ReadRule rule) {
    const std::lock_guard<std::mutex> lock(mutex_);
    rule_ = std::move(rule);
  }
  void FailAllReads(int code) {
    FailReads([code](const std::string&, std::uint64_t) { return code; });
  }
  // The syncs of their output fail with this errno.
  void FailCompactions(int code) { compaction_code_ = code; }
  void Heal() {
    FailAllReads(0);
    FailCompactions(0);
  }
  std::uint64_t failed_reads() const { return failed_reads_; }

  rocksdb::IOStatus NewRandomAccessFile(const std::string& name,
                                        const rocksdb::FileOptions& options,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                                        rocksdb::IODebugContext* debug) override {
    rocksdb::IOStatus status = target()->NewRandomAccessFile(name, options, file, debug);
    if (status.ok()) *file = std::make_unique<ReadFile>(std::move(*file), name, *this);
    return status;
  }
  rocksdb::IOStatus NewSequentialFile(const std::string& name, const rocksdb::FileOptions& options,
                                      std::unique_ptr<rocksdb::FSSequentialFile>* file,
                                      rocksdb::IODebugContext* debug) override {
    rocksdb::IOStatus status = target()->NewSequentialFile(name, options, file, debug);
    if (status.ok()) *file = std::make_unique<SequentialFile>(std::move(*file), name, *this);
    return status;
  }
  rocksdb::IOStatus NewWritableFile(const std::string& name, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* file,
                                    rocksdb::IODebugContext* debug) override {
    rocksdb::IOStatus status = target()->NewWritableFile(name, options, file, debug);
    if (status.ok()) *file = std::make_unique<WrittenFile>(std::move(*file), name, *this);
    return status;
  }

 private:
  static rocksdb::IOStatus ErrorOf(int code, const std::string& name) {
    if (code == 0) return rocksdb::IOStatus::OK();
    if (code == kZeros) return rocksdb::IOStatus::Corruption();
    const std::string text = std::generic_category().message(code);
    return code == ENOSPC ? rocksdb::IOStatus::NoSpace(name, text)
                          : rocksdb::IOStatus::IOError(name, text);
  }
  rocksdb::IOStatus BeforeRead(const std::string& name, std::uint64_t offset) {
    const std::lock_guard<std::mutex> lock(mutex_);
    const int code = rule_ ? rule_(name, offset) : 0;
    if (code != 0) ++failed_reads_;
    return ErrorOf(code, name);
  }

  class ReadFile final : public rocksdb::FSRandomAccessFileOwnerWrapper {
   public:
    ReadFile(std::unique_ptr<rocksdb::FSRandomAccessFile> file, std::string name, ErrorFiles& files)
        : FSRandomAccessFileOwnerWrapper(std::move(file)), name_(std::move(name)), files_(files) {}
    rocksdb::IOStatus Read(std::uint64_t offset, std::size_t size,
                           const rocksdb::IOOptions& options, rocksdb::Slice* result, char* scratch,
                           rocksdb::IODebugContext* debug) const override {
      const rocksdb::IOStatus error = files_.BeforeRead(name_, offset);
      if (error.IsCorruption()) {
        std::fill_n(scratch, size, '\0');
        *result = {scratch, size};
        return rocksdb::IOStatus::OK();
      }
      return error.ok() ? target()->Read(offset, size, options, result, scratch, debug) : error;
    }

   private:
    const std::string name_;
    ErrorFiles& files_;
  };

  class SequentialFile final : public rocksdb::FSSequentialFileOwnerWrapper {
   public:
    SequentialFile(std::unique_ptr<rocksdb::FSSequentialFile> file, std::string name,
                   ErrorFiles& files)
        : FSSequentialFileOwnerWrapper(std::move(file)), name_(std::move(name)), files_(files) {}
    rocksdb::IOStatus Read(std::size_t size, const rocksdb::IOOptions& options,
                           rocksdb::Slice* result, char* scratch,
                           rocksdb::IODebugContext* debug) override {
      const rocksdb::IOStatus error = files_.BeforeRead(name_, 0);
      return error.ok() ? target()->Read(size, options, result, scratch, debug) : error;
    }

   private:
    const std::string name_;
    ErrorFiles& files_;
  };

  class WrittenFile final : public rocksdb::FSWritableFileOwnerWrapper {
   public:
    WrittenFile(std::unique_ptr<rocksdb::FSWritableFile> file, std::string name, ErrorFiles& files)
        : FSWritableFileOwnerWrapper(std::move(file)), name_(std::move(name)), files_(files) {}
    // No power is cut here, so it need not sync.
    rocksdb::IOStatus Sync(const rocksdb::IOOptions& /*options*/,
                           rocksdb::IODebugContext* /*debug*/) override {
      std::array<char, 16> name{};
      pthread_getname_np(pthread_self(), name.data(), name.size());
      const std::string_view thread = name.data();
      const bool compacts = thread == "state-merger" || thread == "rocksdb:low";
      return ErrorOf(compacts && name_.ends_with(".sst") ? files_.compaction_code_.load() : 0,
                     name_);
    }

   private:
    const std::string name_;
    ErrorFiles& files_;
  };

  std::mutex mutex_;
  ReadRule rule_;
  std::atomic<int> compaction_code_ = 0;
  std::atomic<std::uint64_t> failed_reads_ = 0;
};

class RocksErrors : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_EQ(Open(), absl::OkStatus());
    ASSERT_EQ(Flush(AllRows()), absl::OkStatus());
  }

  absl::Status Open() {
    store_.reset();
    absl::StatusOr<std::unique_ptr<RocksStore>> store =
        RocksStore::Open(path(), {.cache_bytes = 1, .env = env_.get()}, 0);
    if (!store.ok()) return store.status();
    store_ = *std::move(store);
    return absl::OkStatus();
  }
  absl::Status Flush(const KvBatch& batch) {
    model_ = After(std::move(model_), batch);
    const absl::Status written = store_->Write(batch);
    return written.ok() ? store_->Sync() : written;
  }

  void ExpectRightOrUnavailable(std::uint64_t draw) const {
    const std::string key = KeyOf(Below(draw, kRows));
    const absl::StatusOr<Model> rows = RowsOf(*store_, key);
    EXPECT_TRUE(rows.ok() ? *rows == Model(model_.lower_bound(key), model_.end())
                          : absl::IsUnavailable(rows.status()))
        << rows.status();
    const auto expected = model_.contains(key) ? std::optional(model_.at(key)) : std::nullopt;
    const absl::StatusOr<std::optional<std::string>> value = store_->Get(key);
    EXPECT_TRUE(value.ok() ? *value == expected : absl::IsUnavailable(value.status()))
        << value.status();
    const std::array<std::string_view, 1> keys{key};
    store_->GetMany(keys, kWholePass, [&](std::string_view, std::optional<std::string_view> found) {
      EXPECT_EQ(found, expected);
    });
  }
  void ScrubWithoutDamage() {
    for (ScrubStep step; !step.ends_pass;) {
      step = store_->Scrub(kWholePass);
      EXPECT_TRUE(step.damage.ok() || absl::IsUnavailable(step.damage)) << step.damage;
    }
  }
  // Once the fault is over, nothing of it is left, also after a restart.
  void ExpectWhole() {
    files().Heal();
    store_->CheckReads();
    EXPECT_EQ(store_->health().read_error, absl::OkStatus());
    EXPECT_TRUE(store_->TakeEvents().empty());
    EXPECT_TRUE(RowsOf(*store_).value() == model_);
    ASSERT_EQ(Open(), absl::OkStatus());
    EXPECT_TRUE(RowsOf(*store_).value() == model_);
  }

  std::vector<std::string> Tables() const {
    std::vector<std::string> names;
    for (const auto& file : std::filesystem::directory_iterator(path())) {
      if (file.path().extension() == ".sst") names.push_back(file.path());
    }
    return names;
  }
  // The first block of the only file, which holds the first keys.
  void BreakFirstBlock() {
    files().FailReads([this, bad = Tables().at(0)](const std::string& file, std::uint64_t offset) {
      const bool is_replaced = std::filesystem::exists(path() + ".old");
      return file == bad && offset == 0 && !is_replaced ? EIO : 0;
    });
    EXPECT_TRUE(absl::IsUnavailable(store_->Get(KeyOf(0)).status()));
    store_->CheckReads();
  }

  std::string path() const { return folder_ / "map"; }
  ErrorFiles& files() { return *files_; }
  std::shared_ptr<ErrorFiles> shared_files() { return files_; }
  RocksStore& store() { return *store_; }
  const Model& model() const { return model_; }

 private:
  TemporaryFolder folder_;
  std::shared_ptr<ErrorFiles> files_ = std::make_shared<ErrorFiles>();
  std::unique_ptr<rocksdb::Env> env_ = rocksdb::NewCompositeEnv(files_);
  std::unique_ptr<RocksStore> store_;
  Model model_;
};

// Flushes, ingestions, compactions, the scrub and all kinds of reads meet the errors.
TEST_F(RocksErrors, BurstsOfReadErrorsChangeNoResultAndAreNoDamage) {
  for (const int code : {EIO, EUCLEAN, EMFILE, ENOMEM}) {
    const auto seed = static_cast<std::uint64_t>(code);
    files().FailReads(
        [code, seed, reads = std::uint64_t{0}](const std::string&, std::uint64_t) mutable {
          return Below(Mix(seed, reads++ / 3), 12) == 0 ? code : 0;
        });
    for (std::uint64_t flush = 0; flush < 9; ++flush) {
      ASSERT_EQ(Flush(RandomBatch(Mix(seed, flush))), absl::OkStatus());
      for (std::uint64_t read = 0; read < 10; ++read) ExpectRightOrUnavailable(Mix(flush, read));
      ScrubWithoutDamage();
    }
  }
  EXPECT_GT(files().failed_reads(), 100U);
  ExpectWhole();
}

TEST_F(RocksErrors, BurstsOfWrongReadsChangeNoResultAndAreNoDamage) {
  store().SetConfirmationTime(Seconds(3600));
  files().FailReads([reads = std::uint64_t{0}](const std::string& file, std::uint64_t) mutable {
    return file.ends_with(".sst") && Below(Mix(7, reads++ / 3), 12) == 0 ? ErrorFiles::kZeros : 0;
  });
  for (std::uint64_t flush = 0; flush < 30; ++flush) {
    ASSERT_EQ(Flush(RandomBatch(Mix(7, flush))), absl::OkStatus());
    for (std::uint64_t read = 0; read < 10; ++read) ExpectRightOrUnavailable(Mix(flush, read));
    while (!store().Scrub(kWholePass).ends_pass) store().CheckReads();
  }
  EXPECT_GT(files().failed_reads(), 100U);
  ExpectWhole();
}

TEST_F(RocksErrors, WrongBytesAreDamageOnceTheyHaveLastedAtOnePlace) {
  const auto break_block = [this](bool is_first) {
    files().FailReads([is_first](const std::string& file, std::uint64_t offset) {
      return file.ends_with(".sst") && (offset == 0) == is_first ? ErrorFiles::kZeros : 0;
    });
  };
  store().SetConfirmationTime(Milliseconds(1));
  break_block(true);
  EXPECT_TRUE(absl::IsUnavailable(store().Get(KeyOf(0)).status()));
  EXPECT_FALSE(store().health().read_error.ok());
  for (const bool is_first : {false, true, false}) {
    break_block(is_first);
    std::this_thread::sleep_for(std::chrono::milliseconds(2));
    store().CheckReads();
  }
  EXPECT_TRUE(store().TakeEvents().empty());
  std::this_thread::sleep_for(std::chrono::milliseconds(2));
  store().CheckReads();
  EXPECT_EQ(store().TakeEvents().at(0).kind, StoreEvent::Kind::kDamageFound);
  EXPECT_TRUE(absl::IsDataLoss(store().Get(KeyOf(kRows - 1)).status()));
}

TEST_F(RocksErrors, AnIngestionSurvivesAnErrorAtEachOfItsReads) {
  for (std::uint64_t first = 0, failed = 1; failed > 0; ++first) {
    ASSERT_EQ(Open(), absl::OkStatus());
    files().FailReads([first, writer = std::this_thread::get_id(), reads = std::uint64_t{0}](
                          const std::string&, std::uint64_t) mutable {
      return std::this_thread::get_id() == writer && reads++ - first < 2 ? EIO : 0;
    });
    KvBatch batch = AllRows();
    for (KvChange& change : batch) absl::StrAppend(&std::get<KvPut>(change).value, first);
    const std::uint64_t before = files().failed_reads();
    ASSERT_EQ(Flush(batch), absl::OkStatus()) << first;
    failed = files().failed_reads() - before;
    files().Heal();
    ASSERT_EQ(store().Get(KeyOf(1)).value(), model().at(KeyOf(1))) << first;
    ASSERT_TRUE(RowsOf(store()).value() == model()) << first;
  }
  EXPECT_GT(files().failed_reads(), 10U);
}

TEST_F(RocksErrors, AnIngestionSurvivesWrongBytesAtEachOfItsReads) {
  for (std::uint64_t first = 0, failed = 1; failed > 0; ++first) {
    files().FailReads([first, writer = std::this_thread::get_id(), reads = std::uint64_t{0}](
                          const std::string& file, std::uint64_t) mutable {
      const bool is_ingested = std::this_thread::get_id() == writer && file.ends_with("next.sst");
      return is_ingested && reads++ == first ? ErrorFiles::kZeros : 0;
    });
    KvBatch batch = AllRows();
    for (KvChange& change : batch) absl::StrAppend(&std::get<KvPut>(change).value, first);
    const std::uint64_t before = files().failed_reads();
    ASSERT_EQ(Flush(batch), absl::OkStatus()) << first;
    failed = files().failed_reads() - before;
    ASSERT_EQ(store().Get(KeyOf(1)).value(), model().at(KeyOf(1))) << first;
  }
  EXPECT_GT(files().failed_reads(), 4U);
}

// Whenever the fault ends, all rows are in the new files or in the old ones.
TEST_F(RocksErrors, ARebuildDuringWrongReadsDestroysNothing) {
  for (int count = 1; store().lost_ranges()->empty(); count *= 3) {
    ASSERT_TRUE(RowsOf(store()).value() == model()) << count;
    ASSERT_EQ(Open(), absl::OkStatus());
    // The first is the read of the filter, which RocksDB can do without.
    files().FailReads([this, left = 1 + count](const std::string& file, std::uint64_t) mutable {
      const bool is_old =
          file.starts_with(path() + "/") && !std::filesystem::exists(path() + ".old");
      return is_old && left-- > 0 ? ErrorFiles::kZeros : 0;
    });
    ASSERT_TRUE(absl::IsDataLoss(store().Get(KeyOf(0)).status()));
    ASSERT_EQ(store().Sync(), absl::OkStatus());
    files().Heal();
  }
  EXPECT_TRUE(RowsOf(*OpenRocksKv(path() + ".damaged", {.read_only = true}).value()).value() ==
              model());
}

TEST_F(RocksErrors, AFlushWaitsForTheEndOfAnOutage) {
  files().FailAllReads(EIO);
  absl::Status flushed = absl::UnknownError("pending");
  std::thread writer([&] { flushed = Flush(RandomBatch(1)); });
  EXPECT_TRUE(Eventually([this] { return files().failed_reads() > 6; }));
  EXPECT_NE(store().health().read_error.message().find(".sst"), absl::string_view::npos);
  files().Heal();
  writer.join();
  EXPECT_EQ(flushed, absl::OkStatus());
  ExpectWhole();
}

TEST_F(RocksErrors, AShutdownEndsAFlushThatWaits) {
  const Model before = model();
  files().FailAllReads(EIO);
  std::thread writer([this] { EXPECT_FALSE(Flush(RandomBatch(1)).ok()); });
  EXPECT_TRUE(Eventually([this] { return files().failed_reads() > 6; }));
  store().StopRebuilding();
  writer.join();
  files().Heal();
  ASSERT_EQ(Open(), absl::OkStatus());
  const Model found = RowsOf(store()).value();
  EXPECT_TRUE(found == before || found == model());
}

TEST_F(RocksErrors, OpeningSurvivesAnErrorAtEachOfItsReads) {
  for (std::uint64_t flush = 0; flush < 2; ++flush)
    ASSERT_EQ(Flush(RandomBatch(flush)), absl::OkStatus());
  int refusals = 0;
  for (std::uint64_t first = 0, failed = 1; failed > 0; first += 2) {
    files().FailReads([first, reads = std::uint64_t{0}](const std::string&, std::uint64_t) mutable {
      return reads++ - first < 2 ? EIO : 0;
    });
    const std::uint64_t before = files().failed_reads();
    const absl::Status opened = Open();
    failed = files().failed_reads() - before;
    files().Heal();
    ASSERT_TRUE(opened.ok() || absl::IsUnavailable(opened)) << first << ": " << opened;
    if (!opened.ok()) {
      ++refusals;
      ASSERT_EQ(Open(), absl::OkStatus()) << first;
    }
    ASSERT_TRUE(RowsOf(store()).value() == model()) << first;
  }
  EXPECT_GT(refusals, 5);
}

TEST_F(RocksErrors, ALackOfDescriptorsAtOpeningIsNoDamage) {
  for (const int code : {EMFILE, ENOMEM}) {
    files().FailAllReads(code);
    EXPECT_TRUE(absl::IsInternal(Open()));
  }
  files().Heal();
  ASSERT_EQ(Open(), absl::OkStatus());
  ExpectWhole();
}

TEST_F(RocksErrors, AnOfflineToolTakesAMediaErrorForDamage) {
  BreakFirstBlock();
  const std::unique_ptr<rocksdb::Env> env = rocksdb::NewCompositeEnv(shared_files());
  const RocksOptions options{
      .read_only = true, .env = env.get(), .media_errors = MediaErrors::kAreDamage};
  EXPECT_TRUE(absl::IsDataLoss(RowsOf(*OpenRocksKv(path(), options).value()).status()));
}

TEST_F(RocksErrors, UnreadableRowsThatAreNeededAreNeverLeftOut) {
  BreakFirstBlock();
  ASSERT_NE(store().health().unreadable, nullptr);
  EXPECT_NE(store().health().unreadable->Containing(KeyOf(0)), nullptr);
  EXPECT_EQ(store().health().unreadable->Containing(KeyOf(kRows / 2)), nullptr);
  EXPECT_EQ(store().Sync(), absl::OkStatus());
  store().AllowRebuild({{KeyOf(1), KeyOf(2)}});
  EXPECT_EQ(store().Sync(), absl::OkStatus());
  EXPECT_EQ(store().TakeEvents().at(0).kind, StoreEvent::Kind::kRebuildDeferred);
  ExpectWhole();
}

TEST_F(RocksErrors, ARebuildThatLeavesOutUnreadableRowsKeepsTheOldFiles) {
  BreakFirstBlock();
  store().AllowRebuild({{KeyOf(kRows / 2), "z"}});
  ASSERT_EQ(store().Sync(), absl::OkStatus());
  EXPECT_EQ(store().health().set_aside_count, 1U);
  EXPECT_EQ(store().health().read_error, absl::OkStatus());
  files().Heal();
  EXPECT_TRUE(absl::IsDataLoss(store().Get(KeyOf(0)).status()));
  EXPECT_EQ(RowsOf(store(), KeyOf(kRows / 2)).value().size(), kRows / 2);
  EXPECT_TRUE(RowsOf(*OpenRocksKv(path() + ".damaged", {.read_only = true}).value()).value() ==
              model());
}

class FailingCompactions : public RocksErrors, public testing::WithParamInterface<int> {};

TEST_P(FailingCompactions, HoldWritesBackUntilOneSucceeds) {
  constexpr std::uint64_t kFlushes = kStopLevel0Files + 10;
  files().FailCompactions(GetParam());
  std::atomic<std::uint64_t> flushes = 0;
  std::thread writer([&] {
    for (; flushes < kFlushes; ++flushes) EXPECT_EQ(Flush(RandomBatch(flushes)), absl::OkStatus());
  });
  EXPECT_TRUE(Eventually(
      [&] { return flushes >= kHoldBackLevel0Files && !store().health().compaction_error.ok(); }));
  std::this_thread::sleep_for(std::chrono::milliseconds(300));  // for writes that should not pass
  EXPECT_LT(flushes, std::uint64_t{kStopLevel0Files});
  files().Heal();
  writer.join();
  EXPECT_TRUE(Eventually([this] { return store().health().compaction_error.ok(); }));
  ExpectWhole();
}

INSTANTIATE_TEST_SUITE_P(RocksErrors, FailingCompactions, testing::Values(EIO, ENOSPC));

}  // namespace
}  // namespace quorate::rocks_errors_test
