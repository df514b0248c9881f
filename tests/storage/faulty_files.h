// tests/storage/faulty_files.h — files in memory, with what disks do to them.
//
// Model: a `FaultyDisk` outlives the store that uses it. A crash leaves of each sector that was written since its file's
//   last sync either what was there or what was to be there, whatever became of the sectors beside it. After a sync that failed
//   nothing writes what it was to write, though it can be read.
// Errors: those that are asked for.
#pragma once
#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "engine/base/check.h"
#include "engine/base/prf.h"
#include "storage/log/segment_files.h"

namespace quorate {

class FaultyDisk {
 public:
  static constexpr std::size_t kSector = 512;

  struct Content {
    std::string durable;
    std::string now;
    std::set<std::size_t> unsynced;  // sectors
  };

  // What a process sees of it until the next crash.
  std::unique_ptr<SegmentFiles> Attach();

  void Crash(std::uint64_t seed) {
    Kill();
    for (auto& [id, file] : files_) {
      for (const std::size_t sector : file.unsynced) {
        const std::size_t at = sector * kSector;
        if (Below(Mix(seed, Mix(id, sector)), 2) == 0)
          file.durable.replace(at, kSector, file.now.substr(at, kSector));
      }
      file.unsynced.clear();
      file.now = file.durable;
    }
  }
  // The process is gone, the system goes on: what was written is there, and no more durable than it was.
  void Kill() {
    ++life_;
    fail_writes_ = fail_syncs_ = fail_creates_ = absl::OkStatus();
  }
  void FailWrites(absl::Status status) { fail_writes_ = std::move(status); }
  void FailSyncs(absl::Status status) { fail_syncs_ = std::move(status); }
  void FailCreates(absl::Status status) { fail_creates_ = std::move(status); }
  // The read with this number from now on, counted from 0, returns zeros from offset `from` of its file on.
  void MisreadOnce(int read, std::size_t from) {
    reads_before_misread_ = read;
    misread_from_ = from;
  }
  bool has_misread() const { return reads_before_misread_ < 0; }
  std::size_t bytes_written() const { return bytes_written_; }
  std::map<std::uint32_t, Content>& files() { return files_; }

 private:
  class View;

  std::map<std::uint32_t, Content> files_;
  std::uint64_t life_ = 0;
  std::size_t bytes_written_ = 0;
  std::int64_t reads_before_misread_ = -1;
  std::size_t misread_from_ = 0;
  absl::Status fail_writes_;
  absl::Status fail_syncs_;
  absl::Status fail_creates_;
};

class FaultyDisk::View final : public SegmentFiles {
 public:
  explicit View(FaultyDisk& disk) : disk_(disk), life_(disk.life_) {}

  absl::StatusOr<std::vector<File>> List() override {
    std::vector<File> files;
    for (const auto& [id, file] : disk_.files_) files.push_back({id, file.now.size()});
    return files;
  }
  absl::Status Create(const File& file, bool /*filled*/) override {
    if (absl::Status status = Check(disk_.fail_creates_); !status.ok()) return status;
    const std::string zeros(static_cast<std::size_t>(file.size), '\0');
    disk_.files_[file.id] = {zeros, zeros, {}};
    return absl::OkStatus();
  }
  absl::Status Remove(std::uint32_t id) override {
    if (absl::Status status = Check({}); !status.ok()) return status;
    disk_.files_.erase(id);
    return absl::OkStatus();
  }
  absl::Status Write(std::uint32_t id, std::uint64_t at, std::string_view bytes) override {
    if (absl::Status status = Check(disk_.fail_writes_); !status.ok()) return status;
    Content& file = disk_.files_.at(id);
    REQUIRE(at + bytes.size() <= file.now.size());
    disk_.bytes_written_ += bytes.size();
    file.now.replace(static_cast<std::size_t>(at), bytes.size(), bytes);
    for (std::size_t sector = static_cast<std::size_t>(at) / kSector;
         sector * kSector < at + bytes.size(); ++sector)
      file.unsynced.insert(sector);
    return absl::OkStatus();
  }
  absl::StatusOr<std::string> Read(std::uint32_t id, std::uint64_t at, std::size_t size) override {
    const std::string& now = disk_.files_.at(id).now;
    REQUIRE(at + size <= now.size());
    if (disk_.reads_before_misread_-- != 0) return now.substr(static_cast<std::size_t>(at), size);
    std::string wrong = now.substr(0, disk_.misread_from_);
    wrong.resize(now.size());
    return wrong.substr(static_cast<std::size_t>(at), size);
  }
  absl::Status Sync(std::uint32_t id) override {
    Content& file = disk_.files_.at(id);
    if (absl::Status status = Check(disk_.fail_syncs_); !status.ok()) {
      if (life_ == disk_.life_) file.unsynced.clear();  // it takes them for written, as Linux may
      return status;
    }
    for (const std::size_t sector : file.unsynced)
      file.durable.replace(sector * kSector, kSector, file.now.substr(sector * kSector, kSector));
    file.unsynced.clear();
    return absl::OkStatus();
  }

 private:
  // The process that this belonged to is gone.
  absl::Status Check(absl::Status asked_for) const {
    return life_ == disk_.life_ ? std::move(asked_for) : absl::InternalError("crashed");
  }

  FaultyDisk& disk_;
  const std::uint64_t life_;
};

inline std::unique_ptr<SegmentFiles> FaultyDisk::Attach() { return std::make_unique<View>(*this); }

}  // namespace quorate
