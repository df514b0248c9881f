// The changes of histories get SST files of their own, which are deleted whole, but never while their rows are needed.
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <set>
#include <thread>

#include "absl/functional/function_ref.h"
#include "absl/strings/str_cat.h"
#include "storage/keys.h"
#include "storage/state/compaction_shape.h"
#include "storage/state/rocks_kv.h"
#include "tests/contract/stores.h"

namespace quorate::rocks_change_files_test {
namespace {

using FileNames = std::set<std::string>;

constexpr std::uint64_t kChangesPerFlush = 3'000;
constexpr std::size_t kValueBytes = 1'000;

std::string RunOf(std::uint32_t group) {
  return TablePrefix({GroupId(group), Generation(0)}, Table::kChanges) + "e";
}
std::string ChangeKeyOf(std::uint32_t group, std::uint64_t number) {
  return absl::StrCat(RunOf(group), 10'000'000 + number);
}

std::size_t CountIn(const KvReader& kv, std::uint32_t group) {
  return kv.Scan(RunOf(group), AfterPrefix(RunOf(group)), {SIZE_MAX, SIZE_MAX})->rows.size();
}

bool Eventually(absl::FunctionRef<bool()> holds) {
  for (int attempt = 0; attempt < 60'000 && !holds(); ++attempt)
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  return holds();
}

class RocksChangeFiles : public testing::Test {
 protected:
  // RocksDB rewrites the files that are ingested into an empty database, because that happens under a snapshot.
  void SetUp() override {
    Reopen();
    Flush({KvPut{MapIdentityKey(), "v"}});
  }
  void Reopen(bool reclaims_space = true) {
    kv_.reset();
    kv_ = OpenRocksKv(folder_ / "map", {.reclaims_space = reclaims_space}).value();
  }

  // Rewrites a few ordinary rows, and adds changes to each history. Those before `keep_from` are deleted.
  KvBatch NextBatch(std::uint32_t histories, std::uint64_t keep_from,
                    std::uint64_t changes = kChangesPerFlush) {
    KvBatch batch;
    for (std::uint32_t group = 1; group <= histories && keep_from > 0; ++group)
      batch.emplace_back(KvDeleteRange{RunOf(group), ChangeKeyOf(group, keep_from - 1) + "."});
    const std::string rows = TablePrefix({GroupId(1), Generation(0)}, Table::kRow);
    for (int row = 0; row < 10; ++row) batch.emplace_back(KvPut{absl::StrCat(rows, row), "v"});
    for (std::uint32_t group = 1; group <= histories; ++group) {
      for (std::uint64_t i = next_; i < next_ + changes; ++i)
        batch.emplace_back(KvPut{ChangeKeyOf(group, i), std::string(kValueBytes, 'v')});
    }
    next_ += changes;
    return batch;
  }
  // Returns the new files of changes.
  FileNames Flush(KvBatch batch) {
    const FileNames before = LargeFiles();
    EXPECT_EQ(kv_->Write(std::move(batch)), absl::OkStatus());
    EXPECT_EQ(kv_->Sync(), absl::OkStatus());
    FileNames added = LargeFiles();
    std::erase_if(added, [&](const std::string& name) { return before.contains(name); });
    return added;
  }
  FileNames LargeFiles() const {
    FileNames names;
    for (const auto& file : std::filesystem::directory_iterator(folder_ / "map")) {
      std::error_code is_gone;
      const std::uintmax_t bytes = file.file_size(is_gone);
      if (file.path().extension() == ".sst" && !is_gone && bytes > 100 * kValueBytes)
        names.insert(file.path().filename());
    }
    return names;
  }
  bool Keeps(const FileNames& files) const { return std::ranges::includes(LargeFiles(), files); }

  TemporaryFolder folder_;
  std::unique_ptr<Kv> kv_;
  std::uint64_t next_ = 0;
};

TEST_F(RocksChangeFiles, EachHistoryKeepsItsFilesUntilTheirChangesAreDeleted) {
  constexpr std::uint64_t kKeptFlushes =
      2 * kMinLevel0Files;  // so the other rows are compacted meanwhile
  std::vector<FileNames> files;
  for (std::uint64_t flush = 0; flush < 3 * kKeptFlushes; ++flush) {
    const std::uint64_t oldest = flush - std::min(flush, kKeptFlushes);
    files.push_back(Flush(NextBatch(2, oldest * kChangesPerFlush)));
    ASSERT_EQ(files.back().size(), 2U) << flush;
    ASSERT_TRUE(Eventually([&] { return LargeFiles().size() == 2 * (flush + 1 - oldest); }))
        << flush;
    ASSERT_TRUE(Keeps(files[oldest])) << flush;
  }
  Reopen();
  EXPECT_EQ(CountIn(*kv_, 1), (kKeptFlushes + 1) * kChangesPerFlush);
  EXPECT_EQ(CountIn(*kv_, 2), (kKeptFlushes + 1) * kChangesPerFlush);
}

TEST_F(RocksChangeFiles, ASpanBeginsANewFile) {
  KvBatch batch = NextBatch(1, 0);
  const std::string index = TablePrefix({GroupId(1), Generation(0)}, Table::kChangeIndex) + "i";
  batch.insert(batch.begin() + 10,
               {KvPut{index + "10000000k", ""}, KvPut{index + "10001000k", ""}});
  const FileNames files = Flush(std::move(batch));
  ASSERT_EQ(files.size(), 2U);
  Flush(NextBatch(1, 1'000));
  EXPECT_TRUE(Eventually([&] { return !Keeps({*files.begin()}); }));
  EXPECT_TRUE(Keeps({*files.rbegin()}));
}

TEST_F(RocksChangeFiles, APinnedViewKeepsItsChanges) {
  const FileNames first = Flush(NextBatch(1, 0));
  {
    const std::unique_ptr<KvReader> pinned = kv_->Pin("", std::nullopt).value();
    Flush(NextBatch(1, next_));
    Flush(NextBatch(1, next_));
    EXPECT_EQ(CountIn(*pinned, 1), kChangesPerFlush);
    EXPECT_EQ(CountIn(*kv_, 1), kChangesPerFlush);
  }
  EXPECT_TRUE(Eventually([&] { return !Keeps(first) && LargeFiles().size() == 1; }));
  EXPECT_EQ(CountIn(*kv_, 1), kChangesPerFlush);
}

// As a snapshot does that starts over.
TEST_F(RocksChangeFiles, ChangesThatAreWrittenAgainAfterADropStay) {
  ASSERT_EQ(kv_->Write({KvDeleteRange{RunOf(1), AfterPrefix(RunOf(1))}}), absl::OkStatus());
  Flush(NextBatch(1, 0));
  KvBatch again{KvDeleteRange{RunOf(1), AfterPrefix(RunOf(1))}};
  next_ = 0;
  std::ranges::move(NextBatch(1, 0, 2 * kChangesPerFlush), std::back_inserter(again));
  Flush(std::move(again));
  Reopen();
  EXPECT_EQ(CountIn(*kv_, 1), 2 * kChangesPerFlush);
}

// Without a reclaimer, the files are as a kill between the ingestion and the deletion leaves them.
TEST_F(RocksChangeFiles, FilesThatAKillHasLeftAreFreedAfterTheRestart) {
  Reopen(/*reclaims_space=*/false);
  const FileNames first = Flush(NextBatch(1, 0));
  Flush(NextBatch(1, next_));
  ASSERT_TRUE(Keeps(first));
  Reopen();
  EXPECT_TRUE(Eventually([&] { return !Keeps(first); }));
  EXPECT_EQ(CountIn(*kv_, 1), kChangesPerFlush);
}

TEST_F(RocksChangeFiles, FlushesOfAnySizeLeaveAnIdleNamespaceAlone) {
  KvBatch idle;
  const std::string rows = TablePrefix({GroupId(2), Generation(0)}, Table::kRow);
  for (int row = 100; row < 400; ++row)
    idle.emplace_back(KvPut{absl::StrCat(rows, row), std::string(65'536, 'v')});
  const FileNames files = Flush(std::move(idle));
  ASSERT_FALSE(files.empty());
  for (int flush = 0; flush < 3 * kMaxLevel0Files; ++flush) {
    KvBatch batch = NextBatch(1, next_ / 2, flush % 2 == 0 ? 2 : 400);
    if (flush % 4 == 2) batch.erase(batch.begin() + 2, batch.end() - 2);
    Flush(std::move(batch));
  }
  EXPECT_TRUE(Keeps(files));
  Reopen();
  EXPECT_EQ(CountIn(*kv_, 1), next_ - (next_ - 400) / 2);
}

TEST_F(RocksChangeFiles, TheSmallFilesOfASlowHistoryAreMerged) {
  for (int flush = 0; flush < 80; ++flush) Flush(NextBatch(1, 0, 300));
  EXPECT_TRUE(Eventually([&] { return LargeFiles().size() <= 24; }));
  EXPECT_EQ(CountIn(*kv_, 1), next_);
}

}  // namespace
}  // namespace quorate::rocks_change_files_test
