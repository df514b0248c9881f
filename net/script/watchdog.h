// net/script/watchdog.h — ends work that has used up its processor time and does not end by itself.
//
// Why: Lua's hook runs only between instructions, and one instruction can take minutes. Examples are the rehash of a
//   table whose numeric keys collide, and a garbage collection that scans a huge __mode string for each table.
// Model: a timer on the thread's processor time sends it SIGVTALRM every 10 ms. The first signal after the limit only warns.
//   A later one jumps out of the work with siglongjmp, unless an `Uninterruptible` exists. The timer runs until a signal finds no
//   work, so that short works in a row need no system call.
// Requires: outside an `Uninterruptible`, the work takes no lock, does not use malloc, has no object with a destructor on
//   its stack, and changes only memory that the caller discards after a warning. Lua and its libraries meet this, as long
//   as they allocate from a `Heap`.
// Threads: any; each has a timer of its own. Calls do not nest.
#pragma once
#include "absl/functional/function_ref.h"
#include "engine/base/time.h"

namespace quorate::script {

// Runs `work`. Up to 20 ms after `limit`, calls `warn` from a signal handler, and abandons the work about 10 ms later.
void RunWithWatchdog(Duration limit, absl::FunctionRef<void()> work,
                     absl::FunctionRef<void()> warn);

// The watchdog does not abandon this thread's work while one exists. No Lua error may be raised during its lifetime.
class Uninterruptible {
 public:
  Uninterruptible();
  ~Uninterruptible();
  Uninterruptible(const Uninterruptible&) = delete;
  Uninterruptible& operator=(const Uninterruptible&) = delete;
};

}  // namespace quorate::script
