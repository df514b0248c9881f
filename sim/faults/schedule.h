// sim/faults/schedule.h — hands each entry of a scenario's schedule to the injector, at its time or mark.
//
// Model: entries that are due before the scenario's namespaces are ready wait for them, and keep their order.
#pragma once
#include <map>
#include <vector>

#include "sim/faults/injector.h"
#include "sim/faults/outcomes.h"

namespace quorate::sim {

class ScheduledFaults {
 public:
  ScheduledFaults(Shared& shared, const Clients& clients, Injector& injector,
                  ActionOutcomes& outcomes)
      : shared_(shared), clients_(clients), injector_(injector), outcomes_(outcomes) {}

  void Start();
  // For an event of kind kFault, whose slot is `id`.
  void Inject(FaultId id);
  // Injects any entry now. Returns whether it has begun.
  bool Apply(FaultId id, const ScheduleEntry& entry);
  void AfterEvent();

 private:
  void ReleaseHeld();
  // NodeId(): the action has none. nullopt: it is a leader, and there is none.
  std::optional<NodeId> NodeOf(const Action& action) const;

  Shared& shared_;
  const Clients& clients_;
  Injector& injector_;
  ActionOutcomes& outcomes_;
  std::vector<FaultId> held_;
  std::map<FaultId, const OnMark*> waiting_;
  std::uint64_t marks_seen_ = 0;
};

}  // namespace quorate::sim
