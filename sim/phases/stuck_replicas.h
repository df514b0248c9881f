// sim/phases/stuck_replicas.h — a replica catches up with a peer that it reaches, whatever has become of the other nodes.
//
// Model: a wait begins when a replica lacks what its leader has applied, or eventual entries that any member holds. It ends when the
//   replica gets closer to that position, or when a fault hits one of the two or their link. Healing would hide such a stall: it brings
//   other sources back, and often a new leader.
// Reported id: LIVE-15. Units: virtual nanoseconds.
#pragma once
#include <map>
#include <tuple>

#include "sim/machine/machine.h"
#include "sim/phases/soundness.h"

namespace quorate::sim {

class StuckReplicaMonitor {
 public:
  // The bound follows from `options`, which must outlive it.
  StuckReplicaMonitor(Shared& shared, const Machines& machines, const Options& options)
      : shared_(shared), machines_(machines), options_(options) {}

  void OnLook(const Soundness& sound);

 private:
  struct Wait {
    std::int64_t since = 0;
    std::uint64_t position = 0;  // rises with any progress
  };
  // The group, the replica, its source, and the origin; 0 stands for the Raft log.
  using Waits = std::map<std::tuple<GroupId, NodeId, NodeId, WriterId>, Wait>;

  void LookAtPair(GroupId group, const Machine& machine, const Machine& source);
  void OnBehind(const Waits::key_type& key, std::uint64_t position);

  Shared& shared_;
  const Machines& machines_;
  const Options& options_;
  Waits waits_;
  Waits previous_;  // of the last look
};

}  // namespace quorate::sim
