#include "node/descriptors.h"

#include <sys/resource.h>

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace quorate {
namespace {

// Standard streams, the event loop, listeners, links to members (two each while they reconnect), name lookups, log
// segments, the files that RocksDB writes, and the small files of the data directory.
constexpr std::size_t kFixedDescriptors = 80;
constexpr rlim_t kUnlimitedDescriptors = rlim_t{1} << 30;

}  // namespace

void RaiseDescriptorLimit() {
  rlimit limit = {};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
  limit.rlim_cur = limit.rlim_max;
  setrlimit(RLIMIT_NOFILE, &limit);
}

DescriptorBudget BudgetDescriptors() {
  rlimit current = {.rlim_cur = kUnlimitedDescriptors, .rlim_max = kUnlimitedDescriptors};
  getrlimit(RLIMIT_NOFILE, &current);
  const auto limit = static_cast<std::size_t>(std::min(current.rlim_cur, kUnlimitedDescriptors));
  DescriptorBudget budget{.limit = limit,
                          .state_files = std::clamp<std::size_t>(limit / 8, 1, 4096),
                          .admin_connections = std::min<std::size_t>(limit / 8, 128),
                          .peer_handshakes = std::min<std::size_t>(limit / 16, 64)};
  const std::size_t reserved =
      kFixedDescriptors + budget.state_files + budget.admin_connections + budget.peer_handshakes;
  budget.clients = limit - std::min(limit, reserved);
  return budget;
}

absl::Status CheckDescriptorLimit() {
  const DescriptorBudget budget = BudgetDescriptors();
  if (budget.clients > 0) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat("the limit of ", budget.limit,
                   " open files leaves none for clients; raise it to at least 128, or to 16384 "
                   "for the default max_clients (ulimit -n, or LimitNOFILE in systemd)"));
}

std::uint64_t FitMaxClients(std::uint64_t max_clients, std::size_t extra_descriptors,
                            Journal& journal) {
  DescriptorBudget budget = BudgetDescriptors();
  budget.clients -= std::min(budget.clients, extra_descriptors);
  if (max_clients <= budget.clients) return max_clients;
  journal.Say("clients.limited", {{"max_clients", budget.clients},
                                  {"configured", max_clients},
                                  {"descriptor_limit", budget.limit},
                                  {"why",
                                   "the limit of open files is too low for max_clients; raise it "
                                   "(ulimit -n, or LimitNOFILE in systemd)"}});
  return budget.clients;
}

}  // namespace quorate
