// sim/programs/preload/clock_page.h — the memory that the simulator shares with all processes of one run, and of one program.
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

// They hold the paths of the pages.
inline constexpr const char* kRunPageVariable = "QUORATE_RUN_PAGE";
inline constexpr const char* kClockPageVariable = "QUORATE_CLOCK_PAGE";
// The name of an abstract Unix socket: see sim/programs/host/process_access.h.
inline constexpr const char* kAccessSocketVariable = "QUORATE_ACCESS_SOCKET";
// The last real-time signal. The library lowers SIGRTMAX, so that programs do not choose it.
inline constexpr int kClockSignal = _NSIG - 1;
inline constexpr std::int64_t kNoDeadline = INT64_MAX;
inline constexpr std::size_t kPorts = 65'536;

struct ClockTimer {
  std::atomic<std::int32_t> thread;  // 0: the timer is free
  std::atomic<std::int64_t> since_ns;
  std::atomic<std::int64_t> deadline_ns;  // 0: it is not set
  std::atomic<std::uint64_t> outsiders;   // a bit for each one that the thread waits for

  void Free() {
    deadline_ns = 0;
    outsiders = 0;
    thread = 0;
  }
};

// See alarms.h. Only its process uses the fields after the first.
struct ClockAlarm {
  enum class Kind : std::uint8_t { kInterval, kPosix, kDescriptor };
  std::atomic<std::int32_t> process;  // 0: the alarm is free
  Kind kind;
  std::intptr_t id;  // the timer or descriptor
  int signal;        // of kPosix; 0: none
  std::int64_t deadline_ns;
  std::int64_t interval_ns;
  std::int64_t expirations;  // since the last read, or for the last signal
};

// See outsiders.h.
struct OutsideConnection {
  std::atomic<int> fd;
  std::atomic<std::uint64_t> inode;
  std::atomic<std::int64_t> traffic_ns;  // the last, on the real monotonic clock
};

// See files.h.
struct FileDates {
  struct Stamp {
    std::atomic<std::int64_t> real_ns, shown_ns;  // Unix times
  };
  std::atomic<std::uint64_t> id;
  std::array<Stamp, 4> stamps;
};

// All zeros at first.
struct RunPage {
  std::atomic<std::int64_t> now_ns;
  // Each reading is later than the last one of any program, so this can be a little ahead of `now_ns`.
  std::atomic<std::int64_t> last_reading_ns;
  std::int64_t wall_start_ns;         // Unix time
  std::int64_t real_start_ns;         // likewise, on the clock that stamps files
  std::atomic<bool> has_listeners;    // other than the simulator
  std::atomic<bool> has_real_alarms;  // a process has run whose alarms are not simulated
  std::array<std::atomic<bool>, 2 * kPorts> listeners;  // by port, then by the hash of a file name
  std::array<FileDates, 65'536> files;
};

// Of one program. All zeros at first.
struct ClockPage {
  std::atomic<std::int64_t> wall_error_ns;  // by which its wall clock is ahead of the run's
  std::uint64_t random_seed;
  std::atomic<std::uint64_t> random_words;      // handed out so far
  std::atomic<bool> has_other_peers;            // it has connected to an outsider
  std::array<OutsideConnection, 64> outsiders;  // the first stands for name servers
  std::atomic<bool> has_socket_timeouts;
  // A futex. While it is not 0, a thread that has read something waits, so that its connection can end before it continues.
  std::atomic<std::uint32_t> holds_readers;
  std::array<std::atomic<bool>, kPorts> refused_at;  // by port
  std::array<ClockAlarm, 1024> alarms;
  std::atomic<std::uint32_t> used_timers;  // those from here on have never been claimed
  std::array<ClockTimer, 4096> timers;
};

}  // namespace quorate::sim
