// sim/scenario/aim_fallback.h — the recipe (aim_recipes.h) for fallback: an outage, writes without a quorum, and their drain.
#pragma once
#include <cstdint>

#include "sim/scenario/aim_recipes.h"

namespace quorate::sim {

std::int64_t StartFallbackOutage(AimedRunDraft& run);

}  // namespace quorate::sim
