// sim/programs/preload/timed_wait.h — what the functions of the clock library share: the page, and waiting on its time.
//
// Model: the library is preloaded into users' programs, and replaces functions of the C library. Without a page it only
//   forwards. It allocates nothing and uses no C++ runtime, because allocators read the clock while they start.
// Units: nanoseconds since the start of the run.
#pragma once
#include <dlfcn.h>

#include <cerrno>
#include <csignal>
#include <ctime>

#include "sim/programs/preload/clock_page.h"

// The definition that this library hides.
#define QUORATE_NEXT(name)                                                    \
  ([] {                                                                       \
    static std::atomic<void*> hidden;                                         \
    if (hidden.load() == nullptr) hidden = quorate::preload::FindNext(#name); \
    return reinterpret_cast<decltype(&::name)>(hidden.load());                \
  }())

namespace quorate::preload {

using sim::kNoDeadline;

inline constexpr std::int64_t kSecond = 1'000'000'000;
inline constexpr std::int64_t kMillisecond = 1'000'000;
inline constexpr std::int64_t kMicrosecond = 1'000;

void* FindNext(const char* name);
// nullptr: the process does not run under the simulator.
sim::ClockPage* Page();

std::int64_t RealTime(clockid_t clock);
bool IsValid(const timespec* time);
// Saturates at some centuries.
std::int64_t NanosecondsOf(timespec time);

// These require a page.
sim::RunPage& PageOfRun();
// Not before any reading of the clock so far.
std::int64_t Now();
sim::ClockTimer& ClaimTimer();
// What the clock, with its present error, shows at the start of the run; negative if it is not simulated.
std::int64_t StartOf(clockid_t clock);
// kNoDeadline: the call is to be forwarded, because there is no page, or its timeout is absent, zero, invalid or endless.
std::int64_t DeadlineIn(std::int64_t ns);
std::int64_t DeadlineIn(const timespec* span);
// The same for a time of the wall clock or a monotonic one, which its size tells apart. It may have passed.
std::int64_t DeadlineAt(const timespec* time);
timespec TimespecOf(std::int64_t ns);
// Never negative.
timespec TimeLeft(std::int64_t deadline);
// Returns false if a signal of the program has interrupted it.
bool SleepUntil(std::int64_t deadline);

// While it exists, the simulator knows the thread's deadline and can interrupt it.
class TimedWait {
 public:
  enum class Slack : std::uint8_t { kUsual, kNone };

  explicit TimedWait(std::int64_t deadline, Slack slack = Slack::kUsual);
  ~TimedWait();
  TimedWait(const TimedWait&) = delete;
  TimedWait& operator=(const TimedWait&) = delete;

  static void InstallHandler();

  // For the real call, as a span or as a time: centuries, and zero once the deadline has come. The C library's
  // waits for locks resume after a signal, but read this again.
  const timespec* timeout() const { return &state_.timeout; }
  int timeout_ms() const { return state_.timeout.tv_sec == 0 ? 0 : -1; }
  // For a call that replaces the signal mask.
  const sigset_t* Unblocked(const sigset_t* mask);

  // Repeats a call that sets errno while it is the simulator that interrupts it.
  template <class Call>
  auto Run(Call call) {
    for (const int saved = errno;; errno = saved) {
      state_.is_interrupted = false;
      const auto result = call();
      if (result != -1 || errno != EINTR || !state_.is_interrupted) return result;
    }
  }

 private:
  // Not on the stack, because a signal handler can leave a wait with `siglongjmp`.
  struct State {
    std::int64_t deadline;  // 0: the thread does not wait
    timespec timeout;
    bool is_interrupted;
    sim::ClockTimer* timer;
  };

  static State& StateOfThread();
  static void OnSignal(int number, siginfo_t* info, void* context);
  // Tells the simulator, and sets the timeout.
  void SetDeadline(std::int64_t deadline);

  State& state_;
  const std::int64_t outer_deadline_;  // of a wait that a signal handler has interrupted
  sigset_t mask_ = {};
  bool was_blocked_ = false;
};

}  // namespace quorate::preload
