// sim/check/frame_label.h — what the checkers knew of a frame's sender when it left. It travels beside the frame.
#pragma once
#include <compare>

#include "engine/record.h"

namespace quorate::sim {

// A boot, and its last durable write.
struct DiskPoint {
  BootNumber boot;
  PersistSeq write;
  friend auto operator<=>(const DiskPoint&, const DiskPoint&) = default;
};

struct FrameLabel {
  DiskPoint sender;
  DiskPoint receiver;  // the latest that the sender has heard of
};

// Where a node keeps what it has heard of its peers: a crash leaves only the disk.
enum class Memory : std::uint8_t { kProcess, kDisk };

// kFiles shows in the birth times of the files. Only peers can reveal a kRollback.
enum class RestoreKind : std::uint8_t { kRollback, kFiles };

}  // namespace quorate::sim
