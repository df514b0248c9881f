// sim/faults/schedule.h — hands each entry of a scenario's schedule to the injector, at its time or mark.
#pragma once
#include <map>

#include "sim/faults/injector.h"

namespace quorate::sim {

class ScheduledFaults {
 public:
  ScheduledFaults(Shared& shared, Injector& injector) : shared_(shared), injector_(injector) {}

  void Start();
  // For an event of kind kFault, whose slot is `id`.
  void Inject(FaultId id);
  // Injects any entry now. Returns whether it had an effect.
  bool Apply(FaultId id, const ScheduleEntry& entry);
  // After every event.
  void OnMarks();

 private:
  void TraceEntry(const ScheduleEntry& entry);

  Shared& shared_;
  Injector& injector_;
  std::map<FaultId, const OnMark*> waiting_;
  std::uint64_t marks_seen_ = 0;
};

}  // namespace quorate::sim
