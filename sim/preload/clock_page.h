// sim/preload/clock_page.h — the memory that the simulator shares with all processes of one program.
//
// Model: the simulator writes the time. A thread that waits with a timeout claims a timer, and then blocks without one.
//   When all threads of the program are blocked, the simulator may move the time to the first deadline, and interrupt
//   that thread with `kClockSignal`.
// Units: nanoseconds since the start of the run.
#pragma once
#include <array>
#include <atomic>
#include <csignal>
#include <cstdint>

namespace quorate::sim {

// Holds the path of the page.
inline constexpr const char* kClockPageVariable = "QUORATE_CLOCK_PAGE";
// It is ignored by default, so one that comes late does no harm.
inline constexpr int kClockSignal = SIGURG;
inline constexpr std::int64_t kNoDeadline = INT64_MAX;

struct ClockTimer {
  std::atomic<std::int32_t> thread;  // 0: the timer is free
  std::atomic<bool> awaits_descriptor;
  std::atomic<std::int64_t> since_ns;
  std::atomic<std::int64_t> deadline_ns;  // 0: it is not set
};

// All zeros at first.
struct ClockPage {
  std::atomic<std::int64_t> now_ns;
  std::int64_t wall_start_ns;  // Unix time
  std::uint64_t random_seed;
  std::atomic<std::uint64_t> random_words;  // handed out so far
  std::array<std::uint16_t, 2> ports;       // the simulator's
  // The program has connected to something else, whose replies take real time.
  std::atomic<bool> has_other_peers;
  std::atomic<std::uint32_t> used_timers;  // those from here on have never been claimed
  std::array<ClockTimer, 4096> timers;
};

}  // namespace quorate::sim
