// node/disk_watch.h — tells the engine before the disk is full, so that what is written already, votes and reads go on.
//
// Model: it measures the free bytes and inodes of the stores' disks ten times a second, and engine/health/free_space.h judges
//   the lowest. The stores' sizes are measured once a second. While the file system hangs, the last values stay.
// Units: bytes. Errors: a disk that cannot be asked has enough. Threads: one, and a worker that measures.
#pragma once
#include <algorithm>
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
  // What the state store has taken, but the size of its files does not show yet.
  std::uint64_t unsized_state_bytes() const { return written_bytes_ - sized_bytes_; }
  const DiskLevels& levels() const { return levels_; }
  bool is_low() const { return levels_.space() != Space::kEnough; }
  std::uint64_t inode_reserve() const {
    const ResourceUsage::Figure& total = usage_.disks.fullest.inodes;
    return total ? InodeReserve(*total) : 0;
  }
  // Call it in each iteration. A snapshot arrives faster than the disk is measured, and waits in the write buffer. So while
  // one is received, what has been buffered counts as used. Returns whether `Look` is due for that reason.
  bool FollowWriteBuffer(std::uint64_t buffered_bytes, bool receives_snapshot) {
    written_bytes_ += buffered_bytes - std::min(buffered_bytes, buffered_bytes_);
    buffered_bytes_ = buffered_bytes;
    if (!std::exchange(receives_snapshot_, receives_snapshot) && receives_snapshot) next_ = {};
    return receives_snapshot;
  }
  // What has changed, if anything.
  std::optional<DiskSpace> Look(MonoTime now) {
    worker_.RunCompletions();
    if (next_ <= now) StartMeasuring(now);
    const DiskSpace before = levels_.input();
    levels_ = JudgeDisk(levels_, {FreeBytes(), reserve_},
                        {usage_.disks.fullest.free_inodes, inode_reserve()});
    if (levels_.input() == before) return std::nullopt;
    return levels_.input();
  }

 private:
  ResourceUsage::Figure FreeBytes() const {
    const NodeDisks& disks = usage_.disks;
    if (!receives_snapshot_ || !disks.state_free || !disks.fullest.free) return disks.fullest.free;
    const std::uint64_t unmeasured = std::min(written_bytes_ - measured_bytes_, *disks.state_free);
    return std::min(*disks.fullest.free, *disks.state_free - unmeasured);
  }

  void StartMeasuring(MonoTime now) {
    next_ = now + Milliseconds(receives_snapshot_ ? 10 : 100);
    const std::uint64_t flushed = written_bytes_ - buffered_bytes_;
    worker_.Post("space", [this, flushed] {
      return [this, flushed, disks = ReadNodeDisks(folder_)] {
        usage_.disks = disks;
        measured_bytes_ = flushed;
      };
    });
    if (now < measure_stores_at_) return;
    measure_stores_at_ = now + Seconds(1);
    worker_.Post("stores", [this, flushed] {
      return [this, flushed, sizes = ReadStoreSizes(folder_)] {
        usage_.stores = sizes;
        sized_bytes_ = flushed;
      };
    });
  }

  const std::string folder_;
  const std::uint64_t reserve_;
  MonoTime next_{};
  MonoTime measure_stores_at_{};
  std::uint64_t written_bytes_ = 0;   // into the state store's write buffer, since the start
  std::uint64_t buffered_bytes_ = 0;  // of those, not yet flushed
  std::uint64_t measured_bytes_ = 0;  // flushed before the last measurement
  std::uint64_t sized_bytes_ = 0;     // flushed before the stores were last measured
  bool receives_snapshot_ = false;
  DiskLevels levels_;
  DiskUsage usage_;
  BackgroundWorker
      worker_;  // its own, so that a slow sync of a small file does not hide a full disk
};

}  // namespace quorate
