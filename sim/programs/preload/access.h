// sim/programs/preload/access.h — how a process reaches the run's pages and directory, also after it has dropped root.
//
// Model: a process that has become another user requests access from its supervisor (sim/programs/host/process_access.h).
#pragma once

namespace quorate::preload {

// Descriptors; negative if the process does not run under the simulator.
struct PageFiles {
  int run = -1;
  int clock = -1;
};

// The caller closes them.
PageFiles OpenPages();

}  // namespace quorate::preload
