// sim/scenario/aim_absence.h — the recipe of a switch to strong without some members, and of their return.
#pragma once
#include "sim/scenario/aim_recipes.h"

namespace quorate::sim {

// See AimRecipe::start.
std::int64_t StartAbsence(AimedRunDraft& run);

}  // namespace quorate::sim
