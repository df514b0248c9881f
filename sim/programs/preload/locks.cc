// Waits for other threads and for signals, and the system calls that runtimes make through `syscall`.
#include <linux/futex.h>
#include <mqueue.h>
#include <pthread.h>
#include <semaphore.h>
#include <sys/random.h>
#include <sys/sem.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <threads.h>
#include <unistd.h>

#include <array>
#include <cstdarg>

#include "sim/programs/preload/timed_wait.h"

namespace quorate::preload {
namespace {

// `call` takes the timeout for the real function.
template <class Call>
auto WaitUntil(std::int64_t deadline, const timespec* given, Call call) {
  if (deadline == kNoDeadline) return call(given);
  TimedWait wait(deadline);
  return wait.Run([&] { return call(wait.timeout()); });
}

template <class Call>
auto WaitUntil(const timespec* time, Call call) {
  return WaitUntil(DeadlineAt(time), time, call);
}

template <class Pointer>
Pointer* AsPointer(long argument) {
  return reinterpret_cast<Pointer*>(argument);  // NOLINT(performance-no-int-to-ptr)
}

}  // namespace

extern "C" {

int pthread_cond_timedwait(pthread_cond_t* condition, pthread_mutex_t* mutex,
                           const timespec* time) {
  return WaitUntil(
      time, [&](auto at) { return QUORATE_NEXT(pthread_cond_timedwait)(condition, mutex, at); });
}

int pthread_cond_clockwait(pthread_cond_t* condition, pthread_mutex_t* mutex, clockid_t clock,
                           const timespec* time) {
  return WaitUntil(time, [&](auto at) {
    return QUORATE_NEXT(pthread_cond_clockwait)(condition, mutex, clock, at);
  });
}

int pthread_mutex_timedlock(pthread_mutex_t* mutex, const timespec* time) noexcept {
  return WaitUntil(time, [&](auto at) { return QUORATE_NEXT(pthread_mutex_timedlock)(mutex, at); });
}

int pthread_mutex_clocklock(pthread_mutex_t* mutex, clockid_t clock,
                            const timespec* time) noexcept {
  return WaitUntil(
      time, [&](auto at) { return QUORATE_NEXT(pthread_mutex_clocklock)(mutex, clock, at); });
}

int pthread_rwlock_timedrdlock(pthread_rwlock_t* lock, const timespec* time) noexcept {
  return WaitUntil(time,
                   [&](auto at) { return QUORATE_NEXT(pthread_rwlock_timedrdlock)(lock, at); });
}

int pthread_rwlock_timedwrlock(pthread_rwlock_t* lock, const timespec* time) noexcept {
  return WaitUntil(time,
                   [&](auto at) { return QUORATE_NEXT(pthread_rwlock_timedwrlock)(lock, at); });
}

int pthread_rwlock_clockrdlock(pthread_rwlock_t* lock, clockid_t clock,
                               const timespec* time) noexcept {
  return WaitUntil(
      time, [&](auto at) { return QUORATE_NEXT(pthread_rwlock_clockrdlock)(lock, clock, at); });
}

int pthread_rwlock_clockwrlock(pthread_rwlock_t* lock, clockid_t clock,
                               const timespec* time) noexcept {
  return WaitUntil(
      time, [&](auto at) { return QUORATE_NEXT(pthread_rwlock_clockwrlock)(lock, clock, at); });
}

int pthread_timedjoin_np(pthread_t thread, void** result, const timespec* time) {
  return WaitUntil(time,
                   [&](auto at) { return QUORATE_NEXT(pthread_timedjoin_np)(thread, result, at); });
}

int pthread_clockjoin_np(pthread_t thread, void** result, clockid_t clock, const timespec* time) {
  return WaitUntil(
      time, [&](auto at) { return QUORATE_NEXT(pthread_clockjoin_np)(thread, result, clock, at); });
}

int cnd_timedwait(cnd_t* condition, mtx_t* mutex, const timespec* time) {
  return WaitUntil(time,
                   [&](auto at) { return QUORATE_NEXT(cnd_timedwait)(condition, mutex, at); });
}

int mtx_timedlock(mtx_t* mutex, const timespec* time) {
  return WaitUntil(time, [&](auto at) { return QUORATE_NEXT(mtx_timedlock)(mutex, at); });
}

ssize_t mq_timedreceive(mqd_t queue, char* out, std::size_t size, unsigned* priority,
                        const timespec* time) {
  return WaitUntil(
      time, [&](auto at) { return QUORATE_NEXT(mq_timedreceive)(queue, out, size, priority, at); });
}

int mq_timedsend(mqd_t queue, const char* bytes, std::size_t size, unsigned priority,
                 const timespec* time) {
  return WaitUntil(
      time, [&](auto at) { return QUORATE_NEXT(mq_timedsend)(queue, bytes, size, priority, at); });
}

int semtimedop(int set, sembuf* operations, std::size_t count, const timespec* span) noexcept {
  return WaitUntil(DeadlineIn(span), span, [&](auto left) {
    return QUORATE_NEXT(semtimedop)(set, operations, count, left);
  });
}

int sem_timedwait(sem_t* semaphore, const timespec* time) {
  return WaitUntil(time, [&](auto at) { return QUORATE_NEXT(sem_timedwait)(semaphore, at); });
}

int sem_clockwait(sem_t* semaphore, clockid_t clock, const timespec* time) {
  return WaitUntil(time,
                   [&](auto at) { return QUORATE_NEXT(sem_clockwait)(semaphore, clock, at); });
}

int sigtimedwait(const sigset_t* set, siginfo_t* info, const timespec* span) {
  const std::int64_t deadline = DeadlineIn(span);
  sigset_t others = *set;
  if (deadline != kNoDeadline) sigdelset(&others, sim::kClockSignal);
  return WaitUntil(deadline, span,
                   [&](auto left) { return QUORATE_NEXT(sigtimedwait)(&others, info, left); });
}

// Like the real one, it passes on six arguments, however many there are.
long syscall(long number, ...) noexcept {
  std::array<long, 6> a = {};
  va_list list;
  va_start(list, number);
  for (long& argument : a) argument = va_arg(list, long);
  va_end(list);
  const auto next = QUORATE_NEXT(syscall);
  const int operation = static_cast<int>(a[1]) & FUTEX_CMD_MASK;
  if (number == SYS_futex && (operation == FUTEX_WAIT || operation == FUTEX_WAIT_BITSET)) {
    const auto* const given = AsPointer<const timespec>(a[3]);
    return WaitUntil(
        operation == FUTEX_WAIT ? DeadlineIn(given) : DeadlineAt(given), given,
        [&](auto timeout) { return next(number, a[0], a[1], a[2], timeout, a[4], a[5]); });
  }
  if (number == SYS_getrandom && Page() != nullptr)
    return getrandom(AsPointer<void>(a[0]), static_cast<std::size_t>(a[1]), 0);
  if (number == SYS_clock_gettime && Page() != nullptr)
    return clock_gettime(static_cast<clockid_t>(a[0]), AsPointer<timespec>(a[1]));
  if (number == SYS_gettimeofday && Page() != nullptr)
    return gettimeofday(AsPointer<timeval>(a[0]), AsPointer<void>(a[1]));
  if (number == SYS_nanosleep && Page() != nullptr)
    return nanosleep(AsPointer<timespec>(a[0]), AsPointer<timespec>(a[1]));
  if (number == SYS_statx && Page() != nullptr)
    return statx(static_cast<int>(a[0]), AsPointer<char>(a[1]), static_cast<int>(a[2]),
                 static_cast<unsigned>(a[3]), AsPointer<struct statx>(a[4]));
  return next(number, a[0], a[1], a[2], a[3], a[4], a[5]);
}

}  // extern "C"

}  // namespace quorate::preload
