// sim/machine/boot_options.h — the options that one process of one node runs with.
//
// Model: operators change settings and releases by rolling restarts, so both differ between nodes and boots. Each setting
//   is drawn near the scenario's value, on the side that keeps the scenario's liveness bounds valid. The draws are keyed
//   by the engine's seed, which a resolved scenario keeps.
#pragma once
#include <cstdint>

#include "engine/options.h"
#include "engine/record.h"
#include "sim/scenario/config.h"

namespace quorate::sim {

Options OptionsOfBoot(const ClusterConfig& cluster, const Recovered& recovered,
                      std::int64_t now_ns);

}  // namespace quorate::sim
