// engine/peer/disk_notice.h — how well a node's disk works, as the node reports it to its peers.
#pragma once
#include <cstdint>

#include "engine/base/time.h"

namespace quorate {

// From best to worst. Stored: do not renumber.
enum class DiskCondition : std::uint8_t {
  kHealthy = 1,
  kRecovered = 2,  // it was slow or stalled lately, and may be again
  kSlow = 3,       // it works, but much more slowly than the disks of most peers
  kStalled = 4,    // the log does not sync, or the state store takes no writes
};
const char* NameOf(DiskCondition condition);

// Sent with every clock notice, and when the condition changes.
struct DiskNotice {
  DiskCondition condition = DiskCondition::kHealthy;
  Duration sync_time = {};  // the median of the latest log syncs; 0: too few were recent
  friend bool operator==(const DiskNotice&, const DiskNotice&) = default;
};

}  // namespace quorate
