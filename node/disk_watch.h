// node/disk_watch.h — tells the engine before the disk is full, so that what is written already, votes and reads go on.
//
// Model: space is tight below `reserve`, and enough again above one and a half of it. It is low below half of the reserve,
//   and no longer above three quarters. Looked at ten times a second.
// Units: bytes. Errors: a disk that cannot be asked has enough. Threads: one.
#pragma once
#include <sys/statvfs.h>

#include <optional>
#include <string>
#include <utility>

#include "engine/input.h"

namespace quorate {

class DiskWatch {
 public:
  DiskWatch(std::string folder, std::uint64_t reserve)
      : folder_(std::move(folder)), reserve_(reserve) {}

  MonoTime NextTimer() const { return next_; }
  bool is_low() const { return space_ != Space::kEnough; }
  // What has changed, if anything.
  std::optional<DiskSpace> Look(MonoTime now) {
    next_ = now + Milliseconds(100);
    struct statvfs disk = {};
    if (statvfs(folder_.c_str(), &disk) != 0) return std::nullopt;
    const std::uint64_t free = std::uint64_t{disk.f_bavail} * disk.f_frsize;
    Space space = Space::kEnough;
    if (free < (is_low() ? reserve_ + reserve_ / 2 : reserve_)) space = Space::kTight;
    if (free <= (space_ == Space::kLow ? reserve_ / 4 * 3 : reserve_ / 2) && free < reserve_)
      space = Space::kLow;
    if (space == std::exchange(space_, space)) return std::nullopt;
    return DiskSpace{space};
  }

 private:
  const std::string folder_;
  const std::uint64_t reserve_;
  MonoTime next_{};
  Space space_ = Space::kEnough;
};

}  // namespace quorate
