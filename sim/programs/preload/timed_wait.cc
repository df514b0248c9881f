#include "sim/programs/preload/timed_wait.h"

#include <poll.h>
#include <sched.h>
#include <sys/mman.h>
#include <sys/signalfd.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>

#include "sim/programs/preload/access.h"

namespace quorate::preload {
namespace {

constexpr std::int64_t kMonotonicStartNs = 1'000 * kSecond;
constexpr std::int64_t kEndlessSeconds = 100'000'000;
constexpr timespec kCenturies = {.tv_sec = std::int64_t{1} << 33, .tv_nsec = 0};
// As on a real system, a timer is a little late. Programs rely on that when they round.
constexpr std::int64_t kTimerSlackNs = 37 * kMicrosecond;

std::atomic<sim::RunPage*> run_page = nullptr;

template <class Shared>
Shared* MapAndClose(int fd) {
  if (fd < 0) return nullptr;
  void* const page = mmap(nullptr, sizeof(Shared), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
  QUORATE_NEXT(close)(fd);
  return page == MAP_FAILED ? nullptr : static_cast<Shared*>(page);
}

// A wait lasts whole grains, so that its end does not depend on how often a runtime's threads have read the clock.
std::int64_t WithSlack(std::int64_t deadline) {
  constexpr std::int64_t kGrainNs = 100 * kMicrosecond;
  const std::int64_t late = deadline + kTimerSlackNs;
  return late + kGrainNs - (late - PageOfRun().now_ns) % kGrainNs;
}

bool SetBlocked(int how) {
  sigset_t one;
  sigset_t before;
  sigemptyset(&one);
  sigaddset(&one, sim::kClockSignal);
  pthread_sigmask(how, &one, &before);
  return sigismember(&before, sim::kClockSignal) == 1;
}

// The simulator recognizes a process that has the library by the page among its mappings.
[[gnu::constructor]] void MapPageAtStart() {
  if (Page() != nullptr) TimedWait::InstallHandler();
}

bool IsReserved(int signal) { return signal == sim::kClockSignal && Page() != nullptr; }

}  // namespace

void* FindNext(const char* name) {
  // Before glibc 2.36, dlsym finds the oldest version, which has another layout of condition variables and timers.
  void* const versioned =
      std::strcmp(name, "pthread_cond_timedwait") == 0 ? dlvsym(RTLD_NEXT, name, "GLIBC_2.3.2")
      : std::strncmp(name, "timer_", 6) == 0           ? dlvsym(RTLD_NEXT, name, "GLIBC_2.34")
                                                       : nullptr;
  return versioned != nullptr ? versioned : dlsym(RTLD_NEXT, name);
}

sim::ClockPage* Page() {
  static std::atomic<sim::ClockPage*> page;
  static std::atomic<bool> is_known;
  if (!is_known && environ != nullptr) {
    const int saved = errno;
    const PageFiles files = OpenPages();
    run_page = MapAndClose<sim::RunPage>(files.run);
    auto* const own = MapAndClose<sim::ClockPage>(files.clock);
    if (run_page != nullptr) page = own;
    errno = saved;
    is_known = true;
  }
  return page;
}

sim::RunPage& PageOfRun() { return *run_page; }

std::int64_t Now() {
  return std::max<std::int64_t>(PageOfRun().now_ns, PageOfRun().last_reading_ns);
}

std::int64_t RealTime(clockid_t clock) {
  timespec now = {};
  QUORATE_NEXT(clock_gettime)(clock, &now);
  return NanosecondsOf(now);
}

std::int64_t NanosecondsOf(timespec time) {
  return std::clamp(time.tv_sec, -kCenturies.tv_sec, kCenturies.tv_sec) * kSecond + time.tv_nsec;
}

bool IsValid(const timespec* time) {
  return time != nullptr && time->tv_sec >= 0 && time->tv_nsec >= 0 && time->tv_nsec < kSecond;
}

sim::ClockTimer& ClaimTimer() {
  sim::ClockPage& page = *Page();
  const pid_t thread = gettid();
  for (;; sched_yield()) {
    for (std::uint32_t i = 0; i < page.timers.size(); ++i) {
      std::int32_t free = 0;
      if (page.timers[i].thread != 0 ||
          !page.timers[i].thread.compare_exchange_strong(free, thread))
        continue;
      for (std::uint32_t used = page.used_timers; used <= i;)
        page.used_timers.compare_exchange_weak(used, i + 1);
      return page.timers[i];
    }
  }
}

std::int64_t StartOf(clockid_t clock) {
  switch (clock) {
    case CLOCK_REALTIME:
    case CLOCK_REALTIME_COARSE:
    case CLOCK_TAI:
      return PageOfRun().wall_start_ns + Page()->wall_error_ns;
    case CLOCK_MONOTONIC:
    case CLOCK_MONOTONIC_COARSE:
    case CLOCK_MONOTONIC_RAW:
    case CLOCK_BOOTTIME:
      return kMonotonicStartNs;
    default:
      return -1;
  }
}

std::int64_t DeadlineIn(std::int64_t ns) {
  if (Page() == nullptr || ns <= 0 || ns / kSecond >= kEndlessSeconds) return kNoDeadline;
  return Now() + ns;
}

std::int64_t DeadlineIn(const timespec* span) {
  return IsValid(span) ? DeadlineIn(NanosecondsOf(*span)) : kNoDeadline;
}

std::int64_t DeadlineAt(const timespec* time) {
  if (Page() == nullptr || !IsValid(time) || time->tv_sec >= kCenturies.tv_sec) return kNoDeadline;
  const std::int64_t ns = NanosecondsOf(*time);
  const std::int64_t wall = StartOf(CLOCK_REALTIME);
  return ns - (ns > wall / 2 ? wall : kMonotonicStartNs);
}

timespec TimespecOf(std::int64_t ns) { return {.tv_sec = ns / kSecond, .tv_nsec = ns % kSecond}; }

timespec TimeLeft(std::int64_t deadline) {
  return TimespecOf(std::max<std::int64_t>(deadline - Now(), 0));
}

bool SleepUntil(std::int64_t deadline) {
  const int saved = errno;
  TimedWait wait(deadline);
  const int result =
      wait.Run([&] { return QUORATE_NEXT(ppoll)(nullptr, 0, wait.timeout(), nullptr); });
  errno = saved;
  return result == 0;
}

TimedWait::State& TimedWait::StateOfThread() {
  [[gnu::tls_model("initial-exec")]] static thread_local State state;
  return state;
}

void TimedWait::InstallHandler() {
  struct sigaction action = {};
  action.sa_sigaction = OnSignal;
  action.sa_flags = SA_SIGINFO | SA_RESTART | SA_ONSTACK;
  QUORATE_NEXT(sigaction)(sim::kClockSignal, &action, nullptr);
}

TimedWait::TimedWait(std::int64_t deadline, Slack slack)
    : state_(StateOfThread()), outer_deadline_(state_.deadline) {
  InstallHandler();  // a system call of the program may have replaced it
  was_blocked_ = SetBlocked(SIG_UNBLOCK);
  SetDeadline(deadline <= Now() ? 0 : slack == Slack::kNone ? deadline : WithSlack(deadline));
}

TimedWait::~TimedWait() {
  const int saved = errno;
  SetDeadline(outer_deadline_);
  if (was_blocked_) SetBlocked(SIG_BLOCK);
  errno = saved;
}

void TimedWait::SetDeadline(std::int64_t deadline) {
  // After a fork, the timer is the parent's.
  if (state_.timer != nullptr && state_.timer->thread == gettid()) state_.timer->Free();
  state_.timer = nullptr;
  state_.deadline = deadline;
  state_.timeout = deadline > PageOfRun().now_ns ? kCenturies : timespec{};
  if (state_.timeout.tv_sec == 0) return;
  state_.timer = &ClaimTimer();
  state_.timer->since_ns = PageOfRun().now_ns.load();
  state_.timer->deadline_ns = deadline;
}

const sigset_t* TimedWait::Unblocked(const sigset_t* mask) {
  if (mask == nullptr) return nullptr;
  mask_ = *mask;
  sigdelset(&mask_, sim::kClockSignal);
  return &mask_;
}

// The simulator queues its signal with the number of the thread as its value.
void TimedWait::OnSignal(int /*number*/, siginfo_t* info, void* /*context*/) {
  if (info->si_code != SI_QUEUE || info->si_value.sival_int != gettid()) return;
  State& state = StateOfThread();
  state.is_interrupted = true;
  if (state.deadline <= PageOfRun().now_ns) state.timeout = {};
}

// These keep the signal from the program, even if it handles or resets all signals.
extern "C" {

int __libc_current_sigrtmax() noexcept {
  const int last = QUORATE_NEXT(__libc_current_sigrtmax)();
  return IsReserved(last) ? last - 1 : last;
}

int sigaction(int number, const struct sigaction* action, struct sigaction* before) noexcept {
  if (!IsReserved(number)) return QUORATE_NEXT(sigaction)(number, action, before);
  if (before != nullptr) *before = {};
  return 0;
}

sighandler_t signal(int number, sighandler_t handler) noexcept {
  return IsReserved(number) ? SIG_DFL : QUORATE_NEXT(signal)(number, handler);
}

int signalfd(int fd, const sigset_t* set, int flags) noexcept {
  sigset_t others = *set;
  if (Page() != nullptr) sigdelset(&others, sim::kClockSignal);
  return QUORATE_NEXT(signalfd)(fd, &others, flags);
}

}  // extern "C"

}  // namespace quorate::preload
