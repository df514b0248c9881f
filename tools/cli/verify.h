// tools/cli/verify.h — a real cluster under faults, and whether it kept its promises.
//
// Model: a namespace goes from strong to eventual and back, again and again, while nodes are killed, paused and cut off, one
//   at a time. Clients write all the while.
//     strong: reads, writes and compare-and-sets of shared keys are recorded; the checkers of the simulator look for an order
//       that explains them.
//     through the switches: other shared keys are written in every mode and read whenever that is strong; the same checkers look
//       for one order of all phases, in which only the writes of one eventual era are free among each other.
//     always: writers have keys of their own, most of them written once. At the end of a phase all rows of all nodes are read:
//       they are equal, what was acknowledged is there, and what was refused is not.
//     transactions, multi-key commands and locks: see verify_workloads.h. They are checked after each strong phase and the last.
// Errors: a violation is a result, with the history in a file; a status is that the cluster could not be driven.
#pragma once
#include <cstdint>
#include <string>

#include "tools/cli/dev_cluster.h"
#include "tools/cli/show.h"

namespace quorate::cli {

struct VerifySettings {
  std::int64_t phases = 4;
  std::int64_t seconds = 8;  // each
  std::int64_t clients = 8;
  std::int64_t outages = 1;    // rounds of verify_outages.h
  std::int64_t restores = 1;   // rounds of verify_restores.h
  std::uint64_t seed = 1;      // of the faults; what comes of them is another matter every time
  bool damages_files = false;  // instead of the other faults (verify_damage.h)
};

// A line for each phase. Returns how many promises were broken. An interrupt cancels it.
absl::StatusOr<int> Verify(DevCluster& cluster, const VerifySettings& settings, Form form);

}  // namespace quorate::cli
