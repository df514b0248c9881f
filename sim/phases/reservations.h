// sim/phases/reservations.h — a node without requests has returned all that requests reserve.
//
// Model: a leak refuses clients only once it has filled a limit, which takes longer than a run.
// Reported id: I-82.
#pragma once
#include "sim/machine/machine.h"

namespace quorate::sim {

// Requires: the node runs.
void CheckNothingIsReserved(Verdicts& verdicts, Machine& machine);

}  // namespace quorate::sim
