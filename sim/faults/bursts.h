// sim/faults/bursts.h — bursts of load aimed at a node in a certain role or under a certain fault.
//
// Model: between warm-up and horizon the state of each node in each namespace is sampled every
//   2 ms. When a node has entered a target state, a keyed choice decides whether the burst clients
//   are sent there. Their operations are recorded like any others, so a resolved scenario has no
//   bursts of its own, and shrinking removes the operations one by one.
// Invariants: it pushes no event itself and changes nothing in a run without `workload.burst.on`.
// Marks: burst.*, when a client turns to a node in a target state and four or more operations are
//   pending there. They do not depend on what caused the load, so a replay reaches the same ones.
// Units: virtual nanoseconds. Errors: none.
#pragma once
#include <array>
#include <bitset>
#include <cstdint>
#include <vector>

#include "sim/client/clients.h"
#include "sim/machine/machine.h"
#include "sim/network/sim_net.h"
#include "sim/shared/shared.h"

namespace quorate::sim {

class Bursts {
 public:
  Bursts(Shared& shared, const SimNet& net, const Machines& machines, Clients& clients);

  // After every event that did something.
  void OnEvent(const Event& event);

 private:
  using Targets = std::bitset<kBurstTargets>;
  struct Watched {
    std::uint64_t boots = 1;
    std::int64_t restarted_until = 0;
    std::vector<Targets> targets;  // by namespace, at the last sample
  };

  void NoteRestarts();
  void StartBursts();
  void MarkLoad(std::size_t node);
  Targets TargetsOf(std::size_t node, std::size_t name_space) const;
  bool ReachesQuorum(NodeId node, const Configuration& configuration) const;

  Shared& shared_;
  const SimNet& net_;
  const Machines& machines_;
  Clients& clients_;
  const bool enabled_;
  std::int64_t next_sample_;
  std::vector<Watched> nodes_;
  std::array<Choice, kBurstTargets> start_;
};

}  // namespace quorate::sim
