// sim/phases/silent_divergence.h — finds replicas that serve different data, and do not say so (KEEP-3).
#pragma once
#include <optional>
#include <string>

#include "sim/machine/machine.h"

namespace quorate::sim {

// Names two members that serve a namespace at one position with different digests, while neither raises an alarm about its data.
std::optional<std::string> FindSilentDivergence(const Machines& machines);

}  // namespace quorate::sim
