// engine/service/claim_wait.h — holds a write back while another node's procedures have a claim on its keys.
//
// Model: see engine/kv/claims.h. A write waits only for the claims that existed when it began to wait, and at most for
//   two election timeouts, so claims cannot starve it.
#pragma once
#include <algorithm>
#include <cstdint>
#include <optional>

#include "engine/service/context.h"
#include "engine/service/key_locks.h"

namespace quorate::service {

class ClaimWait {
 public:
  // When to ask again, unless the namespace changes before; nullopt: the write may start.
  // `claimant`: the node whose procedures these are. They wait only for claims ahead of its own.
  std::optional<MonoTime> Until(const Context& context, GroupId group, const Footprint& footprint,
                                NodeId claimant = {}) {
    const StateMachine* const machine = context.host.machine(group);
    if (machine == nullptr || machine->claims().all().empty()) return std::nullopt;
    const std::vector<KeyClaim>& claims = machine->claims().all();
    if (deadline_ == kNever) {
      deadline_ = context.now.mono + context.options.election_timeout_max * 2;
      last_awaited_ = claims.back().number;
    }
    const std::uint64_t now_ms = context.clock.now_ms;
    for (const KeyClaim& claim : claims) {
      if (claim.number > last_awaited_ || context.now.mono >= deadline_) break;
      if (claim.until_ms <= now_ms) continue;
      if (claim.node == claimant.value()) break;
      if (!Overlaps(claim, footprint)) continue;
      const std::uint64_t left_ms = std::min(claim.until_ms - now_ms, kMaxWaitMs);
      return std::min(deadline_,
                      context.now.mono + Milliseconds(static_cast<std::int64_t>(left_ms)));
    }
    return std::nullopt;
  }

 private:
  static constexpr std::uint64_t kMaxWaitMs = 60'000;

  static bool Overlaps(const KeyClaim& claim, const Footprint& footprint) {
    return claim.keys.empty() || footprint.covers_all_keys ||
           std::any_of(footprint.keys.begin(), footprint.keys.end(), [&claim](std::uint32_t key) {
             return std::binary_search(claim.keys.begin(), claim.keys.end(), key);
           });
  }

  MonoTime deadline_ = kNever;
  std::uint64_t last_awaited_ = 0;
};

}  // namespace quorate::service
