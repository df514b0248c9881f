// sim/machine/hardware.h — the parts of a simulated node that outlive its processes.
#pragma once
#include "sim/machine/disk_faults.h"
#include "sim/machine/landmarks.h"
#include "sim/machine/sim_clock.h"
#include "sim/network/wire.h"

namespace quorate::sim {

struct Hardware {
  Now now() const { return clock.At(shared.now()); }
  // Queues an event that only the current boot will handle.
  void Push(EventKind kind, std::int64_t at, std::uint64_t a = 0) const {
    const auto node = static_cast<std::uint16_t>(identity.node.value());
    shared.queue.Push(at, {.a = a, .life = boots, .node = node, .kind = kind});
  }

  Shared& shared;
  Wire& wire;
  Landmarks& landmarks;
  const Identity identity;
  SimClock clock = {};
  SimDisk disk{shared, identity.node};
  DiskFaults disk_faults{shared, disk, identity};
  std::int64_t gather_ns = 0;  // how long a turn waits for more inputs
  std::uint32_t boots = 0;
  Choice aimed_crash{shared.seed, "process.aimed", NodeKey(identity.node)};
};

}  // namespace quorate::sim
