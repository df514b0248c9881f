// sim/machine/disk_image.h — a copy of a node's whole disk, and what putting it back means for the checks.
//
// Model: a restored node has to notice and recover, and all checks stay on. They end only at a known limit of the product
//   (sim/check/exemptions.h), or if the copy is beyond repair or older than cluster version 7. Whether the first peer can notice is decided
//   later, by sim/check/invariants/old_disks.h.
#pragma once
#include <string>
#include <vector>

#include "net/peer/link.h"
#include "sim/machine/old_origins.h"

namespace quorate::sim {

struct DiskImage {
  StoreImages stores;
  Lives lives;
  // No fault had changed `stores`, or kept a sync from reaching them.
  bool is_intact = false;
  bool needs_repair = false;
  // The rows that repairable damage had made unreadable. `stores` has their former bytes.
  std::vector<std::string> bad_log_keys;
  std::vector<std::string> bad_map_keys;
};

// Tells the checkers that the stopped node's disk is about to be replaced by `image`, or excuses the run.
void JudgeRestore(Shared& shared, const Identity& identity, const DiskImage& image,
                  const StoreImages& now);

}  // namespace quorate::sim
