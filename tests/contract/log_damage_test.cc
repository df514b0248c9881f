// The mirrored log on real files that are damaged while it is closed or running.
#include <gtest/gtest.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <future>

#include "storage/keys.h"
#include "storage/log/segment_kv.h"
#include "storage/log/threaded_log.h"
#include "storage/mem_kv.h"
#include "storage/recovery/recovery.h"
#include "tests/contract/stores.h"
#include "tests/storage/log_model.h"

namespace quorate::log_damage_test {
namespace {

namespace fs = std::filesystem;

class LogOnFiles : public testing::Test {
 protected:
  LogOnFiles() {
    Open();
    EXPECT_TRUE(kv_->Write({KvPut{vote_, "vote"}, KvPut{entry_, "entry"}}).ok());
    EXPECT_TRUE(kv_->Sync().ok());
  }
  void Open(FolderAccess access = FolderAccess::kWrite) {
    kv_.reset();
    kv_ = OpenSegmentKv(log_, access).value();
  }
  void CorruptFirstBatch(const std::string& file) const {
    std::fstream(log_ + file, std::ios::in | std::ios::out).seekp(44).put('?');
  }
  // The reports of one pass.
  std::string Scrub() {
    std::string reports;
    for (ScrubStep step; !step.ends_pass && reports.size() < 1000;) {
      step = kv_->Scrub(4096);
      reports += std::string(step.damage.message());
    }
    return reports;
  }
  void ExpectCleanAfterReopening() {
    Open();
    EXPECT_EQ(kv_->damage(), absl::OkStatus());
    EXPECT_EQ(kv_->Get(vote_).value(), "vote");
  }

  const TemporaryFolder folder_;
  const std::string log_ = folder_ / "log";
  const std::string vote_ = GroupKey(LogTag::kHardState, GroupId{1});
  const std::string entry_ = EntryKey(GroupId{1}, Generation{1}, Index{1});
  std::unique_ptr<Kv> kv_;
};

TEST_F(LogOnFiles, TheMirrorAloneHoldsTheMetadata) {
  kv_.reset();
  fs::remove(log_ + "/segment-1");
  EXPECT_TRUE(HoldsSegments(log_).value());
  Open(FolderAccess::kReadOnly);
  EXPECT_TRUE(absl::IsDataLoss(kv_->damage()));
  EXPECT_EQ(kv_->Get(vote_).value(), "vote");
  EXPECT_TRUE(kv_->Write({}).ok());
  Open();
  EXPECT_FALSE(fs::exists(log_ + "/segment-1"));
  EXPECT_EQ(kv_->Get(entry_).value(), std::nullopt);
  EXPECT_TRUE(kv_->Write({}).ok());
  ExpectCleanAfterReopening();
}

TEST_F(LogOnFiles, ATruncatedFileIsReplacedByTheFirstWrite) {
  kv_.reset();
  fs::resize_file(log_ + "/segment-1", 1 << 20);
  Open();
  EXPECT_EQ(kv_->damage().message(),
            log_ + ": file segment-1 (segment 1), byte 1048576: the file is truncated here");
  EXPECT_TRUE(kv_->Write({}).ok());
  EXPECT_FALSE(fs::exists(log_ + "/segment-1"));
  ExpectCleanAfterReopening();
  EXPECT_EQ(kv_->Get(entry_).value(), "entry");
}

TEST_F(LogOnFiles, ADamagedMirrorIsReportedButAMissingOneIsNot) {
  kv_.reset();
  CorruptFirstBatch("/mirror/segment-1");
  Open(FolderAccess::kReadOnly);
  EXPECT_TRUE(kv_->Write({}).ok());
  Open();
  EXPECT_TRUE(absl::IsDataLoss(kv_->damage()));
  EXPECT_TRUE(kv_->Write({}).ok());
  ExpectCleanAfterReopening();
  kv_.reset();
  fs::remove_all(log_ + "/mirror");
  ExpectCleanAfterReopening();
  EXPECT_TRUE(kv_->Write({}).ok());
  EXPECT_TRUE(fs::exists(log_ + "/mirror/segment-1"));
}

TEST_F(LogOnFiles, OpeningAnIntactLogWritesNothing) {
  kv_.reset();
  const fs::file_time_type past = fs::last_write_time(log_ + "/segment-1") - std::chrono::hours{1};
  fs::last_write_time(log_ + "/segment-1", past);
  Open();
  EXPECT_TRUE(kv_->Sync().ok());
  EXPECT_TRUE(fs::last_write_time(log_ + "/segment-1") == past);
}

TEST_F(LogOnFiles, ADamagedSegmentIsKeptUntilItIsReleased) {
  CorruptFirstBatch("/segment-1");
  EXPECT_NE(Scrub(), "");
  ExpectCleanAfterReopening();
  EXPECT_TRUE(fs::exists(log_ + "/damaged/segment-1"));
  RemoveSetAsideSegments(log_);
  EXPECT_FALSE(fs::exists(log_ + "/damaged"));
}

TEST_F(LogOnFiles, TheScrubFindsACorruptRecord) {
  EXPECT_EQ(Scrub(), "");
  CorruptFirstBatch("/segment-1");
  EXPECT_EQ(Scrub(), log_ + ": file segment-1 (segment 1), byte 40: checksum mismatch");
  ExpectCleanAfterReopening();
  EXPECT_EQ(kv_->Get(entry_).value(), "entry");
}

TEST_F(LogOnFiles, TheScrubSavesTheRowsOfFilesThatWereRemovedWhileOpen) {
  fs::remove(log_ + "/segment-1");
  fs::remove_all(log_ + "/mirror");
  EXPECT_NE(Scrub().find("the file is missing"), std::string::npos);
  EXPECT_EQ(Scrub(), "");
  EXPECT_TRUE(fs::exists(log_ + "/mirror/segment-2"));
  ExpectCleanAfterReopening();
  EXPECT_EQ(kv_->Get(entry_).value(), "entry");
}

TEST_F(LogOnFiles, WritesLeaveATruncatedFileAfterTheNextMirrorSync) {
  fs::resize_file(log_ + "/segment-1", 0);
  EXPECT_TRUE(absl::IsDataLoss(kv_->Get(entry_).status()));
  EXPECT_TRUE(kv_->SyncMirror().ok());
  EXPECT_TRUE(kv_->Write({KvPut{entry_, "fetched"}}).ok());
  EXPECT_EQ(fs::file_size(log_ + "/segment-1"), 0u);
  EXPECT_NE(Scrub(), "");
  ExpectCleanAfterReopening();
  EXPECT_EQ(kv_->Get(entry_).value(), "fetched");
}

// Forwards to a store in memory, and signals the first sync of the mirror.
class MirrorSpy final : public Kv {
 public:
  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override {
    return rows_.Get(key);
  }
  absl::StatusOr<KvPage> Scan(std::string_view from, std::optional<std::string_view> to,
                              KvLimit limit) const override {
    return rows_.Scan(from, to, limit);
  }
  absl::StatusOr<std::unique_ptr<KvReader>> Pin(std::string_view from,
                                                std::optional<std::string_view> to) const override {
    return rows_.Pin(from, to);
  }
  absl::Status Write(KvBatch batch) override { return rows_.Write(std::move(batch)); }
  absl::Status Sync() override { return rows_.Sync(); }
  absl::Status SyncMirror() override {
    if (++mirror_syncs == 1) first_mirror_sync.set_value();
    return absl::OkStatus();
  }
  ScrubStep Scrub(std::size_t max_bytes) override { return {.bytes = max_bytes, .damage = {}}; }

  int mirror_syncs = 0;
  std::promise<void> first_mirror_sync;

 private:
  MemKv rows_;
};

TEST(ThreadedLogBackground, SyncsTheMirrorOnceASecondAfterAWrite) {
  MirrorSpy kv;
  ASSERT_TRUE(Bootstrap(kv, TestIdentity(), TestMembers()).ok());
  const std::future<void> synced = kv.first_mirror_sync.get_future();
  {
    ThreadedLog log(LogStore::Open(kv, TestIdentity()).value());
    const auto begun = std::chrono::steady_clock::now();
    const std::vector<LogRecord> records = {BootRecord{BootNumber{1}}};
    log.Append(PersistSeq{1}, records);
    log.Sync();
    ASSERT_EQ(synced.wait_for(std::chrono::seconds{20}), std::future_status::ready);
    EXPECT_GE(std::chrono::steady_clock::now() - begun, std::chrono::seconds{1});
  }
  EXPECT_EQ(kv.mirror_syncs, 1);
}

TEST(ThreadedLogBackground, RunsOneScrubStepAtATimeAndWakesTheLoop) {
  MirrorSpy kv;
  ASSERT_TRUE(Bootstrap(kv, TestIdentity(), TestMembers()).ok());
  pollfd wake{.fd = eventfd(0, EFD_CLOEXEC), .events = POLLIN, .revents = 0};
  {
    ThreadedLog log(LogStore::Open(kv, TestIdentity()).value(), wake.fd);
    for (const std::size_t bytes : {100u, 200u}) {
      EXPECT_FALSE(log.TakeScrubStep().has_value());
      log.RequestScrub(bytes);
      log.RequestScrub(1);
      ASSERT_EQ(poll(&wake, 1, 20'000), 1);
      eventfd_t count = 0;
      eventfd_read(wake.fd, &count);
      EXPECT_EQ(log.TakeScrubStep().value_or(ScrubStep()).bytes, bytes);
    }
  }
  close(wake.fd);
}

}  // namespace
}  // namespace quorate::log_damage_test
