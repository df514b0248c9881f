#include "sim/programs/preload/alarms.h"

#include <pthread.h>
#include <semaphore.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include <algorithm>
#include <bit>
#include <cstring>
#include <utility>

#include "sim/programs/preload/timed_wait.h"

namespace quorate::preload {
namespace {

using Alarm = sim::ClockAlarm;
using enum Alarm::Kind;

struct Alarms {
  pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
  sem_t changed = {};
  bool has_thread = false;
};
Alarms alarms;
std::atomic<bool> has_expired_descriptors = false;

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

std::intptr_t IdOf(timer_t timer) { return std::bit_cast<std::intptr_t>(timer); }

// These two require the lock. nullptr: there is none, or no space for it.
Alarm* FindAlarm(Alarm::Kind kind, std::intptr_t id) {
  auto* const found = std::ranges::find_if(Page()->alarms, [&, self = getpid()](const Alarm& one) {
    return one.process == self && one.kind == kind && one.id == id;
  });
  return found == Page()->alarms.end() ? nullptr : found;
}

Alarm* FindOrAddAlarm(Alarm::Kind kind, std::intptr_t id) {
  if (Alarm* const known = FindAlarm(kind, id)) return known;
  for (Alarm& alarm : Page()->alarms) {
    if (std::int32_t free = 0; !alarm.process.compare_exchange_strong(free, getpid())) continue;
    alarm.kind = kind;
    alarm.id = id;
    alarm.deadline_ns = kNoDeadline;
    alarm.interval_ns = alarm.expirations = alarm.signal = 0;
    return &alarm;
  }
  return nullptr;
}

void RemoveAlarm(Alarm::Kind kind, std::intptr_t id) {
  if (!AreAlarmsSimulated()) return;
  const AlarmsLock lock;
  if (Alarm* const alarm = FindAlarm(kind, id)) alarm->process = 0;
}

// Those that measure CPU time are not.
bool IsSimulated(timer_t timer) {
  if (!AreAlarmsSimulated()) return false;
  const AlarmsLock lock;
  return FindAlarm(kPosix, IdOf(timer)) != nullptr;
}

// `ns`: 0 unsets it.
int SetRealTimer(Alarm::Kind kind, std::intptr_t id, long ns) {
  const itimerspec setting{.it_interval = {}, .it_value = {0, ns}};
  if (kind == kPosix)
    return QUORATE_NEXT(timer_settime)(std::bit_cast<timer_t>(id), 0, &setting, nullptr);
  if (kind == kDescriptor)
    return QUORATE_NEXT(timerfd_settime)(static_cast<int>(id), 0, &setting, nullptr);
  return ns == 0 ? 0 : kill(getpid(), SIGALRM);
}

// The process must not look idle before the kernel has noticed the expiry.
void StayBusyBriefly() {
  const std::int64_t end = RealTime(CLOCK_MONOTONIC) + 100 * kMicrosecond;
  while (RealTime(CLOCK_MONOTONIC) < end) {
  }
}

void Ring(Alarm& alarm) {
  const bool repeats = alarm.interval_ns > 0;
  const std::int64_t count = repeats ? 1 + (Now() - alarm.deadline_ns) / alarm.interval_ns : 1;
  alarm.deadline_ns = repeats ? alarm.deadline_ns + count * alarm.interval_ns : kNoDeadline;
  sigset_t pending;
  const bool overruns = alarm.signal != 0 && alarm.expirations > 0 && sigpending(&pending) == 0 &&
                        sigismember(&pending, alarm.signal) == 1;
  alarm.expirations = count + (overruns || alarm.kind == kDescriptor ? alarm.expirations : 0);
  if (alarm.kind == kDescriptor) has_expired_descriptors = true;
  if (SetRealTimer(alarm.kind, alarm.id, 1) != 0) alarm.process = 0;
  StayBusyBriefly();
}

// Returns the next deadline.
std::int64_t RingDueAlarms() {
  const AlarmsLock lock;
  std::int64_t next = kNoDeadline;
  for (const pid_t self = getpid(); Alarm & alarm : Page()->alarms) {
    if (alarm.process == self && alarm.deadline_ns <= Now()) Ring(alarm);
    if (alarm.process == self) next = std::min(next, alarm.deadline_ns);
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
    TimedWait wait(next, TimedWait::Slack::kNone);
    QUORATE_NEXT(sem_timedwait)(&alarms.changed, wait.timeout());
  }
}

// Requires: the lock, whose signal mask the thread inherits.
bool StartAlarmThread() {
  if (alarms.has_thread) return true;
  sem_init(&alarms.changed, 0, 0);
  pthread_t thread = {};
  alarms.has_thread = pthread_create(&thread, nullptr, RunAlarms, nullptr) == 0;
  return alarms.has_thread;
}

[[gnu::constructor]] void ResumeAlarmsAfterExec() {
  if (Page() == nullptr) return;
  if (!AreAlarmsSimulated()) PageOfRun().has_real_alarms = true;
  pthread_atfork(nullptr, nullptr, [] { alarms = {}; });
  const AlarmsLock lock;
  for (const pid_t self = getpid(); Alarm & alarm : Page()->alarms) {
    if (alarm.process != self) continue;
    if (alarm.kind == kDescriptor) has_expired_descriptors = true;
    if (alarm.kind == kPosix) {
      alarm.process = 0;
    } else if (alarm.deadline_ns != kNoDeadline) {
      StartAlarmThread();
    }
  }
}

itimerspec SettingOf(Alarm::Kind kind, std::intptr_t id) {
  const AlarmsLock lock;
  const Alarm* const alarm = FindAlarm(kind, id);
  if (alarm == nullptr || alarm->deadline_ns == kNoDeadline) return {};
  return {TimespecOf(alarm->interval_ns),
          TimespecOf(std::max(alarm->deadline_ns - Now(), kMicrosecond))};
}

int Fail(int error) {
  errno = error;
  return -1;
}

int SetAlarm(Alarm::Kind kind, std::intptr_t id, bool is_absolute, itimerspec setting,
             itimerspec* before) {
  if (!IsValid(&setting.it_value) || !IsValid(&setting.it_interval)) return Fail(EINVAL);
  if (before != nullptr) *before = SettingOf(kind, id);
  const AlarmsLock lock;
  if (SetRealTimer(kind, id, 0) != 0) return -1;
  const std::int64_t ns = NanosecondsOf(setting.it_value);
  Alarm* const alarm = ns == 0 ? FindAlarm(kind, id) : FindOrAddAlarm(kind, id);
  if (alarm == nullptr) return ns == 0 ? 0 : Fail(ENOMEM);
  if (!StartAlarmThread()) return Fail(ENOMEM);
  alarm->deadline_ns = ns == 0       ? kNoDeadline
                       : is_absolute ? DeadlineAt(&setting.it_value)
                                     : Now() + ns;
  alarm->interval_ns = NanosecondsOf(setting.it_interval);
  alarm->expirations = 0;
  if (alarm->deadline_ns <= Now()) Ring(*alarm);
  return sem_post(&alarms.changed);
}

itimerval InMicroseconds(const itimerspec& setting) {
  return {{setting.it_interval.tv_sec, setting.it_interval.tv_nsec / kMicrosecond},
          {setting.it_value.tv_sec, setting.it_value.tv_nsec / kMicrosecond}};
}

}  // namespace

void CountExpirations(int fd, void* count) {
  if (!has_expired_descriptors) return;
  const AlarmsLock lock;
  Alarm* const alarm = FindAlarm(kDescriptor, fd);
  const std::int64_t expirations = alarm == nullptr ? 0 : std::exchange(alarm->expirations, 0);
  // The timer may have been closed, and its number reused.
  if (itimerspec real; expirations > 0 && QUORATE_NEXT(timerfd_gettime)(fd, &real) == 0)
    std::memcpy(count, &expirations, sizeof(expirations));
}

extern "C" {

// A descriptor can have the number of one that was closed with its timer set.
int timerfd_create(clockid_t clock, int flags) noexcept {
  const int fd = QUORATE_NEXT(timerfd_create)(clock, flags);
  RemoveAlarm(kDescriptor, fd);
  return fd;
}

int timerfd_settime(int fd, int flags, const itimerspec* setting, itimerspec* before) noexcept {
  if (!AreAlarmsSimulated() || setting == nullptr)
    return QUORATE_NEXT(timerfd_settime)(fd, flags, setting, before);
  return SetAlarm(kDescriptor, fd, (flags & TFD_TIMER_ABSTIME) != 0, *setting, before);
}

int timerfd_gettime(int fd, itimerspec* out) noexcept {
  const int result = QUORATE_NEXT(timerfd_gettime)(fd, out);
  if (result == 0 && AreAlarmsSimulated()) *out = SettingOf(kDescriptor, fd);
  return result;
}

int timer_create(clockid_t clock, sigevent* event, timer_t* out) noexcept {
  const int result = QUORATE_NEXT(timer_create)(clock, event, out);
  if (result != 0 || !AreAlarmsSimulated() || StartOf(clock) < 0) return result;
  const AlarmsLock lock;
  Alarm* const alarm = FindOrAddAlarm(kPosix, IdOf(*out));
  if (alarm != nullptr && (event == nullptr || event->sigev_notify == SIGEV_SIGNAL))
    alarm->signal = event == nullptr ? SIGALRM : event->sigev_signo;
  return 0;
}

int timer_settime(timer_t timer, int flags, const itimerspec* setting,
                  itimerspec* before) noexcept {
  if (!IsSimulated(timer) || setting == nullptr)
    return QUORATE_NEXT(timer_settime)(timer, flags, setting, before);
  return SetAlarm(kPosix, IdOf(timer), (flags & TIMER_ABSTIME) != 0, *setting, before);
}

int timer_gettime(timer_t timer, itimerspec* out) noexcept {
  const int result = QUORATE_NEXT(timer_gettime)(timer, out);
  if (result == 0 && IsSimulated(timer)) *out = SettingOf(kPosix, IdOf(timer));
  return result;
}

int timer_getoverrun(timer_t timer) noexcept {
  const AlarmsLock lock;
  const Alarm* const alarm = Page() == nullptr ? nullptr : FindAlarm(kPosix, IdOf(timer));
  if (alarm == nullptr) return QUORATE_NEXT(timer_getoverrun)(timer);
  return static_cast<int>(std::clamp<std::int64_t>(alarm->expirations - 1, 0, INT32_MAX));
}

int timer_delete(timer_t timer) noexcept {
  RemoveAlarm(kPosix, IdOf(timer));
  return QUORATE_NEXT(timer_delete)(timer);
}

int setitimer(int which, const itimerval* setting, itimerval* before) noexcept {
  if (!AreAlarmsSimulated() || which != ITIMER_REAL)
    return QUORATE_NEXT(setitimer)(which, setting, before);
  const auto precise = [](timeval time) {
    return timespec{time.tv_sec, time.tv_usec * kMicrosecond};
  };
  const auto [interval, value] = setting == nullptr ? itimerval{} : *setting;
  itimerspec old = {};
  const int result = SetAlarm(kInterval, 0, false, {precise(interval), precise(value)}, &old);
  if (result == 0 && before != nullptr) *before = InMicroseconds(old);
  return result;
}

int getitimer(int which, itimerval* out) noexcept {
  const int result = QUORATE_NEXT(getitimer)(which, out);
  if (result == 0 && which == ITIMER_REAL && AreAlarmsSimulated())
    *out = InMicroseconds(SettingOf(kInterval, 0));
  return result;
}

unsigned alarm(unsigned seconds) noexcept {
  const itimerval setting{.it_interval = {}, .it_value = {seconds, 0}};
  itimerval before = {};
  setitimer(ITIMER_REAL, &setting, &before);
  // Linux rounds to the nearest second, but not to 0.
  const auto [left_s, left_us] = before.it_value;
  return static_cast<unsigned>(left_s + (left_us >= (left_s == 0 ? 1 : 500'000) ? 1 : 0));
}

useconds_t ualarm(useconds_t us, useconds_t interval_us) noexcept {
  const itimerval setting{.it_interval = {0, interval_us}, .it_value = {0, us}};
  itimerval before = {};
  if (setitimer(ITIMER_REAL, &setting, &before) != 0) return static_cast<useconds_t>(-1);
  return static_cast<useconds_t>(before.it_value.tv_sec * 1'000'000 + before.it_value.tv_usec);
}

}  // extern "C"

}  // namespace quorate::preload
