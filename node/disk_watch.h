// node/disk_watch.h — tells the engine before the disk is full, so that what is written already, votes and reads go on.
//
// Model: it measures the free bytes and inodes of the stores' disks ten times a second, and engine/health/free_space.h judges
//   the lowest. The stores' sizes are measured once a second. While the file system hangs, the last values stay.
// Units: bytes. Errors: a disk that cannot be asked has enough. Threads: one, and a worker that measures.
#pragma once
#include <optional>
#include <string>
#include <utility>

#include "engine/health/free_space.h"
#include "node/background_worker.h"
#include "node/monitor/resources.h"

namespace quorate {

class DiskWatch {
 public:
  // Waits for the first measurement, so that a full disk is known before the first request.
  DiskWatch(std::string folder, std::uint64_t reserve, int wake_fd)
      : folder_(std::move(folder)),
        reserve_(reserve),
        usage_{ReadNodeDisks(folder_), ReadStoreSizes(folder_)},
        worker_(wake_fd) {}

  MonoTime NextTimer() const { return worker_.has_completions() ? MonoTime{} : next_; }
  const DiskUsage& usage() const { return usage_; }
  const DiskLevels& levels() const { return levels_; }
  bool is_low() const { return levels_.space() != Space::kEnough; }
  std::uint64_t inode_reserve() const {
    const ResourceUsage::Figure& total = usage_.disks.fullest.inodes;
    return total ? InodeReserve(*total) : 0;
  }
  // What has changed, if anything.
  std::optional<DiskSpace> Look(MonoTime now) {
    worker_.RunCompletions();
    if (next_ <= now) StartMeasuring(now);
    const DiskSpace before = levels_.input();
    levels_ = JudgeDisk(levels_, {usage_.disks.fullest.free, reserve_},
                        {usage_.disks.fullest.free_inodes, inode_reserve()});
    if (levels_.input() == before) return std::nullopt;
    return levels_.input();
  }

 private:
  void StartMeasuring(MonoTime now) {
    next_ = now + Milliseconds(100);
    worker_.Post("space", [directory = folder_, usage = &usage_] {
      return [usage, space = ReadNodeDisks(directory)] { usage->disks = space; };
    });
    if (now < measure_stores_at_) return;
    measure_stores_at_ = now + Seconds(1);
    worker_.Post("stores", [directory = folder_, usage = &usage_] {
      return [usage, sizes = ReadStoreSizes(directory)] { usage->stores = sizes; };
    });
  }

  const std::string folder_;
  const std::uint64_t reserve_;
  MonoTime next_{};
  MonoTime measure_stores_at_{};
  DiskLevels levels_;
  DiskUsage usage_;
  BackgroundWorker
      worker_;  // its own, so that a slow sync of a small file does not hide a full disk
};

}  // namespace quorate
