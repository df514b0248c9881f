// tools/cli/verify_outages.h — the part of `quorate verify` in which one node accepts writes outside the majority.
//
// Model: each round has two outages, each in a new namespace: a switch to strong without the partitioned node, and fallback
//   on that node. Nodes of both sides are killed during the partition, and again right after it. Clients of every node
//   compete for locks throughout. verify_fates.h then judges each key.
// Errors: as in verify.h.
#pragma once
#include "tools/cli/verify.h"

namespace quorate::cli {

// Prints a line for each outage, or with --json only adds it to `reports`. Returns the number of failed checks.
absl::StatusOr<int> VerifyOutages(DevCluster& cluster, const VerifySettings& settings, Form form,
                                  nlohmann::ordered_json& reports);

}  // namespace quorate::cli
