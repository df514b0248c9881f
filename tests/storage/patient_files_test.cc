// storage/log/patient_files.h: when a read error of the log becomes damage.
#include "storage/log/patient_files.h"

#include <gtest/gtest.h>

namespace quorate::patient_files_test {
namespace {

struct World {
  MonoTime now;
  MonoTime outage_until;       // no file can be read
  MonoTime bad_block_until;    // the first block cannot
  bool returns_zeros = false;  // in place of errors
};

// One file of 'x'.
class FailingFiles final : public SegmentFiles {
 public:
  explicit FailingFiles(const World& world) : world_(world) {}

  absl::StatusOr<std::string> Read(std::uint32_t, std::uint64_t at, std::size_t size) override {
    if (world_.now < world_.outage_until || (at < 4096 && world_.now < world_.bad_block_until)) {
      if (world_.returns_zeros) return std::string(size, '\0');
      return absl::UnavailableError("segment-1: read: Input/output error");
    }
    return std::string(size, 'x');
  }
  absl::StatusOr<std::vector<File>> List() override { return std::vector<File>{{1, 8192}}; }
  absl::Status Create(const File&, bool) override { return absl::OkStatus(); }
  absl::Status Remove(std::uint32_t) override { return absl::OkStatus(); }
  absl::Status Write(std::uint32_t, std::uint64_t, std::string_view) override {
    return absl::OkStatus();
  }
  absl::Status Sync(std::uint32_t) override { return absl::OkStatus(); }

 private:
  const World& world_;
};

class FakeDisk final : public PatientFiles::Disk {
 public:
  explicit FakeDisk(World& world) : world_(world) {}
  MonoTime Now() override { return world_.now; }
  void Pause() override { world_.now = world_.now + Seconds(1); }
  bool ReadsNewFile() override { return world_.now >= world_.outage_until; }
  std::string PathOf(std::uint32_t) const override { return "segment-1"; }

 private:
  World& world_;
};

class Patience : public testing::Test {
 protected:
  World& world() { return world_; }
  PatientFiles& files() { return files_; }
  MonoTime In(std::int64_t seconds) const { return world_.now + Seconds(seconds); }
  absl::Status Verify(SegmentFiles::Cache cache = SegmentFiles::Cache::kUse) {
    return files_
        .ReadVerified({1, 0, 2}, cache, [](std::string_view bytes) { return bytes == "xx"; })
        .status();
  }

 private:
  World world_;
  PatientFiles files_{std::make_unique<FailingFiles>(world_),
                      std::make_unique<FakeDisk>(world_),
                      {.confirm_for = Seconds(10)}};
};

TEST_F(Patience, AnOutageOfAnyLengthIsWaitedOut) {
  world().outage_until = In(3600);
  EXPECT_EQ(files().Read(1, 0, 2).value(), "xx");
  EXPECT_EQ(world().now, world().outage_until);
}

TEST_F(Patience, ShortErrorsOfOneBlockDoNotAddUp) {
  for (int round = 0; round < 5; ++round) {
    world().bad_block_until = In(20);
    EXPECT_EQ(files().Read(1, 0, 2).value(), "xx");
  }
}

TEST_F(Patience, ABlockThatStaysBadIsDamageAndIsWaitedForOnlyOnce) {
  world().bad_block_until = kNever;
  const MonoTime due = world().now + PatientFiles::kPatience;
  EXPECT_TRUE(absl::IsDataLoss(files().Read(1, 0, 8192).status()));
  EXPECT_TRUE(files().Read(1, 4096, 4096).ok());
  EXPECT_TRUE(absl::IsDataLoss(files().Read(1, 0, 4096).status()));
  EXPECT_EQ(world().now, due);
  world().outage_until = In(100);
  EXPECT_TRUE(files().Read(1, 4096, 4096).ok());
}

TEST_F(Patience, TheScrubDoesNotWait) {
  world().outage_until = In(100);
  world().bad_block_until = kNever;
  const MonoTime due = world().outage_until + PatientFiles::kPatience;
  for (; world().now < due; world().now = In(1))
    ASSERT_TRUE(absl::IsUnavailable(files().ReadUncached(1, 0, 2).status()));
  EXPECT_TRUE(absl::IsDataLoss(files().ReadUncached(1, 0, 2).status()));
}

TEST_F(Patience, WrongBytesThatPassAreNoDamageAndDoNotAddUp) {
  world().returns_zeros = true;
  world().outage_until = In(3600);
  EXPECT_TRUE(Verify().ok());
  for (int round = 0; round < 5; ++round) {
    world().bad_block_until = In(8);
    EXPECT_TRUE(Verify().ok());
  }
}

TEST_F(Patience, WrongBytesThatLastAreDamageAndAreWaitedForOnlyOnce) {
  world().returns_zeros = true;
  world().bad_block_until = kNever;
  const MonoTime due = In(10);
  for (; world().now < due; world().now = In(1))
    ASSERT_TRUE(absl::IsUnavailable(Verify(SegmentFiles::Cache::kBypass)));
  EXPECT_EQ(Verify(), absl::DataLossError(SegmentFiles::kMismatch));
  EXPECT_EQ(world().now, due);
}

TEST_F(Patience, AnErrorInAVerifiedReadGetsThePatienceOfErrors) {
  world().bad_block_until = kNever;
  const MonoTime due = world().now + PatientFiles::kPatience;
  for (; world().now < due; world().now = In(1))
    ASSERT_TRUE(absl::IsUnavailable(Verify(SegmentFiles::Cache::kBypass)));
  EXPECT_EQ(Verify().message(), "segment-1: read: Input/output error");
}

}  // namespace
}  // namespace quorate::patient_files_test
