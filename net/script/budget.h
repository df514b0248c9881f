// net/script/budget.h — a Lua state with limits on the time and memory of a script.
//
// Model: the allocator counts memory, and a hook checks the time between instructions. Library functions that can run
//   long call `Check` themselves. Once a limit is exceeded, every check raises an error, so `pcall` cannot hide it.
//   The watchdog ends whatever reaches no check in time, so code that Lua calls must follow the rules of watchdog.h.
// Errors: Lua raises errors with longjmp. No frame that it may unwind may own an object with a destructor.
// Threads: one at a time.
#pragma once
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <lua.hpp>

#include "engine/base/time.h"
#include "net/script/heap.h"

namespace quorate::script {

struct Limits {
  Duration time;  // processor time
  std::size_t bytes = 0;
  // Not null: time is counted here, a fixed amount for each step and allocated byte, and there is no watchdog.
  Duration* step_clock = nullptr;
};

// The thread's processor time, unless there is a step clock.
Duration WorkTime(const Duration* step_clock);

enum class Limit : std::uint8_t { kNone, kTime, kMemory, kNesting };

class Budget {
 public:
  explicit Budget(const Limits& limits);
  Budget(const Budget&) = delete;
  Budget& operator=(const Budget&) = delete;

  static Budget& Of(lua_State* lua);
  // The budget whose `Prepare` or `Run` this thread is in.
  static Budget& Current();
  lua_State* lua() const { return lua_; }

  // Calls `function` as lua_cpcall does, without limits.
  int Prepare(lua_CFunction function, void* data);
  // The same within `time` and the memory of one script. Once a limit is exceeded, the Lua state must not be used again.
  int Run(lua_CFunction function, void* data, Duration time);
  // These raise a Lua error.
  void Check();
  void Exceed(Limit limit);
  void* ReallocateJsonBuffer(void* block, std::size_t size);
  // Only notes it.
  void NoteExceeded(Limit limit);

  bool is_deterministic() const { return limits_.step_clock != nullptr; }
  Limit exceeded() const { return exceeded_; }
  std::size_t used_bytes() const { return used_; }
  std::size_t free_bytes() const { return max_used_ > used_ ? max_used_ - used_ : 0; }
  // The state keeps something that the next script must not inherit.
  void Retire() { is_retired_ = true; }
  bool is_retired() const { return is_retired_ || exceeded_ != Limit::kNone; }

 private:
  static void* Allocate(void* budget, void* block, std::size_t old_size, std::size_t new_size);
  void CheckEvery(int instructions);
  void Charge(Duration time) const;

  const Limits limits_;
  Heap heap_;  // frees the state; lua_close could not, after the watchdog has interrupted it
  std::size_t used_ = 0;
  std::size_t max_used_ = SIZE_MAX;
  std::int64_t cpu_deadline_ns_ = 0;
  std::int64_t next_look_ns_ = 0;               // on the monotonic clock, which is cheaper to read
  std::atomic<Limit> exceeded_ = Limit::kNone;  // also set by a signal handler
  bool is_retired_ = false;
  lua_State* lua_ = nullptr;
};

// Compiles Lua source, but never bytecode. Pushes the function or the error message, and returns Lua's status.
int LoadSource(lua_State* lua, const char* source, std::size_t size, const char* name);

}  // namespace quorate::script
