// sim/phases/progress.h — the progress that is due while faults are still injected.
//
// Model: at each poll, it finds the nodes and links that were healthy since the last poll (soundness.h). It passes them, with the
//   state of the replicas, to the checkers that decide what those nodes owe: `CalmWatch` (sim/check/edges.h), standstill.h,
//   switch_watch.h, availability.h and serving.h.
// Reported ids: LIVE-4 a healthy cluster or quorum makes no progress · LIVE-7 a mode switch does not end · I-19 elections do not
//   settle · those of availability.h and serving.h.
// Units: virtual nanoseconds.
#pragma once
#include <cstdint>
#include <optional>
#include <vector>

#include "sim/check/standstill.h"
#include "sim/check/switch_watch.h"
#include "sim/faults/injector.h"
#include "sim/machine/machine.h"
#include "sim/network/wire.h"
#include "sim/phases/availability.h"
#include "sim/phases/serving.h"
#include "sim/phases/soundness.h"
#include "sim/shared/liveness.h"
#include "sim/shared/shared.h"

namespace quorate::sim {

class ProgressMonitor {
 public:
  ProgressMonitor(Shared& shared, Wire& wire, Machines& machines, const Injector& injector);

  // Tells the network and the disks which delays count as faults.
  void Start();
  // Call it once in every `interval_ns()`.
  void Poll();
  std::int64_t interval_ns() const;

 private:
  // These three cover the time since the last poll, and start the next such period.
  Soundness SampleHealth();
  bool SampleNode(Machine& machine);
  bool SampleLink(Endpoint from, Endpoint to);
  void CheckRequests();
  void CheckQuorums(const Soundness& sound);
  void CheckSwitches(const Soundness& sound);
  bool HasHealthyLeader(const Soundness& sound, GroupId group, NodeId node, NodeId leader) const;

  Shared& shared_;
  Wire& wire_;
  Machines& machines_;
  const Injector& injector_;
  CalmWatch calm_;
  const SoundBounds sound_bounds_;
  StandstillWatch standstill_;
  SwitchWatch switches_;
  ServingMonitor serving_{shared_, machines_, wire_.net()};
  AvailabilityMonitor availability_{shared_, machines_, shared_.config};
  std::vector<std::uint64_t> boots_;        // at the last poll, by node
  std::vector<std::uint64_t> link_faults_;  // at the last poll, by pair of nodes
  std::optional<std::int64_t>
      calm_span_;  // the time that a request may take; nullopt: there is no bound
};

}  // namespace quorate::sim
