// sim/check/disk_reserve.h — a node that has used up all but its reserve holds writes back.
//
// Reported ids: RES-4, RES-9.
#pragma once
#include <cstdint>

#include "absl/strings/str_cat.h"
#include "engine/input.h"
#include "sim/check/violation.h"

namespace quorate::sim {

struct DiskUse {
  std::uint64_t used = 0;
  std::uint64_t capacity = 0;  // a quarter of it is the reserve
  const char* unit = "";
};

// `space` is what the node was told.
inline void CheckDiskReserve(Verdicts& verdicts, NodeId node, const DiskUse& use, Space space) {
  if (use.used <= use.capacity - use.capacity / 4) return;
  verdicts.Expect(Check::kFullDiskIsNoticed, space != Space::kEnough, [&] {
    return absl::StrCat("node ", node.value(), " does not hold writes back, although ", use.used,
                        " of its ", use.capacity, " ", use.unit, " are used");
  });
}

// The node has received a part of a snapshot. That would keep its disk full, even after the others have deleted those keys.
inline void CheckPartialSnapshot(Verdicts& verdicts, NodeId node, GroupId group, Space space) {
  verdicts.Expect(Check::kPartialSnapshotIsDropped, space != Space::kLow, [&] {
    return absl::StrCat("n", node.value(), " keeps a part of a snapshot of g", group.value(),
                        " on a full disk");
  });
}

}  // namespace quorate::sim
