// sim/programs/preload/alarms.h — timers of the kernel: `alarm`, `setitimer`, `timer_settime` and `timerfd_settime`.
//
// Model: the real timer stays unset. A thread of this library waits for the simulated deadline, and then sets the real
//   one to expire at once. The settings are in the page, so that they outlast `exec`.
#pragma once

namespace quorate::preload {

// Requires: eight bytes have just been read from `fd` into `count`. If it is a timer, this corrects them.
void CountExpirations(int fd, void* count);

}  // namespace quorate::preload
