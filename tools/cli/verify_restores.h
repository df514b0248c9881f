// tools/cli/verify_restores.h — the part of `quorate verify` in which a node returns from an old copy of its disk.
//
// Model: each round restores one copy of a paused node, as a volume snapshot is, and one of a stopped node. Clients of every node
//   write throughout to three new namespaces: a strong one, an eventual one, and one that becomes strong after the copy.
//   One peer misses the node's last writes, and is the first that it meets after it has accepted writes alone.
//   An acknowledged write may be missing only if the discarded disk had its only copy. Such writes are counted.
// Errors: as in verify.h.
#pragma once
#include "tools/cli/verify.h"

namespace quorate::cli {

// Prints a line for each restore, or with --json only adds it to `reports`. Returns the number of failed checks.
absl::StatusOr<int> VerifyRestores(DevCluster& cluster, const VerifySettings& settings, Form form,
                                   nlohmann::ordered_json& reports);

}  // namespace quorate::cli
