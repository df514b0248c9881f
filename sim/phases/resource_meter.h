// sim/phases/resource_meter.h — measures the machines: for the resource checks, and for disks with a capacity.
//
// Reported ids: RES-4, RES-9.
#pragma once
#include "sim/check/resources.h"
#include "sim/machine/machine.h"
#include "sim/shared/shared.h"

namespace quorate::sim {

class ResourceMeter {
 public:
  explicit ResourceMeter(Shared& shared);

  // Checks every machine, and tells it how much space its disk has left.
  void Measure(Machines& machines);

 private:
  ResourceCheck::Sample SampleOf(const Machine& machine) const;
  void MeasureDisk(Machine& machine);

  Shared& shared_;
  ResourceCheck check_;
};

}  // namespace quorate::sim
