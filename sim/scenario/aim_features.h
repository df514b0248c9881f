// sim/scenario/aim_features.h — the other features that an aimed protocol meets.
//
// Model: any feature combines with any protocol. One that needs a fault or a command that `aim` lacks is left out.
#pragma once
#include "sim/scenario/aim_recipes.h"

namespace quorate::sim {

// Turns some optional features on before the first protocol.
void TurnFeaturesOn(AimedRunDraft& run);
// Gives a feature work that it cannot finish before the next protocol has begun. Advances `now_ns`.
void LeaveWorkUnfinished(AimedRunDraft& run);

}  // namespace quorate::sim
