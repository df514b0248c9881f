// sim/scenario/aim_old_disk.h — the recipe for a node that returns with an old copy of its whole disk.
#pragma once
#include "sim/scenario/aim_recipes.h"

namespace quorate::sim {

// As `AimRecipe::start`.
std::int64_t StartOldDisk(AimedRunDraft& run);

}  // namespace quorate::sim
