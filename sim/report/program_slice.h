// sim/report/program_slice.h — the steps that explain the failure of a user's program.
//
// Model: faults, and commands that failed or whose outcome is unknown, come first. Then come the commands around
//   those, and then the last ones. The cluster's own steps are left out, except for new leaders.
#pragma once
#include <cstddef>

#include "sim/report/slice.h"

namespace quorate::sim {

CausalSlice SliceOfPrograms(const Timeline& timeline, std::size_t max_steps);

}  // namespace quorate::sim
