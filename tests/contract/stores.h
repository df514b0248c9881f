// tests/contract/stores.h — the leaves under contract: in memory, and what logs and maps of real nodes stand on.
//
// Model: a `Disk` is what outlives a process. `Open` is a start of the process on it; `Close` an orderly end, after
//   which everything written is there. (Ends that are not orderly: mem_kv_test, crash_test and power_cut_test.)
#pragma once
#include <gtest/gtest.h>
#include <stdlib.h>

#include <filesystem>
#include <functional>
#include <memory>
#include <string>

#include "engine/base/check.h"
#include "storage/log/segment_kv.h"
#include "storage/mem_kv.h"
#include "storage/state/buffered_kv.h"
#include "storage/state/rocks_kv.h"
#include "tests/contract/faulty_env.h"

namespace quorate {

// A folder that goes with the object.
class TemporaryFolder {
 public:
  TemporaryFolder() {
    std::string name = (std::filesystem::temp_directory_path() / "quorate-XXXXXX").string();
    path_ = mkdtemp(name.data());
  }
  ~TemporaryFolder() {
    std::error_code ignored;
    std::filesystem::remove_all(path_, ignored);
  }
  TemporaryFolder(const TemporaryFolder&) = delete;
  TemporaryFolder& operator=(const TemporaryFolder&) = delete;
  std::string operator/(const std::string& name) const { return (path_ / name).string(); }

 private:
  std::filesystem::path path_;
};

class Disk {
 public:
  virtual ~Disk() = default;
  virtual Kv& Open() = 0;
  virtual void Close() = 0;
};

class MemDisk final : public Disk {
 public:
  Kv& Open() override { return kv_; }
  void Close() override { kv_.Crash(kv_.unsynced()); }

 private:
  MemKv kv_;
};

// What `open` makes of a folder.
class RealDisk final : public Disk {
 public:
  using Opener = std::function<absl::StatusOr<std::unique_ptr<Kv>>(const std::string& folder)>;
  explicit RealDisk(Opener open) : open_(std::move(open)) {}
  Kv& Open() override {
    absl::StatusOr<std::unique_ptr<Kv>> kv = open_(folder_ / "store");
    EXPECT_TRUE(kv.ok()) << kv.status();
    kv_ = *std::move(kv);
    return *kv_;
  }
  void Close() override { kv_.reset(); }

 private:
  TemporaryFolder folder_;
  Opener open_;
  std::unique_ptr<Kv> kv_;
};

// A map on files in memory. After each end the power is gone, too.
class UnpoweredDisk final : public Disk {
 public:
  Kv& Open() override {
    absl::StatusOr<std::unique_ptr<Kv>> kv =
        OpenRocksKv("/map", {.cache_bytes = 1 << 20, .env = files_.env()});
    EXPECT_TRUE(kv.ok()) << kv.status();
    kv_ = *std::move(kv);
    return *kv_;
  }
  void Close() override {
    kv_.reset();
    files_.LosePower(++ends_);
  }

 private:
  FaultyEnv files_;
  std::uint64_t ends_ = 0;
  std::unique_ptr<Kv> kv_;
};

// Rows in memory over another leaf; next to nothing is remembered, so that the leaf is asked, too.
class BufferedDisk final : public Disk {
 public:
  explicit BufferedDisk(std::unique_ptr<Disk> leaf) : leaf_(std::move(leaf)) {}
  Kv& Open() override { return kv_.emplace(leaf_->Open(), 1000); }
  void Close() override {
    kv_.reset();
    leaf_->Close();
  }

 private:
  std::unique_ptr<Disk> leaf_;
  std::optional<BufferedKv> kv_;
};

enum class Leaf {
  kMemory,
  kSegments,
  kRocksMap,
  kUnpoweredMap,
  kBufferedMemory,
  kBufferedMap,
  kBufferedUnpoweredMap
};

inline std::unique_ptr<Disk> MakeDisk(Leaf leaf) {
  switch (leaf) {
    case Leaf::kMemory:
      return std::make_unique<MemDisk>();
    case Leaf::kSegments:
      return std::make_unique<RealDisk>(
          [](const std::string& folder) { return OpenSegmentKv(folder); });
    case Leaf::kRocksMap:
      return std::make_unique<RealDisk>(
          [](const std::string& folder) { return OpenRocksKv(folder); });
    case Leaf::kUnpoweredMap:
      return std::make_unique<UnpoweredDisk>();
    case Leaf::kBufferedMemory:
      return std::make_unique<BufferedDisk>(MakeDisk(Leaf::kMemory));
    case Leaf::kBufferedMap:
      return std::make_unique<BufferedDisk>(MakeDisk(Leaf::kRocksMap));
    case Leaf::kBufferedUnpoweredMap:
      return std::make_unique<BufferedDisk>(MakeDisk(Leaf::kUnpoweredMap));
  }
  UNREACHABLE("a leaf is in the list");
}

inline std::string NameOfLeaf(const testing::TestParamInfo<Leaf>& info) {
  switch (info.param) {
    case Leaf::kMemory:
      return "Memory";
    case Leaf::kSegments:
      return "Segments";
    case Leaf::kRocksMap:
      return "RocksMap";
    case Leaf::kUnpoweredMap:
      return "UnpoweredMap";
    case Leaf::kBufferedMemory:
      return "BufferedMemory";
    case Leaf::kBufferedMap:
      return "BufferedMap";
    case Leaf::kBufferedUnpoweredMap:
      return "BufferedUnpoweredMap";
  }
  UNREACHABLE("a leaf is in the list");
}

class OnLeaf : public testing::TestWithParam<Leaf> {
 protected:
  OnLeaf() : disk_(MakeDisk(GetParam())), kv_(&disk_->Open()) {}
  void Restart() {
    disk_->Close();
    kv_ = &disk_->Open();
  }
  Kv& kv() { return *kv_; }

 private:
  std::unique_ptr<Disk> disk_;
  Kv* kv_;
};

}  // namespace quorate
