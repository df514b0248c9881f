// engine/replica/era_output_checks.h — asserts an era's rules on its output, just before the node acts on it.
//
// Model: each part of an era decides alone what to emit. These assertions state what must hold for each kind of output,
//   whichever part has emitted it. They depend on no message of a peer or a client.
// Cost: constant for most steps; a report, a collection or a release takes time in the number of logs.
#pragma once
#include "engine/replica/context.h"
#include "engine/replica/era_slot.h"

namespace quorate {

void AssertEraOutput(const StepContext& step, const Raft& raft, const EraSlot& slot,
                     const EraOut& out);

}  // namespace quorate
