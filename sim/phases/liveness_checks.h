// sim/phases/liveness_checks.h — the deadlines of the healed core.
//
// Model: the core has one goal at a time. `Expect...` sets a goal's deadline, from the bounds in sim/shared/liveness.h and from how
//   much data the nodes may have to exchange. `Poll...` returns whether the goal is reached, and reports a violation if it is late.
//   repair_progress.h, convergence.h and silent_divergence.h define the goals.
// Reported ids: REPAIR-1 damage is not repaired · OLD-6 a recovery does not end · FORK-3 old origin logs are not sealed · LIVE-1 no
//   leader · LIVE-3 no convergence · KEEP-3 replicas differ without an alarm. The clients report LIVE-2.
// Units: virtual nanoseconds.
#pragma once
#include <cstdint>
#include <optional>
#include <string>

#include "sim/client/clients.h"
#include "sim/machine/machine.h"
#include "sim/network/wire.h"
#include "sim/phases/convergence.h"
#include "sim/phases/core.h"
#include "sim/phases/repair_progress.h"
#include "sim/shared/liveness.h"
#include "sim/shared/shared.h"

namespace quorate::sim {

class LivenessChecks {
 public:
  enum class Goal : std::uint8_t { kConverged, kConvergedAndReady };

  // `max_wait_ns`: see RunSettings::max_healing_wait_ns.
  LivenessChecks(Shared& shared, Wire& wire, Machines& machines, Clients& clients, Core& core,
                 const LivenessBounds& bounds, std::int64_t max_wait_ns);

  // Whether a fault has left anything to repair.
  bool IsRepairDue() const;
  void ExpectRepair();
  // Also removes the nodes that damage has stopped from the core.
  bool PollRepair();

  void ExpectLeaders();
  bool PollLeaders();

  // Also stops the clients from sending new requests.
  void ExpectConvergence();
  bool PollConvergence(Goal goal);

  // The only goal under the weaker promise: replicas are equal, or raise an alarm. `from`: when the disks are idle.
  void ExpectNoSilentDivergence(std::int64_t from);
  // Also true once the deadline has passed.
  bool PollSilentDivergence();

  // How long each of the final checks may take.
  std::int64_t final_step_ns() const { return max_wait_ns_ > 0 ? max_wait_ns_ : convergence_ns_; }

 private:
  void ExpectBy(Check check, const std::optional<std::string>& missing, std::int64_t deadline);
  std::int64_t TimeToCatchUp() const;
  std::int64_t TimestampLead() const;
  std::int64_t TimeToReportSpace() const;
  bool AwaitsLeasesOrTrims();

  Shared& shared_;
  Machines& machines_;
  Clients& clients_;
  Core& core_;
  const LivenessBounds bounds_;
  const std::int64_t max_wait_ns_;
  RepairProgress repair_;
  Convergence convergence_;
  std::int64_t waiting_since_ = 0;
  std::int64_t deadline_ = 0;
  std::int64_t busy_until_ = 0;      // until then, disks work on operations from before the healing
  std::int64_t catch_up_ns_ = 0;     // the time allowed for new leaders to commit their first entry
  std::int64_t convergence_ns_ = 0;  // the time allowed by the last `ExpectConvergence`
  std::int64_t space_known_at_ = 0;  // by then the core knows that its disks have space again
};

}  // namespace quorate::sim
