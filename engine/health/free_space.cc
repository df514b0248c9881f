#include "engine/health/free_space.h"

#include <algorithm>

namespace quorate {
namespace {

Space LevelOfSupply(DiskSupply supply, Space before) {
  if (!supply.free) return before;
  const std::uint64_t free = *supply.free;
  const std::uint64_t reserve = supply.reserve;
  if (free < reserve && free <= (before == Space::kLow ? reserve / 4 * 3 : reserve / 2))
    return Space::kLow;
  const std::uint64_t enough = before == Space::kEnough ? reserve : reserve + reserve / 2;
  return free < enough ? Space::kTight : Space::kEnough;
}

std::optional<std::uint64_t> HeadroomOf(DiskSupply bytes, std::optional<std::uint64_t> before) {
  if (!bytes.free) return before;
  const std::uint64_t now =
      std::max(*bytes.free - std::min(*bytes.free, bytes.reserve), bytes.reserve / 4);
  if (before && std::max(now, *before) - std::min(now, *before) < *before / 16) return before;
  return now;
}

}  // namespace

Space DiskLevels::space() const {
  if (bytes == Space::kLow || inodes == Space::kLow) return Space::kLow;
  return bytes == Space::kTight || inodes == Space::kTight ? Space::kTight : Space::kEnough;
}

// A start creates about ten files. The compactions and snapshots of a large store create hundreds.
std::uint64_t InodeReserve(std::uint64_t total) {
  return std::clamp<std::uint64_t>(total / 16, 24, 1024);
}

DiskLevels JudgeDisk(DiskLevels before, DiskSupply bytes, DiskSupply inodes) {
  const std::uint64_t few = 2 * inodes.reserve + (before.has_few_inodes ? inodes.reserve / 4 : 0);
  const bool keeps_no_reserve = bytes.free && bytes.reserve == 0;
  return {.bytes = LevelOfSupply(bytes, before.bytes),
          .inodes = keeps_no_reserve ? Space::kEnough : LevelOfSupply(inodes, before.inodes),
          .has_few_inodes = inodes.free ? *inodes.free < few : before.has_few_inodes,
          .headroom_bytes = HeadroomOf(bytes, before.headroom_bytes)};
}

}  // namespace quorate
