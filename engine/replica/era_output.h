// engine/replica/era_output.h — turns the output of an era (engine/eventual/era.h) into records, effects and proposals.
//
// Invariants: no message or reply leaves before the boot record and the record of the namespace's mode are durable.
#pragma once
#include "engine/replica/context.h"
#include "engine/replica/era_slot.h"

namespace quorate {

// Moves from `out`.
void EmitEraOutput(ReplicaContext& context, EraSlot& slot, EraOut& out);

}  // namespace quorate
