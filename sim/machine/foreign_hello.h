// sim/machine/foreign_hello.h — the hellos of a node that belongs to another cluster with the same name.
#pragma once
#include <cstddef>
#include <cstdint>
#include <optional>

#include "engine/replica.h"
#include "net/peer/frame.h"

namespace quorate::sim {

// The `nth` hello to `target`. The sender uses the ID of a member and has a later boot than it. It has another cluster ID, or
// runs a release without any, and mostly claims to have seen a later boot of the target.
// nullopt: the target has no cluster ID yet, and no way to tell this hello from that of a member.
inline std::optional<HelloFrame> ForeignHello(const Replica& target, std::size_t nodes,
                                              std::uint64_t nth) {
  const bool has_id = nth % 2 == 0;
  const bool claims_later_boot = nth % 3 != 2;
  if (nodes < 2 || (target.cluster_id() == ClusterId() && (!claims_later_boot || nodes < 3)))
    return std::nullopt;
  const ConnNumber later{kFirstIncarnation, BootNumber(1'000'000), 1};
  const BootNumber before(999'999);
  HelloFrame hello{.from = NodeId(static_cast<std::uint32_t>(target.self().value() % nodes + 1)),
                   .to = target.self(),
                   .cluster = target.identity().cluster,
                   .protocol = has_id ? kProtocolVersion : kProtocolWithClusterId - 1,
                   .conn = later,
                   .seen = claims_later_boot ? std::optional(later) : std::nullopt,
                   .conn_after = before,
                   .seen_after = claims_later_boot ? before : BootNumber()};
  if (has_id) hello.cluster_id = ClusterId(target.cluster_id().value() ^ 2U);
  return hello;
}

}  // namespace quorate::sim
