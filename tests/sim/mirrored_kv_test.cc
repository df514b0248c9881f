// Which damage the mirrored log survives, which it refuses, and what a durable write costs.
#include "storage/log/mirrored_kv.h"

#include <gtest/gtest.h>

#include "tests/sim/mirrored_disk.h"

namespace quorate::sim::mirrored_kv_test {
namespace {

using Kind = SimFiles::DamageKind;

class MirroredLog : public testing::Test {
 protected:
  void Open() { kv_ = disk_.Open().value(); }
  void Kill() { disk_.Kill(kv_, choice_); }
  void WriteDurably(Kv& kv, int count) {
    for (int i = 0; i < count; ++i, ++next_) {
      const KvPut entry{TestEntryKey(next_), std::string(100, 'e')};
      const KvPut vote{TestMetadataKey(next_ % 4), "vote " + std::to_string(next_)};
      ASSERT_TRUE(kv.Write({entry, vote}).ok());
      ASSERT_TRUE(kv.Sync().ok());
      rows_[entry.key] = entry.value;
      rows_[vote.key] = vote.value;
    }
  }
  // Overwrites the first occurrence of `text`.
  static void Corrupt(SimFiles& files, const std::string& text) {
    const std::unique_ptr<SegmentFiles> handle = files.Open();
    const std::vector<SegmentFiles::File> list = handle->List().value();
    for (const SegmentFiles::File& file : list) {
      const std::size_t at = handle->Read(file.id, 0, file.size)->find(text);
      if (at == std::string::npos) continue;
      ASSERT_TRUE(handle->Write(file.id, at, "?").ok());
      files.Complete(files.counts().operations);
      return files.WriteBack();
    }
    FAIL() << text << " not found";
  }
  // Returns the number of reports.
  int ScrubPass() {
    int reports = 0;
    for (ScrubStep step; !step.ends_pass;) {
      step = kv_->Scrub(256);
      EXPECT_LT(step.bytes, 1024u);
      reports += step.damage.ok() ? 0 : 1;
      if (reports > 10) break;
    }
    return reports;
  }

  Choice choice_{1, "test", 0};
  MirroredDisk disk_;
  std::unique_ptr<MirroredKv> kv_;
  KvImage rows_;
  std::uint64_t next_ = 0;
};

TEST_F(MirroredLog, ADurableWriteIsOneSyncAndOneMoreWrite) {
  disk_.options.segment_bytes = 1 << 16;
  Open();
  WriteDurably(*kv_, 1);
  for (int round = 0; round < 40; ++round) {
    const SimFiles::Counts main = disk_.main.counts();
    const SimFiles::Counts mirror = disk_.mirror.counts();
    WriteDurably(*kv_, 5);
    ASSERT_EQ(disk_.main.counts().syncs, main.syncs + 5);
    ASSERT_EQ(disk_.mirror.counts().syncs, mirror.syncs);
    ASSERT_EQ(disk_.mirror.counts().operations, mirror.operations + 5);
    ASSERT_TRUE(kv_->SyncMirror().ok());
  }
}

TEST_F(MirroredLog, TheSpaceAheadIsFilledOnlyAtALowRateAndNoRecordIsLost) {
  disk_.options.segment_bytes = 1 << 16;
  Open();
  const auto fills_after = [this](int writes) {
    WriteDurably(*kv_, writes);
    const std::uint64_t before = disk_.main.counts().syncs;
    EXPECT_TRUE(kv_->SyncMirror().ok());
    return disk_.main.counts().syncs > before;
  };
  EXPECT_TRUE(fills_after(1));
  EXPECT_FALSE(fills_after(1)) << "enough is left";
  EXPECT_FALSE(fills_after(100));
  EXPECT_FALSE(fills_after(0));
  // A fill leaves 16 sectors to spare, which is the space of several writes. The rounds span more than one segment.
  constexpr int kRounds = 1000;
  int fills = 0;
  for (int round = 0; round < kRounds; ++round) fills += fills_after(1) ? 1 : 0;
  EXPECT_GT(fills, kRounds / 20);
  EXPECT_LT(fills, kRounds / 5);
  Kill();
  Open();
  EXPECT_TRUE(kv_->damage().ok());
  for (const auto& [key, value] : rows_) EXPECT_EQ(*kv_->Get(key), value);
}

TEST_F(MirroredLog, ADamagedLastRecordKeepsItsMetadata) {
  Open();
  WriteDurably(*kv_, 3);
  Kill();
  Corrupt(disk_.main, "vote 2");
  const std::uint64_t changes = disk_.changes();
  Open();
  EXPECT_EQ(std::string(kv_->damage().message()),
            "log: file segment-1 (segment 1), byte 352: checksum mismatch");
  rows_.erase(TestEntryKey(2));
  EXPECT_EQ(AllRows(*kv_), rows_);
  kv_.reset();
  EXPECT_EQ(disk_.changes(), changes);
}

TEST_F(MirroredLog, WhatAStartWithDamageHasReadSurvivesAPowerFailure) {
  for (int round = 0; round < 40; ++round) {
    disk_ = {};
    Open();
    WriteDurably(*kv_, 3);
    ASSERT_TRUE(kv_->Write({KvPut{TestMetadataKey(9), "not synced"}}).ok());
    disk_.main.Complete(disk_.main.counts().operations);
    Kill();
    ASSERT_TRUE((round % 2 == 0 ? disk_.main : disk_.mirror).Inject(Kind::kFlipBit, choice_));
    Open();
    const KvImage first = AllRows(*kv_);
    Kill();
    disk_.main.CutPower(choice_);
    disk_.mirror.CutPower(choice_);
    Open();
    ASSERT_EQ(AllRows(*kv_), first) << "round " << round;
    Kill();
  }
}

TEST_F(MirroredLog, ARepairSurvivesAPowerFailureAtEveryOperation) {
  Open();
  WriteDurably(*kv_, 40);
  ASSERT_TRUE(kv_->SyncMirror().ok());
  Kill();
  const MirroredDisk intact = disk_;
  for (std::uint64_t round = 0; round < 4 * SimFiles::kDamageKinds; ++round) {
    MirroredDisk damaged = intact;
    ASSERT_TRUE(damaged.main.Inject(static_cast<Kind>(round % SimFiles::kDamageKinds), choice_));
    const KvImage survivors = AllRows(*damaged.Copy().Open().value());
    ASSERT_EQ(MetadataOf(survivors), MetadataOf(rows_));
    bool is_repaired = false;
    for (std::uint64_t count = 0; !is_repaired; ++count) {
      SCOPED_TRACE(testing::Message() << "round " << round << ", operation " << count);
      disk_ = damaged;
      Open();
      disk_.before_operation = [this, stop_at = disk_.operations() + count] {
        if (disk_.operations() >= stop_at) disk_.StopProcess();
      };
      is_repaired = kv_->Write({}).ok();
      disk_.before_operation = nullptr;
      Kill();
      disk_.main.CutPower(choice_);
      disk_.mirror.CutPower(choice_);
      Open();
      ASSERT_EQ(AllRows(*kv_), survivors);
      ASSERT_TRUE(!is_repaired || kv_->damage().ok()) << kv_->damage();
      Kill();
    }
  }
}

TEST_F(MirroredLog, DamageIsRefusedWithoutAUsableMirror) {
  Open();
  WriteDurably(*kv_, 5);
  Kill();
  Corrupt(disk_.main, "vote 2");
  Corrupt(disk_.mirror, "vote 1");
  ASSERT_TRUE(disk_.mirror.Inject(Kind::kTruncate, choice_));
  EXPECT_TRUE(absl::IsDataLoss(disk_.Open().status()));
  disk_.mirror = SimFiles();
  EXPECT_TRUE(absl::IsDataLoss(disk_.Open().status()));
}

TEST_F(MirroredLog, AMirrorThatAnOlderReleaseLeftStaleIsHarmless) {
  Open();
  WriteDurably(*kv_, 3);
  kv_.reset();
  WriteDurably(*SegmentKv::Open(disk_.main.Open(), disk_.options.segment_bytes).value(), 5);
  disk_.main.Complete(disk_.main.counts().operations);

  MirroredDisk before = disk_.Copy();
  Corrupt(before.main, "vote 1");
  EXPECT_EQ(MetadataOf(AllRows(*before.Open().value())), MetadataOf(rows_));
  MirroredDisk after = disk_.Copy();
  Corrupt(after.main, "vote 5");
  EXPECT_TRUE(absl::IsDataLoss(after.Open().status()));

  Open();
  EXPECT_TRUE(kv_->damage().ok());
  EXPECT_EQ(AllRows(*kv_), rows_);
  ASSERT_TRUE(kv_->Write({}).ok());
  Kill();
  disk_.mirror.CutPower(choice_);
  Corrupt(disk_.main, "vote 7");
  Open();
  EXPECT_EQ(MetadataOf(AllRows(*kv_)), MetadataOf(rows_));
}

TEST_F(MirroredLog, AMirrorIsIgnoredIfAnOlderReleaseOverwroteItsLastRecord) {
  Open();
  WriteDurably(*kv_, 3);
  Kill();
  Corrupt(disk_.main, "vote 2");
  {
    const auto older = SegmentKv::Open(disk_.main.Open(), disk_.options.segment_bytes).value();
    ASSERT_TRUE(older->Write({KvPut{TestMetadataKey(2), "another vote"}}).ok());
    rows_ = AllRows(*older);
  }
  disk_.main.Complete(disk_.main.counts().operations);
  Open();
  EXPECT_TRUE(kv_->damage().ok());
  EXPECT_EQ(AllRows(*kv_), rows_);
}

TEST_F(MirroredLog, AFailedReadIsDataLossAndTheScrubDropsOnlyThatRow) {
  Open();
  ASSERT_TRUE(kv_->Write({KvPut{TestEntryKey(999), "victim"}}).ok());
  WriteDurably(*kv_, 40);
  EXPECT_EQ(ScrubPass(), 0);
  Corrupt(disk_.main, "victim");
  EXPECT_TRUE(absl::IsDataLoss(kv_->Get(TestEntryKey(999)).status()));
  EXPECT_TRUE(absl::IsDataLoss(kv_->Pin("", std::nullopt).status()));
  WriteDurably(*kv_, 1);
  EXPECT_EQ(ScrubPass(), 1);
  EXPECT_EQ(ScrubPass(), 0);
  EXPECT_EQ(AllRows(*kv_), rows_);
  EXPECT_TRUE(disk_.Copy().Open().value()->damage().ok());
}

TEST_F(MirroredLog, TheScrubRepairsMetadataInBothCopiesFromMemory) {
  Open();
  WriteDurably(*kv_, 4);
  Corrupt(disk_.main, "vote 3");
  Corrupt(disk_.mirror, "vote 3");
  EXPECT_EQ(AllRows(*kv_), rows_);
  EXPECT_EQ(ScrubPass(), 2);
  Kill();
  Open();
  EXPECT_TRUE(kv_->damage().ok());
  EXPECT_EQ(AllRows(*kv_), rows_);
}

}  // namespace
}  // namespace quorate::sim::mirrored_kv_test
