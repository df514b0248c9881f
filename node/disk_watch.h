// node/disk_watch.h — tells the engine before the disk is full, so that what is written already, votes and reads go on.
//
// Model: space is tight below `reserve`, and enough again above one and a half of it. It is low below half of the reserve,
//   and no longer above three quarters. Looked at ten times a second.
//   The stores' sizes are measured once a second. While the file system hangs, the last values stay.
// Units: bytes. Errors: a disk that cannot be asked has enough. Threads: one, and a worker that measures.
#pragma once
#include <optional>
#include <string>
#include <utility>

#include "engine/input.h"
#include "node/background_worker.h"
#include "node/monitor/resources.h"

namespace quorate {

class DiskWatch {
 public:
  // Waits for the first measurement, so that a full disk is known before the first request.
  DiskWatch(std::string folder, std::uint64_t reserve, int wake_fd)
      : folder_(std::move(folder)),
        reserve_(reserve),
        usage_{ReadFileSystemSpace(folder_), ReadStoreSizes(folder_)},
        worker_(wake_fd) {}

  MonoTime NextTimer() const { return worker_.has_completions() ? MonoTime{} : next_; }
  const DiskUsage& usage() const { return usage_; }
  bool is_low() const { return space_ != Space::kEnough; }
  // What has changed, if anything.
  std::optional<DiskSpace> Look(MonoTime now) {
    worker_.RunCompletions();
    if (next_ <= now) StartMeasuring(now);
    if (!usage_.file_system.free) return std::nullopt;
    const std::uint64_t free = *usage_.file_system.free;
    Space space = Space::kEnough;
    if (free < (is_low() ? reserve_ + reserve_ / 2 : reserve_)) space = Space::kTight;
    if (free <= (space_ == Space::kLow ? reserve_ / 4 * 3 : reserve_ / 2) && free < reserve_)
      space = Space::kLow;
    if (space == std::exchange(space_, space)) return std::nullopt;
    return DiskSpace{space};
  }

 private:
  void StartMeasuring(MonoTime now) {
    next_ = now + Milliseconds(100);
    worker_.Post("space", [directory = folder_, usage = &usage_] {
      return [usage, space = ReadFileSystemSpace(directory)] { usage->file_system = space; };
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
  Space space_ = Space::kEnough;
  DiskUsage usage_;
  BackgroundWorker
      worker_;  // its own, so that a slow sync of a small file does not hide a full disk
};

}  // namespace quorate
