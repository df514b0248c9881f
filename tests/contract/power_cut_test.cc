// The map under power cuts, failing syncs and full disks, at any moment, alone and behind its buffer. (Its contract
// without them: kv_contract_test.cc.) RocksDB's threads make no two runs quite the same; the promises hold in all.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>

#include "engine/base/prf.h"
#include "storage/state/buffered_kv.h"
#include "storage/state/rocks_kv.h"
#include "tests/contract/faulty_env.h"
#include "tests/contract/kv_model.h"

namespace quorate::power_cut_test {
namespace {

using Fault = FaultyEnv::Fault;
using kv_model::After;
using kv_model::Model;

constexpr KvLimit kAll{1'000'000, 1'000'000'000};

// A process with the map open, if it could open it.
class Process {
 public:
  Process(FaultyEnv& files, bool is_buffered) {
    absl::StatusOr<std::unique_ptr<Kv>> disk =
        OpenRocksKv("/map", {.cache_bytes = 1 << 20, .env = files.env()});
    status_ = disk.status();
    if (!disk.ok()) return;
    disk_ = *std::move(disk);
    if (is_buffered) buffer_.emplace(*disk_, 2000);
  }
  const absl::Status& status() const { return status_; }
  Kv& kv() { return buffer_ ? *buffer_ : *disk_; }

 private:
  absl::Status status_;
  std::unique_ptr<Kv> disk_;
  std::optional<BufferedKv> buffer_;
};

Model RowsOf(const Kv& kv) {
  const absl::StatusOr<KvPage> page = kv.Scan("", std::nullopt, kAll);
  EXPECT_TRUE(page.ok()) << page.status();
  Model rows;
  if (!page.ok()) return rows;
  for (const KvRow& row : page->rows) rows[row.key] = row.value;
  return rows;
}

// Few rows or many, which go different ways, in order; some are deleted. No two batches leave the same.
KvBatch BatchNumber(std::uint64_t seed, std::uint64_t n) {
  const std::uint64_t draw = Mix(seed, n);
  const auto key = [](std::uint64_t number) { return std::to_string(100 + number); };
  KvBatch batch;
  if (Below(Mix(draw, 1), 4) == 0) {
    const std::uint64_t from = Below(Mix(draw, 2), 60);
    batch.push_back(KvDeleteRange{key(from), key(from + 1 + Below(Mix(draw, 3), 20))});
  }
  const std::uint64_t first = Below(Mix(draw, 4), 60);
  const std::uint64_t rows = Below(Mix(draw, 5), 2) == 0 ? 2 : 20;
  for (std::uint64_t i = 0; i < rows; ++i) {
    const std::uint64_t of_row = Mix(draw, 100 + i);
    if (Below(of_row, 5) == 0) {
      batch.push_back(KvDelete{key(first + i)});
    } else {
      batch.push_back(KvPut{key(first + i), std::string(Below(of_row, 400), 'v')});
    }
  }
  batch.push_back(KvPut{"upto", std::to_string(n)});
  return batch;
}

class MapWithoutPower : public testing::TestWithParam<bool> {};
INSTANTIATE_TEST_SUITE_P(Leaves, MapWithoutPower, testing::Bool(),
                         [](const auto& leaf) { return leaf.param ? "BufferedMap" : "Map"; });

TEST_P(MapWithoutPower, IsAsAfterOneWriteAtOrAfterItsLastSync) {
  int faults = 0;
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    FaultyEnv files;
    std::vector<Model> since = {{}};  // what may be there: as after each write since the last sync
    std::uint64_t written = 0;
    for (std::uint64_t life = 0; life < 12; ++life) {
      const std::string where = "seed " + std::to_string(seed) + ", life " + std::to_string(life);
      const std::uint64_t draw = Mix(seed, life);
      const std::uint64_t fault = Below(draw, 4);
      const std::uint64_t spared = Below(Mix(draw, 1), 150);
      if (fault == 1) files.Fail(Fault::kStop, spared);
      if (fault == 2) files.Fail(Fault::kSyncs, spared);
      if (fault == 3) files.Fail(Fault::kNoSpace, spared);
      std::optional<Process> process(std::in_place, files, GetParam());
      absl::Status status = process->status();
      if (status.ok()) {
        // What a process has read is as good as synced.
        const Model rows = RowsOf(process->kv());
        ASSERT_NE(std::find(since.begin(), since.end(), rows), since.end()) << where;
        since = {rows};
      }
      for (std::uint64_t i = 0, most = Below(Mix(draw, 2), 40); i < most && status.ok(); ++i) {
        const KvBatch batch = BatchNumber(seed, ++written);
        since.push_back(After(since.back(), batch));
        status = process->kv().Write(batch);
        if (!status.ok() || Below(Mix(draw, 1000 + i), 4) != 0) continue;
        status = process->kv().Sync();
        if (status.ok()) since = {since.back()};
      }
      if (!status.ok()) {
        ASSERT_NE(fault, 0u) << where << ": " << status;
        ++faults;
      }
      if (!status.ok() && process->status().ok()) {
        EXPECT_FALSE(process->kv().Write({KvPut{"a", "1"}}).ok()) << where;
        EXPECT_FALSE(process->kv().Sync().ok()) << where;
        const Model rows = RowsOf(process->kv());
        EXPECT_TRUE(rows == since.back() || rows == since[since.size() - 2]) << where;
      }
      files.Fail(Fault::kStop);
      process.reset();
      if (Below(Mix(draw, 3), 3) == 0) {
        files.Restart();
      } else {
        files.LosePower(draw);
      }
    }
  }
  EXPECT_GT(faults, 50);
}

// Whether a sync that failed did its work all the same is not known.
TEST_P(MapWithoutPower, OpensAgainWhicheverSyncFailed) {
  KvBatch batch;  // becomes a file
  for (int n = 10; n < 30; ++n) batch.push_back(KvPut{std::to_string(n), "new"});
  absl::Status status = absl::InternalError("none yet");
  for (std::uint64_t spared = 0; !status.ok(); ++spared) {
    FaultyEnv files;
    std::optional<Process> process(std::in_place, files, GetParam());
    ASSERT_TRUE(process->kv().Write({KvPut{"a", "1"}}).ok());
    ASSERT_TRUE(process->kv().Sync().ok());
    files.Fail(Fault::kSyncs, spared);
    status = process->kv().Write(batch);
    if (status.ok()) status = process->kv().Sync();
    files.Fail(Fault::kStop);
    process.reset();
    files.Restart();
    Process next(files, GetParam());
    ASSERT_TRUE(next.status().ok()) << next.status() << " after " << spared << " changes";
    EXPECT_EQ(next.kv().Get("a").value(), "1");
  }
}

TEST_P(MapWithoutPower, RefusesEverythingAfterASyncThatFailed) {
  FaultyEnv files;
  std::optional<Process> process(std::in_place, files, GetParam());
  ASSERT_TRUE(process->kv().Write({KvPut{"a", "1"}}).ok());
  ASSERT_TRUE(process->kv().Sync().ok());
  ASSERT_TRUE(process->kv().Write({KvPut{"a", "2"}}).ok());
  files.Fail(Fault::kSyncs);
  EXPECT_EQ(process->kv().Sync().code(), absl::StatusCode::kInternal);
  files.Restart();
  EXPECT_FALSE(process->kv().Sync().ok()) << "what is on the disk is not known";
  EXPECT_FALSE(process->kv().Write({KvPut{"b", "1"}}).ok());
  EXPECT_EQ(process->kv().Get("a").value(), "2");
  files.Fail(Fault::kStop);
  process.reset();
  files.LosePower(1);
  EXPECT_EQ(RowsOf(Process(files, GetParam()).kv()), (Model{{"a", "1"}}));
}

TEST_P(MapWithoutPower, SaysThatThereIsNoSpaceAndKeepsWhatWasThere) {
  for (const std::uint64_t rows : {1u, 20u}) {
    FaultyEnv files;
    std::optional<Process> process(std::in_place, files, GetParam());
    ASSERT_TRUE(process->kv().Write({KvPut{"a", "1"}}).ok());
    ASSERT_TRUE(process->kv().Sync().ok());
    files.Fail(Fault::kNoSpace);
    KvBatch batch;
    for (std::uint64_t n = 0; n < rows; ++n) batch.push_back(KvPut{std::to_string(10 + n), "new"});
    absl::Status status = process->kv().Write(batch);
    if (status.ok()) status = process->kv().Sync();
    EXPECT_EQ(status.code(), absl::StatusCode::kResourceExhausted) << status;
    process.reset();
    files.LosePower(1);
    EXPECT_EQ(RowsOf(Process(files, GetParam()).kv()), (Model{{"a", "1"}}));
  }
}

}  // namespace
}  // namespace quorate::power_cut_test
