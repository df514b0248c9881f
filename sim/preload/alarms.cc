// Timers of the kernel: `alarm`, `setitimer`, `timer_settime` and `timerfd_settime`.
//
// Model: the real timer stays unset. A thread of this library waits for the simulated deadline, and then sets the real
//   one to expire at once.
#include <pthread.h>
#include <semaphore.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstring>

#include "sim/preload/timed_wait.h"

namespace quorate::preload {
namespace {

enum class AlarmKind : std::uint8_t { kNone, kInterval, kPosix, kDescriptor };

struct Alarm {
  AlarmKind kind = AlarmKind::kNone;
  timer_t timer = nullptr;
  int fd = 0;
  std::int64_t deadline_ns = 0;
  std::int64_t interval_ns = 0;
};

struct Alarms {
  pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
  sem_t changed = {};
  bool has_thread = false;
  std::array<Alarm, 256> all = {};
};
Alarms alarms;

// `timeout 60 PROGRAM` guards against a real hang.
bool AreAlarmsSimulated() {
  return Page() != nullptr && std::strcmp(program_invocation_short_name, "timeout") != 0;
}

// With all signals blocked, because a handler may set an alarm.
class AlarmsLock {
 public:
  AlarmsLock() {
    sigset_t all;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before_);
    pthread_mutex_lock(&alarms.mutex);
  }
  ~AlarmsLock() {
    pthread_mutex_unlock(&alarms.mutex);
    pthread_sigmask(SIG_SETMASK, &before_, nullptr);
  }
  AlarmsLock(const AlarmsLock&) = delete;
  AlarmsLock& operator=(const AlarmsLock&) = delete;

 private:
  sigset_t before_ = {};
};

// `ns`: 0 unsets it.
int SetRealTimer(const Alarm& alarm, long ns) {
  const itimerspec setting{.it_interval = {}, .it_value = {0, ns}};
  if (alarm.kind == AlarmKind::kPosix)
    return QUORATE_NEXT(timer_settime)(alarm.timer, 0, &setting, nullptr);
  if (alarm.kind == AlarmKind::kDescriptor)
    return QUORATE_NEXT(timerfd_settime)(alarm.fd, 0, &setting, nullptr);
  return ns == 0 ? 0 : kill(getpid(), SIGALRM);
}

// The process must not look idle before the kernel has noticed the expiry.
void StayBusyBriefly() {
  const auto real_ns = [] {
    timespec now = {};
    QUORATE_NEXT(clock_gettime)(CLOCK_MONOTONIC, &now);
    return now.tv_sec * kSecond + now.tv_nsec;
  };
  for (const std::int64_t end = real_ns() + 100 * kMicrosecond; real_ns() < end;) {
  }
}

// Returns the next deadline.
std::int64_t RingDueAlarms() {
  const AlarmsLock lock;
  std::int64_t next = kNoDeadline;
  for (Alarm& alarm : alarms.all) {
    if (alarm.kind != AlarmKind::kNone && alarm.deadline_ns <= Now()) {
      if (SetRealTimer(alarm, 1) != 0 || alarm.interval_ns == 0) alarm.kind = AlarmKind::kNone;
      alarm.deadline_ns = Now() + alarm.interval_ns;
      StayBusyBriefly();
    }
    if (alarm.kind != AlarmKind::kNone) next = std::min(next, alarm.deadline_ns);
  }
  return next;
}

void* RunAlarms(void* /*unused*/) {
  for (;;) {
    const std::int64_t next = RingDueAlarms();
    if (next == kNoDeadline) {
      sem_wait(&alarms.changed);
      continue;
    }
    TimedWait wait(next, TimedWait::Kind::kOther);
    QUORATE_NEXT(sem_timedwait)(&alarms.changed, wait.timeout());
  }
}

// Requires: the lock, whose signal mask the thread inherits.
bool StartAlarmThread() {
  if (alarms.has_thread) return true;
  static bool resets_after_fork = false;
  if (!resets_after_fork) pthread_atfork(nullptr, nullptr, [] { alarms = {}; });
  resets_after_fork = true;
  sem_init(&alarms.changed, 0, 0);
  pthread_t thread = {};
  alarms.has_thread = pthread_create(&thread, nullptr, RunAlarms, nullptr) == 0;
  return alarms.has_thread;
}

// `which` names the timer. Returns -1 and sets errno if it cannot be set.
int SetAlarm(Alarm which, bool is_absolute, const itimerspec& setting, itimerspec* before) {
  if (SetRealTimer(which, 0) != 0) return -1;
  const AlarmsLock lock;
  const timespec& value = setting.it_value;
  which.deadline_ns = is_absolute && (value.tv_sec != 0 || value.tv_nsec != 0) ? DeadlineAt(&value)
                                                                               : DeadlineIn(&value);
  which.interval_ns = setting.it_interval.tv_sec * kSecond + setting.it_interval.tv_nsec;
  if (before != nullptr) *before = {};
  for (Alarm& alarm : alarms.all) {
    if (alarm.kind != which.kind || alarm.timer != which.timer || alarm.fd != which.fd) continue;
    if (before != nullptr) *before = {TimespecOf(alarm.interval_ns), TimeLeft(alarm.deadline_ns)};
    alarm.kind = AlarmKind::kNone;
    sem_post(&alarms.changed);
  }
  if (which.deadline_ns == kNoDeadline) return 0;
  auto* const free = std::ranges::find(alarms.all, AlarmKind::kNone, &Alarm::kind);
  if (free == alarms.all.end() || !StartAlarmThread()) {
    errno = ENOMEM;
    return -1;
  }
  *free = which;
  return sem_post(&alarms.changed);
}

}  // namespace

extern "C" {

int timerfd_settime(int fd, int flags, const itimerspec* setting, itimerspec* before) noexcept {
  if (!AreAlarmsSimulated()) return QUORATE_NEXT(timerfd_settime)(fd, flags, setting, before);
  return SetAlarm({.kind = AlarmKind::kDescriptor, .fd = fd}, (flags & TFD_TIMER_ABSTIME) != 0,
                  *setting, before);
}

// A descriptor can have the number of one that was closed with its timer set.
int timerfd_create(clockid_t clock, int flags) noexcept {
  const int fd = QUORATE_NEXT(timerfd_create)(clock, flags);
  if (fd >= 0 && AreAlarmsSimulated())
    SetAlarm({.kind = AlarmKind::kDescriptor, .fd = fd}, false, {}, nullptr);
  return fd;
}

int timer_settime(timer_t timer, int flags, const itimerspec* setting,
                  itimerspec* before) noexcept {
  if (!AreAlarmsSimulated()) return QUORATE_NEXT(timer_settime)(timer, flags, setting, before);
  return SetAlarm({.kind = AlarmKind::kPosix, .timer = timer}, (flags & TIMER_ABSTIME) != 0,
                  *setting, before);
}

int timer_delete(timer_t timer) noexcept {
  if (AreAlarmsSimulated())
    SetAlarm({.kind = AlarmKind::kPosix, .timer = timer}, false, {}, nullptr);
  return QUORATE_NEXT(timer_delete)(timer);
}

int setitimer(int which, const itimerval* setting, itimerval* before) noexcept {
  if (!AreAlarmsSimulated() || which != ITIMER_REAL || setting == nullptr)
    return QUORATE_NEXT(setitimer)(which, setting, before);
  const auto precise = [](timeval time) {
    return timespec{time.tv_sec, time.tv_usec * kMicrosecond};
  };
  const auto coarse = [](timespec time) {
    return timeval{time.tv_sec, time.tv_nsec / kMicrosecond};
  };
  itimerspec old = {};
  const int result = SetAlarm({.kind = AlarmKind::kInterval}, false,
                              {precise(setting->it_interval), precise(setting->it_value)}, &old);
  if (before != nullptr) *before = {coarse(old.it_interval), coarse(old.it_value)};
  return result;
}

unsigned alarm(unsigned seconds) noexcept {
  const itimerval setting{.it_interval = {}, .it_value = {seconds, 0}};
  itimerval before = {};
  setitimer(ITIMER_REAL, &setting, &before);
  return static_cast<unsigned>(before.it_value.tv_sec + (before.it_value.tv_usec > 0 ? 1 : 0));
}

}  // extern "C"

}  // namespace quorate::preload
