// sim/phases/phases.h — the order of the phases of a run.
//
// Model: chaos → heal → repair, after damage or a restore → elect → converge → serve → settle (converge again) → scan → final checks.
//   `Phases` polls the part that is in charge of the current phase, and starts the next phase when that part is done.
//     progress.h          what is due during the chaos
//     healer.h            chooses and heals the core (core.h), and places the other nodes outside it
//     liveness_checks.h   the deadlines for repair, election and convergence
//     term_monitor.h      the elections while the core serves
//     final_scan.h        reads every state and store
//     final_checks.h      alarms, garbage, and each kind of request at each voter
//   A run under the weaker promise owes no progress. Its chaos is followed only by the *aftermath*: all nodes are healed, and
//   after some time their replicas must be equal or raise an alarm.
// Reported ids: LIVE-1, if no node is left to heal. The parts list their own.
// Units: virtual nanoseconds.
#pragma once
#include <cstdint>
#include <optional>
#include <vector>

#include "sim/client/clients.h"
#include "sim/faults/injector.h"
#include "sim/machine/machine.h"
#include "sim/phases/core.h"
#include "sim/phases/final_checks.h"
#include "sim/phases/final_scan.h"
#include "sim/phases/healer.h"
#include "sim/phases/liveness_checks.h"
#include "sim/phases/progress.h"
#include "sim/phases/resource_meter.h"
#include "sim/phases/term_monitor.h"
#include "sim/shared/liveness.h"
#include "sim/shared/shared.h"

namespace quorate::sim {

class Phases {
 public:
  // `max_wait_ns`: see RunSettings::max_healing_wait_ns.
  Phases(Shared& shared, Wire& wire, Machines& machines, Clients& clients, Injector& injector,
         std::int64_t max_wait_ns = 0);

  void Start();
  // With programs, the chaos phase lasts until their clients have ended, and the serve phase is the check.
  void EndChaos();
  // An event of kind kPhase.
  void OnEvent(const Event& event);
  bool done() const { return phase_ == Phase::kDone; }
  const std::vector<NodeId>& core() const { return core_.nodes(); }
  bool is_in_chaos() const { return phase_ == Phase::kChaos; }
  // Whether the namespace "default" was seen with a leader before the healing.
  bool had_leader() const { return had_leader_; }
  bool have_final_checks_begun() const { return final_checks_.has_value(); }
  // Without those of the final checks, which say nothing about the scenario.
  Counters Marks() const { return final_checks_ ? scenario_marks_ : shared_.marks.ByName(); }

 private:
  enum class Phase : std::uint8_t {
    kChaos,
    kRepair,
    kElect,
    kConverge,
    kServe,
    kSettle,
    kFinal,
    kAftermath,  // of a run under the weaker promise
    kDone
  };

  void HealAt(std::int64_t at);
  void PollAgain(std::int64_t after);
  void Poll();
  void PollChaos();
  bool PollAftermath();
  void Heal();
  void EnterAftermath();
  // `phase`: kRepair or kElect.
  void EnterHealed(Phase phase);
  // `phase`: kConverge or kSettle.
  void EnterConverge(Phase phase);
  void EnterServe();
  void EnterFinal();
  void FinishAftermath();
  void TraceReplicas() const;

  Shared& shared_;
  Machines& machines_;
  Clients& clients_;
  Injector& injector_;
  const LivenessBounds bounds_;
  const std::int64_t poll_ns_;  // after the chaos
  Core core_;
  ResourceMeter meter_;
  ProgressMonitor progress_;
  Healer healer_;
  LivenessChecks liveness_;
  TermMonitor terms_;
  FinalScan scan_;
  std::optional<FinalChecks> final_checks_;
  Phase phase_ = Phase::kChaos;
  bool had_leader_ = false;
  bool serves_in_aftermath_ = false;
  std::int64_t serve_until_ = 0;
  Counters scenario_marks_;
};

}  // namespace quorate::sim
