// The segment store under crashes, damage, and disks that fail. (Its contract: tests/contract/kv_contract_test.cc.)
#include "storage/log/segment_kv.h"

#include <gtest/gtest.h>

#include "engine/base/bytes.h"
#include "tests/storage/faulty_files.h"

namespace quorate::segment_kv_test {
namespace {

constexpr std::size_t kSmall = 4096;
constexpr KvLimit kAll{1'000'000, 1'000'000'000};

using Model = std::map<std::string, std::string>;

std::unique_ptr<SegmentKv> Opened(FaultyDisk& disk, std::size_t segment_bytes = kSmall) {
  absl::StatusOr<std::unique_ptr<SegmentKv>> kv = SegmentKv::Open(disk.Attach(), segment_bytes);
  EXPECT_TRUE(kv.ok()) << kv.status();
  return kv.ok() ? *std::move(kv) : nullptr;
}

Model RowsOf(const Kv& kv) {
  Model rows;
  const absl::StatusOr<KvPage> page = kv.Scan("", std::nullopt, kAll);
  EXPECT_TRUE(page.ok()) << page.status();
  for (const KvRow& row : page->rows) rows[row.key] = row.value;
  return rows;
}

// Like a log: mostly new rows behind the others, whose beginning goes; and a few that are written over and over.
KvBatch BatchNumber(std::uint64_t seed, std::uint64_t n) {
  const auto key = [](std::uint64_t number) {
    const std::string digits = std::to_string(number);
    return "e" + std::string(8 - digits.size(), '0') + digits;
  };
  const std::uint64_t draw = Mix(seed, n);
  KvBatch batch;
  for (std::uint64_t i = 0; i <= Below(draw, 3); ++i)
    batch.push_back(
        KvPut{key(4 * n + i), std::string(Below(Mix(draw, i), 400), 'v') + std::to_string(n)});
  batch.push_back(KvPut{"a" + std::to_string(n % 3), std::to_string(n)});
  if (Below(Mix(draw, 10), 8) == 0) batch.push_back(KvDelete{"a" + std::to_string(n % 2)});
  if (n > 30 && Below(Mix(draw, 11), 4) == 0) batch.push_back(KvDeleteRange{"e", key(4 * n - 80)});
  if (Below(Mix(draw, 12), 60) == 0) batch.push_back(KvPut{"big", std::string(3 * kSmall, 'b')});
  return batch;
}

void Change(Model& model, const KvBatch& batch) {
  for (const KvChange& change : batch) {
    if (const auto* const put = std::get_if<KvPut>(&change)) model[put->key] = put->value;
    if (const auto* const erase = std::get_if<KvDelete>(&change)) model.erase(erase->key);
    if (const auto* const range = std::get_if<KvDeleteRange>(&change))
      model.erase(model.lower_bound(range->from), model.lower_bound(range->to));
  }
}

TEST(SegmentKvCrash, LeavesAPrefixOfTheWritesWithAllThatWasSynced) {
  for (std::uint64_t seed = 1; seed <= 60; ++seed) {
    FaultyDisk disk;
    std::uint64_t written = 0;
    Model model;  // as after `written` batches
    for (std::uint64_t life = 0; life < 25; ++life) {
      const std::unique_ptr<SegmentKv> kv = Opened(disk);
      ASSERT_NE(kv, nullptr) << "seed " << seed << ", life " << life;
      ASSERT_EQ(RowsOf(*kv), model) << "seed " << seed << ", life " << life;
      std::vector<Model> since = {model};  // since the last sync
      for (std::uint64_t i = 0, most = Below(Mix(seed, life), 60); i < most; ++i) {
        const KvBatch batch = BatchNumber(seed, written + since.size() - 1);
        ASSERT_TRUE(kv->Write(batch).ok());
        since.push_back(since.back());
        Change(since.back(), batch);
        if (Below(Mix(seed, written + since.size()), 3) != 0) continue;
        ASSERT_TRUE(kv->Sync().ok());
        written += since.size() - 1;
        since = {since.back()};
      }
      const std::uint64_t end = Below(Mix(seed, 3000 + life), 4);
      if (end == 0) {
        disk.FailSyncs(absl::InternalError("the disk"));
        // It succeeds only if nothing is left to sync. A write that gives files back syncs by itself.
        const bool is_synced = kv->Sync().ok();
        ASSERT_TRUE(is_synced || since.size() > 1);
        if (is_synced) {
          written += since.size() - 1;
          since = {since.back()};
        }
      }
      // What the process that comes after a killed one has read is as good as synced.
      if (end <= 1) {
        disk.Kill();
        const std::unique_ptr<SegmentKv> next = Opened(disk);
        ASSERT_NE(next, nullptr) << "seed " << seed << ", life " << life;
        ASSERT_EQ(RowsOf(*next), since.back()) << "seed " << seed << ", life " << life;
        written += since.size() - 1;
        since = {since.back()};
      }
      disk.Crash(Mix(seed, 1000 + life));
      const std::unique_ptr<SegmentKv> found = Opened(disk);
      ASSERT_NE(found, nullptr) << "seed " << seed << ", life " << life;
      const Model rows = RowsOf(*found);
      const auto at = std::find(since.begin(), since.end(), rows);
      ASSERT_NE(at, since.end()) << "no prefix: seed " << seed << ", life " << life;
      written += static_cast<std::uint64_t>(at - since.begin());
      model = rows;
      disk.Crash(Mix(seed, 2000 + life));  // it has written nothing but what it wiped
    }
  }
}

// Records of equal size lie at the same offsets as the old ones in a reused file.
TEST(SegmentKvCrash, ATornRecordNeverEndsWithAnOldValue) {
  const auto with_crc = [](std::uint32_t n) {
    std::string value;
    Encoder(value).U32(n);
    Encoder(value).U32(Crc32c(value));
    return value;
  };
  FaultyDisk disk;
  const std::unique_ptr<SegmentKv> kv = Opened(disk);
  constexpr std::uint32_t kLast = 1000;
  for (std::uint32_t n = 0; n < kLast; ++n) ASSERT_TRUE(kv->Write({KvPut{"k", with_crc(n)}}).ok());
  ASSERT_TRUE(kv->Sync().ok());
  FaultyDisk before = disk;
  ASSERT_TRUE(kv->Write({KvPut{"k", with_crc(kLast)}}).ok());
  int tears = 0;
  for (const auto& [id, file] : disk.files()) {
    const std::string& old = before.files().at(id).now;
    for (std::size_t at = 0; at < old.size(); ++at) {
      if (old[at] == file.now[at]) continue;
      FaultyDisk torn = before;
      torn.files().at(id).now.replace(0, at, file.now, 0, at);
      EXPECT_EQ(RowsOf(*Opened(torn)).at("k"), with_crc(kLast - 1)) << "torn at " << at;
      ++tears;
    }
  }
  EXPECT_GT(tears, 8);
}

TEST(SegmentKvDamage, IsToldFromATornEnd) {
  FaultyDisk whole;
  {
    const std::unique_ptr<SegmentKv> kv = Opened(whole);
    for (std::uint64_t n = 0; n < 60; ++n) {
      ASSERT_TRUE(kv->Write(BatchNumber(5, n)).ok());
      ASSERT_TRUE(kv->Sync().ok());
    }
  }
  const Model rows = RowsOf(*Opened(whole));
  int refused = 0;
  for (std::uint64_t draw = 0; draw < 3000; ++draw) {
    FaultyDisk disk = whole;
    auto file = disk.files().begin();
    std::advance(file, Below(Mix(draw), disk.files().size()));
    std::string& bytes = file->second.now;
    bytes[Below(Mix(draw, 1), bytes.size())] ^= static_cast<char>(1 << Below(Mix(draw, 2), 8));
    const absl::StatusOr<std::unique_ptr<SegmentKv>> kv = SegmentKv::Open(disk.Attach(), kSmall);
    if (kv.ok()) {
      ASSERT_EQ(RowsOf(**kv), rows) << "draw " << draw;
    } else {
      ASSERT_EQ(kv.status().code(), absl::StatusCode::kDataLoss) << kv.status();
      ++refused;
    }
  }
  EXPECT_GT(refused, 1000);
}

TEST(SegmentKvDamage, ASegmentThatIsMissingIsNamed) {
  FaultyDisk disk;
  {
    const std::unique_ptr<SegmentKv> kv = Opened(disk);
    for (int n = 0; n < 40; ++n)
      ASSERT_TRUE(kv->Write({KvPut{std::to_string(n), std::string(500, 'v')}}).ok());
    ASSERT_GT(kv->segment_count(), 3u);
  }
  disk.files().erase(2);
  const auto kv = SegmentKv::Open(disk.Attach(), kSmall);
  EXPECT_EQ(kv.status().ToString(),
            "DATA_LOSS: segment 2, byte 0: missing, or its header is corrupt");
}

TEST(SegmentKvDamage, OfTheNewestFileIsNoTornEnd) {
  FaultyDisk whole;
  {
    const std::unique_ptr<SegmentKv> kv = Opened(whole);
    for (int n = 0; kv->segment_count() < 2; ++n)
      ASSERT_TRUE(kv->Write({KvPut{std::to_string(n), std::string(500, 'v')}}).ok());
  }
  const auto after = [&whole](const auto& damage) {
    FaultyDisk disk = whole;
    damage(disk.files());
    return SegmentKv::Open(disk.Attach(), kSmall).status().ToString();
  };
  const std::string missing = "DATA_LOSS: segment 2, byte 0: missing, or its header is corrupt";
  EXPECT_EQ(after([](auto& files) { files.erase(2); }), missing);
  EXPECT_EQ(after([](auto& files) { files[2].now.assign(kSmall, '\0'); }), missing);
  EXPECT_EQ(after([](auto& files) { files[2].now.resize(100); }),
            "DATA_LOSS: segment 2, byte 100: the file is truncated here");
  const auto of_a_later_release = [](auto& files) {
    std::string& bytes = files[2].now;
    bytes[24] = 2;
    std::string check;
    Encoder(check).U32(Crc32c(bytes.substr(4, 29)));
    bytes.replace(0, 4, check);
  };
  EXPECT_EQ(
      after(of_a_later_release),
      "FAILED_PRECONDITION: segment 2: format 2 is not supported; this release reads format 1");
}

// Several segments, the newest of which ends with a short synced batch. Returns the rows.
Model FillAndKill(FaultyDisk& disk) {
  const std::unique_ptr<SegmentKv> kv = Opened(disk);
  for (int n = 0; n <= 20; ++n) {
    EXPECT_TRUE(kv->Write({KvPut{std::to_string(n), std::string(n < 20 ? 500 : 1, 'v')}}).ok());
    EXPECT_TRUE(kv->Sync().ok());
  }
  disk.Kill();
  return RowsOf(*kv);
}

TEST(SegmentKvStart, RewritesOnlyTheRecordThatIsNotKnownToBeSynced) {
  FaultyDisk disk;
  FillAndKill(disk);
  const std::size_t before = disk.bytes_written();
  const std::unique_ptr<SegmentKv> kv = Opened(disk);
  const SegmentCheckpoint end = kv->log().checkpoint();
  EXPECT_EQ(disk.bytes_written() - before, end.durable.at - end.last_record_at);
}

TEST(SegmentKvStart, OneWrongReadLosesNoRow) {
  for (std::size_t from = 0; from < kSmall; from += 100) {
    for (int read = 0;; ++read) {
      FaultyDisk disk;
      const Model rows = FillAndKill(disk);
      disk.MisreadOnce(read, from);
      const absl::Status opened = SegmentKv::Open(disk.Attach(), kSmall).status();
      if (!disk.has_misread()) break;
      ASSERT_EQ(RowsOf(*Opened(disk)), rows)
          << "read " << read << " from " << from << ": " << opened;
    }
  }
}

TEST(SegmentKvFailure, OfASyncIsTheEndOfWriting) {
  FaultyDisk disk;
  std::unique_ptr<SegmentKv> kv = Opened(disk);
  ASSERT_TRUE(kv->Write({KvPut{"a", "1"}}).ok());
  ASSERT_TRUE(kv->Sync().ok());
  ASSERT_TRUE(kv->Write({KvPut{"a", "2"}}).ok());
  disk.FailSyncs(absl::InternalError("the disk"));
  EXPECT_FALSE(kv->Sync().ok());
  disk.FailSyncs(absl::OkStatus());
  EXPECT_FALSE(kv->Sync().ok()) << "what is on the disk is not known";
  EXPECT_FALSE(kv->Write({KvPut{"b", "1"}}).ok());
  EXPECT_EQ(kv->Get("a").value(), "2");
  kv.reset();
  disk.Crash(1);
  EXPECT_EQ(RowsOf(*Opened(disk)).count("a"), 1u);
}

TEST(SegmentKvFailure, OfSpaceLosesNothingThatWasThere) {
  FaultyDisk disk;
  std::unique_ptr<SegmentKv> kv = Opened(disk);
  disk.FailCreates(absl::ResourceExhaustedError("no space"));
  Model model;
  absl::Status status;
  for (int n = 0; status.ok(); ++n) {
    const KvPut put{std::to_string(n), std::string(300, 'v')};
    status = kv->Write({put});
    if (status.ok()) model[put.key] = put.value;
  }
  EXPECT_EQ(status.code(), absl::StatusCode::kResourceExhausted);
  EXPECT_GT(model.size(), 5u);
  EXPECT_EQ(RowsOf(*kv), model);
  kv.reset();
  disk.Crash(1);
  EXPECT_EQ(RowsOf(*Opened(disk)), model) << "a segment is synced before the next one is begun";
}

TEST(SegmentKvSpace, IsUsedAgain) {
  FaultyDisk disk;
  const std::unique_ptr<SegmentKv> kv = Opened(disk);
  ASSERT_TRUE(kv->Write({KvPut{"old", "and still there"}}).ok());
  for (int n = 0; n < 2000; ++n) {
    ASSERT_TRUE(kv->Write({KvPut{"k" + std::to_string(n % 8), std::string(400, 'v')}}).ok());
    ASSERT_LE(kv->segment_count(), 8u);
    ASSERT_LE(disk.files().size(), 16u);
  }
  EXPECT_EQ(kv->Get("old").value(), "and still there");
  EXPECT_EQ(RowsOf(*kv).size(), 9u);
}

}  // namespace
}  // namespace quorate::segment_kv_test
