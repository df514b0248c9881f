// node/descriptors.h — divides the process's descriptor limit, so that connections cannot take those of the stores.
//
// Model: everything that opens a varying number of descriptors has a share. Clients get what the others leave.
// Threads: any.
#pragma once
#include <cstddef>
#include <cstdint>

#include "absl/status/status.h"
#include "node/journal.h"

namespace quorate {

struct DescriptorBudget {
  std::size_t limit = 0;
  std::size_t state_files = 0;  // SST files
  std::size_t admin_connections = 0;
  std::size_t peer_handshakes = 0;  // connections to the peer port that are not yet a member's
  std::size_t clients = 0;          // 0: the limit is too low to run a node
};

// Raises the soft limit to the hard one.
void RaiseDescriptorLimit();
// Of the current soft limit.
DescriptorBudget BudgetDescriptors();
// FailedPrecondition: the limit leaves no descriptor for a client.
absl::Status CheckDescriptorLimit();
// The setting, or the clients' share if that is smaller, which is logged. `extra_descriptors` come out of that share.
std::uint64_t FitMaxClients(std::uint64_t max_clients, std::size_t extra_descriptors,
                            Journal& journal);

}  // namespace quorate
