// sim/phases/repair_progress.h — what the core has left to repair after disk damage or a restore.
//
// Model: each `Missing...` method describes one unmet condition, or returns nullopt. liveness_checks.h sets the deadlines.
// Reported ids: REPAIR-5, through `CheckStatesAreKept`.
#pragma once
#include <cstdint>
#include <optional>
#include <string>

#include "sim/machine/machine.h"
#include "sim/phases/core.h"
#include "sim/shared/shared.h"

namespace quorate::sim {

class RepairProgress {
 public:
  RepairProgress(Shared& shared, Core& core) : shared_(shared), core_(core) {}

  // Every node has repaired its damage. From time to time, this starts a scrub on the nodes that have not.
  std::optional<std::string> MissingRepair();
  // Every restored node has finished its recovery.
  std::optional<std::string> MissingRecovery() const;
  // The origin logs of former boots are sealed.
  std::optional<std::string> MissingSeal() const;

 private:
  Shared& shared_;
  Core& core_;
  std::int64_t scrub_at_ = 0;
};

// Once a fault has hit any state store, checks that every node still has each entry, in its log or in its state.
void CheckStatesAreKept(const Machines& machines);

}  // namespace quorate::sim
