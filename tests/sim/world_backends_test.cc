// Simulated segment files, and the checks of the real storage backends.
#include <gtest/gtest.h>

#include <set>
#include <string>

#include "sim/check/checked_kv.h"
#include "sim/machine/sim_files.h"
#include "sim/scenario/scenario.h"
#include "sim/world/run.h"

namespace quorate::sim::world_backends_test {
namespace {

constexpr std::size_t kSector = SimFiles::kSectorBytes;

// One file of three sectors. The first holds synced bytes.
class SimulatedFiles {
 public:
  explicit SimulatedFiles(std::uint64_t seed) : choice(seed, "test", 0) {
    EXPECT_TRUE(handle->Create({1, 3 * kSector}, false).ok());
    EXPECT_TRUE(handle->Write(1, 0, "synced").ok());
    EXPECT_TRUE(handle->Sync(1).ok());
    Complete();
  }
  void Complete() { files.Complete(files.counts().operations); }
  void PowerFailure() {
    files.Kill(choice);
    files.CutPower(choice);
  }
  std::string Read(std::size_t at, std::size_t size) {
    return files.Open()->Read(1, at, size).value();
  }
  // 'n' for the new content, 'o' for the old one, 'g' for garbage.
  char StateOf(std::size_t sector) {
    const std::string bytes = Read(sector * kSector, kSector);
    if (bytes == std::string(kSector, 'x')) return 'n';
    return bytes == std::string(kSector, '\0') ? 'o' : 'g';
  }

  Choice choice;
  SimFiles files;
  std::unique_ptr<SegmentFiles> handle = files.Open();
};

TEST(SimFiles, APowerFailureTearsEachUnsyncedSectorAndKeepsSyncedBytes) {
  std::set<std::string> outcomes;
  for (std::uint64_t seed = 0; seed < 500; ++seed) {
    SimulatedFiles disk(seed);
    ASSERT_TRUE(disk.handle->Write(1, 6, std::string(3 * kSector - 6, 'x')).ok());
    disk.Complete();
    disk.PowerFailure();
    EXPECT_EQ(disk.Read(0, 6), "synced");
    outcomes.insert({disk.StateOf(1), disk.StateOf(2)});
  }
  EXPECT_EQ(outcomes.size(), 9U);
}

TEST(SimFiles, AKillKeepsThePageCacheAndAPrefixOfTheWriteInFlight) {
  std::set<std::size_t> lengths;
  for (std::uint64_t seed = 0; seed < 100; ++seed) {
    SimulatedFiles disk(seed);
    ASSERT_TRUE(disk.handle->Write(1, kSector, std::string(kSector, 'x')).ok());
    disk.Complete();
    ASSERT_TRUE(disk.handle->Write(1, 6, "abcd").ok());
    ASSERT_TRUE(disk.handle->Write(1, 2 * kSector, std::string(kSector, 'x')).ok());
    const bool torn = disk.files.Kill(disk.choice);
    EXPECT_EQ(disk.StateOf(1), 'n');
    EXPECT_EQ(disk.StateOf(2), 'o');
    const std::size_t length = disk.Read(6, 5).find('\0');
    EXPECT_EQ(torn, length > 0);
    lengths.insert(length);
  }
  EXPECT_EQ(lengths, (std::set<std::size_t>{0, 1, 2, 3}));
}

TEST(SimFiles, AFailedSyncLeavesItsBytesReadableButNeverWritesThem) {
  SimulatedFiles disk(1);
  ASSERT_TRUE(disk.handle->Write(1, kSector, std::string(kSector, 'x')).ok());
  disk.files.FailNext(absl::InternalError("injected"));
  EXPECT_FALSE(disk.handle->Sync(1).ok());
  EXPECT_FALSE(disk.handle->Sync(1).ok());
  disk.Complete();
  disk.files.Kill(disk.choice);
  EXPECT_EQ(disk.StateOf(1), 'n');
  ASSERT_TRUE(disk.files.Open()->Sync(1).ok());
  disk.Complete();
  disk.PowerFailure();
  EXPECT_EQ(disk.StateOf(1), 'o');
}

TEST(SimFiles, APowerFailureMayUndoARemovalAndLeaveAShortNewFile) {
  std::set<std::string> outcomes;
  for (std::uint64_t seed = 0; seed < 100; ++seed) {
    SimulatedFiles disk(seed);
    ASSERT_TRUE(disk.handle->Remove(1).ok());
    disk.Complete();
    ASSERT_TRUE(disk.handle->Create({2, 1}, false).ok());
    disk.PowerFailure();
    const std::vector<SegmentFiles::File> files = disk.files.Open()->List().value();
    if (files.empty()) outcomes.insert("none");
    for (const SegmentFiles::File& file : files)
      outcomes.insert(file.id == 1 ? "removed" : (file.size == 0 ? "short" : "whole"));
  }
  EXPECT_EQ(outcomes, (std::set<std::string>{"none", "removed", "short", "whole"}));
}

// A correct backend, which a test can tamper with.
class MirroredKv final : public CheckedKv {
 public:
  using CheckedKv::CheckedKv;
  using CheckedKv::CheckRecoveryDamage;
  using CheckedKv::CheckStatus;
  using CheckedKv::CompareOnly;
  using CheckedKv::CrashReferenceTo;

  absl::Status Write(KvBatch batch) override {
    EXPECT_TRUE(reference().Write(batch).ok());
    return rows.Write(std::move(batch));
  }
  absl::Status Sync() override { return reference().Sync(); }

  MemKv rows;

 private:
  const Kv& backend() const override { return rows; }
};

class BackendChecks : public ::testing::Test {
 protected:
  BackendChecks() {
    EXPECT_TRUE(kv_.Write({KvPut{"a", "synced"}}).ok());
    EXPECT_TRUE(kv_.Sync().ok());
    EXPECT_TRUE(kv_.Write({KvPut{"b", "first"}}).ok());
    EXPECT_TRUE(kv_.Write({KvPut{"c", "second"}}).ok());
  }
  std::string Found() const { return verdicts_.found() ? verdicts_.first()->id : "nothing"; }

  Verdicts verdicts_;
  MemKv reference_;
  MirroredKv kv_{verdicts_, "test", reference_};
};

TEST_F(BackendChecks, AStaleValueIsFound) {
  EXPECT_EQ(kv_.Get("b").value(), "first");
  EXPECT_EQ(Found(), "nothing");
  kv_.rows.UndoLastWrite();
  EXPECT_EQ(kv_.Get("c").value(), std::nullopt);
  EXPECT_EQ(Found(), "STORE-1");
}

TEST_F(BackendChecks, ARowThatAPinnedScanMissesIsFound) {
  kv_.rows.UndoLastWrite();
  EXPECT_EQ(kv_.Pin("", std::nullopt).value()->Scan("", std::nullopt, {9, 99})->rows.size(), 2U);
  EXPECT_EQ(Found(), "STORE-1");
}

TEST_F(BackendChecks, AnIgnoredDiskErrorIsFound) {
  kv_.CheckStatus(absl::OkStatus(), /*disk_failed=*/true);
  EXPECT_EQ(Found(), "STORE-1");
}

TEST_F(BackendChecks, InjectedCorruptionReachesTheReader) {
  ASSERT_TRUE(reference_.CorruptRow("a", 1));
  EXPECT_NE(kv_.Get("a").value(), "synced");
  EXPECT_NE(kv_.Scan("", std::nullopt, {1, 1})->rows.at(0).value, "synced");
  EXPECT_EQ(Found(), "nothing");
}

TEST_F(BackendChecks, ACrashMayLoseASuffixOfTheUnsyncedWrites) {
  kv_.rows.UndoLastWrite();
  kv_.CrashReferenceTo(&kv_.rows);
  EXPECT_EQ(Found(), "nothing");
  EXPECT_EQ(reference_.durable(), 2U);
}

TEST_F(BackendChecks, ALostSyncedWriteIsFound) {
  kv_.rows.Crash(0);
  kv_.CrashReferenceTo(&kv_.rows);
  EXPECT_EQ(Found(), "STORE-2");
}

TEST_F(BackendChecks, AWriteThatSurvivesWithoutAnEarlierOneIsFound) {
  ASSERT_TRUE(kv_.rows.Write({KvDelete{"b"}}).ok());
  kv_.CrashReferenceTo(&kv_.rows);
  EXPECT_EQ(Found(), "STORE-2");
}

TEST_F(BackendChecks, DamageWithoutAFaultIsFound) {
  kv_.CheckRecoveryDamage(absl::OkStatus());
  EXPECT_EQ(Found(), "nothing");
  kv_.CheckRecoveryDamage(absl::DataLossError("a segment is missing"));
  EXPECT_EQ(Found(), "STORE-2");
}

TEST_F(BackendChecks, ARecoveryMayFindInjectedDamage) {
  kv_.CompareOnly([](std::string_view key) { return key == "a"; });
  kv_.CheckRecoveryDamage(absl::DataLossError("a segment is missing"));
  EXPECT_EQ(Found(), "nothing");
}

TEST(RealBackends, RunOnlyIfTheScenarioSetsASegmentSize) {
  for (const std::string size : {"none", "512B"}) {
    const std::string text = R"({"format":1,"about":"Test.","time":{"horizon":"3s"},
        "process":{"crash":{"mtbf":"300ms"},"restart":{"after":"10ms"}},"budget":{"down":"all"},
        "disk":{"sync":"20ms","segment_bytes":")" +
                             size + R"("}})";
    const Scenario scenario = ParseScenario(text, "test.json").value();
    RunResult result = RunOnce(scenario, Draw(scenario, 1), 1, RunSettings{});
    EXPECT_EQ(result.verdict, Verdict::kPass);
    EXPECT_EQ(result.checked["STORE-2"] > 0, size != "none");
    EXPECT_EQ(result.marks["segment.recovered_from_torn_write"] > 0, size != "none");
  }
}

}  // namespace
}  // namespace quorate::sim::world_backends_test
