// sim/programs/preload/files.h — the simulated dates of files.
//
// Model: the kernel stamps files with the real time. The run's page translates each stamp made during the run to the simulated
//   time at which the library first saw it. The library looks after each write and at each close. Files are not changed.
#pragma once

namespace quorate::preload {

// Requires: the program has just written to the descriptor, which need not be a file. Keeps errno.
void NoteWrite(int fd);

}  // namespace quorate::preload
