// sim/phases/write_outages.h — which nodes could complete a write, whether or not a client sends one.
//
// Model: a node can if it runs, is not paused, and its disk takes writes. In a strong namespace it must also
//   be linked with a leader that has a majority of linked followers, whose logs take writes.
//   The result goes into the clients' figures (sim/shared/client_statistics.h), and into no check.
// Units: virtual nanoseconds. A change is seen at most 10 ms late.
#pragma once
#include <cstdint>

#include "sim/machine/machine.h"

namespace quorate::sim {

class WriteOutages {
 public:
  WriteOutages(Shared& shared, const SimNet& net, const Machines& machines)
      : shared_(shared), net_(net), machines_(machines) {}

  // Requires: there is a next event. The state holds until then.
  void BeforeEvent() {
    if (shared_.queue.next_at() >= next_look_ns_) Look();
  }

 private:
  void Look();
  // The nodes that can, each with its bit.
  std::uint32_t AbleNodes(GroupId group) const;
  // The nodes that the leader serves; none if it has no majority.
  std::uint32_t ServedBy(const Machine& leader, GroupId group) const;
  bool IsLinked(Endpoint a, Endpoint b) const;
  bool TakesWrites(const Machine& machine) const;

  Shared& shared_;
  const SimNet& net_;
  const Machines& machines_;
  std::int64_t next_look_ns_ = 0;
};

}  // namespace quorate::sim
