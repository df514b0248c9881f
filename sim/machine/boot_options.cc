#include "sim/machine/boot_options.h"

#include <algorithm>

#include "sim/shared/choice.h"

namespace quorate::sim {
namespace {

// Between half of the value, rounded up, and the value.
std::uint64_t UpToHalved(Choice& choice, std::uint64_t value) {
  return value - choice.Below(value / 2 + 1);
}

// Every setting that `quorate-node` passes to the engine.
void VarySettings(Choice& choice, Options& options) {
  const auto up_to = [&choice](Duration most) { return Duration{choice.Between(0, most.ns)}; };
  const Duration spread = options.election_timeout_max - options.election_timeout_min;
  const Duration shortest_request =
      std::min(options.request_timeout, options.election_timeout_max * 2);
  options.heartbeat = options.heartbeat - up_to(options.heartbeat / 2);
  options.election_timeout_min = options.election_timeout_min + up_to(spread / 8);
  options.election_timeout_max = options.election_timeout_max - up_to(spread / 8);
  options.request_timeout = shortest_request + up_to(options.request_timeout - shortest_request);
  options.max_requests = UpToHalved(choice, options.max_requests);
  options.snapshot_every = UpToHalved(choice, options.snapshot_every);
  options.snapshot_bytes = UpToHalved(choice, options.snapshot_bytes);
  options.log_keep = UpToHalved(choice, options.log_keep);
  KvLimits& kv = options.kv;
  kv.version1_sizes = kv.sizes();
  kv.max_value_bytes = std::min(kv.max_value_bytes * (1 + choice.Below(2)), kMostValueBytes);
  kv.max_batch_bytes *= 1 + choice.Below(2);
  kv.lost_kept_ms *= choice.Below(3);
  options.log_budget_bytes = UpToHalved(choice, options.log_budget_bytes);
  options.log_cache_budget_bytes = UpToHalved(choice, options.log_cache_budget_bytes);
}

}  // namespace

Options OptionsOfBoot(const ClusterConfig& cluster, const Recovered& recovered,
                      std::int64_t now_ns) {
  Options options = cluster.options;
  const std::uint64_t entity = Mix(NodeKey(recovered.identity.node)) ^ recovered.last_boot.value();
  if (cluster.vary_settings != 0) {
    Choice choice(options.seed, "process.settings", entity);
    VarySettings(choice, options);
  }
  if (now_ns < cluster.old_release_until_ns &&
      Choice(options.seed, "process.release", entity).Below(2) == 0)
    options.max_cluster_version = ClusterVersion(static_cast<std::uint32_t>(cluster.old_version));
  return options;
}

}  // namespace quorate::sim
