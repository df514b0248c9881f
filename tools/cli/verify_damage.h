// tools/cli/verify_damage.h — damages one file of one node, and waits until the cluster has repaired it.
//
// Model: a bit is flipped, a sector is zeroed, or the file is deleted; either while the node runs, or after it was killed.
//   The node is always restarted, because it reads some files only then. Nothing else is done to help it.
// Errors: a status that names the file, if the node exits or does not become healthy.
#pragma once
#include <cstdint>

#include "tools/cli/dev_cluster.h"

namespace quorate::cli {

absl::Status DamageAndAwaitRepair(DevCluster& cluster, DevNode& node, std::uint64_t seed);

}  // namespace quorate::cli
