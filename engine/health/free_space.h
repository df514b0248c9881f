// engine/health/free_space.h — decides from a disk's free bytes and inodes whether the node holds writes back.
//
// Model: a resource is tight below its reserve, and enough again from one and a half times the reserve. It is low at half
//   of the reserve, and no longer above three quarters. The scarcer resource decides.
// Source: docs/operate/storage.md.
#pragma once
#include <cstdint>
#include <optional>

#include "engine/input.h"

namespace quorate {

struct DiskSupply {
  std::optional<std::uint64_t> free = {};  // nullopt: not known, so the level stays
  std::uint64_t reserve = 0;
};

struct DiskLevels {
  Space bytes = Space::kEnough;
  Space inodes = Space::kEnough;
  bool has_few_inodes = false;  // the early warning, at twice the reserve
  // The free bytes above the reserve, and at least a quarter of the reserve, which replication may still use. It ignores
  // changes of less than a sixteenth.
  std::optional<std::uint64_t> headroom_bytes = {};

  Space space() const;
  DiskSpace input() const { return {space(), headroom_bytes}; }
};

// For a file system with so many inodes.
std::uint64_t InodeReserve(std::uint64_t total);

// With a reserve of 0 bytes, few inodes only warn. That is the way out if a file system misreports them.
DiskLevels JudgeDisk(DiskLevels before, DiskSupply bytes, DiskSupply inodes);

}  // namespace quorate
