// Clocks, sleeps and random bytes.
#include <sys/random.h>
#include <sys/time.h>
#include <sys/times.h>
#include <threads.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>

#include "sim/programs/preload/timed_wait.h"

namespace quorate::preload {
namespace {

// A thread's readings of the clock since the time last moved for another reason than these.
struct Spin {
  std::int64_t at_ns;
  std::int64_t readings;
};
[[gnu::tls_model("initial-exec")]] thread_local Spin spin;

// The simulation stands still while a program computes. So a thread sleeps when readings have moved the clock too far ahead
// of it, and for longer and longer if it seems to wait for the clock.
void LetSimulationCatchUp() {
  constexpr std::int64_t kMaxLeadNs = 2 * kMillisecond;
  constexpr std::int64_t kReadingsBeforeFirstSleep = 100'000;
  constexpr std::int64_t kReadingsBetweenSleeps = 1'000;
  constexpr std::int64_t kSleepNsPerReading = 100;
  if (const std::int64_t now = PageOfRun().now_ns; spin.at_ns != now) spin = {now, 0};
  const std::int64_t excess = ++spin.readings - kReadingsBeforeFirstSleep;
  const bool spins = excess > 0 && excess % kReadingsBetweenSleeps == 0;
  if (!spins && Now() - spin.at_ns < kMaxLeadNs) return;
  SleepUntil(DeadlineIn(spins ? excess * kSleepNsPerReading : kMicrosecond));
  spin.at_ns = PageOfRun().now_ns;
}

std::int64_t ReadClock(clockid_t clock) {
  // Dates are often kept in microseconds. Runtimes read the monotonic clock far more often.
  const std::int64_t step_ns = StartOf(clock) == StartOf(CLOCK_REALTIME) ? kMicrosecond : 50;
  LetSimulationCatchUp();
  for (std::int64_t last = PageOfRun().last_reading_ns;;) {
    const std::int64_t next = std::max<std::int64_t>(last, PageOfRun().now_ns) + step_ns;
    if (PageOfRun().last_reading_ns.compare_exchange_weak(last, next)) return StartOf(clock) + next;
  }
}

// Returns an error number.
int Sleep(std::int64_t deadline, timespec* left) {
  if (SleepUntil(deadline)) return 0;
  if (left != nullptr) *left = TimeLeft(deadline);
  return EINTR;
}

// SplitMix64. All processes of a program draw from one sequence, so none repeats another's bytes.
void FillRandom(void* buffer, std::size_t size) {
  constexpr std::size_t kWord = sizeof(std::uint64_t);
  std::uint64_t number = Page()->random_words.fetch_add(size / kWord + 1);
  for (std::size_t at = 0; at < size; at += kWord) {
    std::uint64_t bits = Page()->random_seed + ++number * 0x9e3779b97f4a7c15;
    bits = (bits ^ (bits >> 30)) * 0xbf58476d1ce4e5b9;
    bits = (bits ^ (bits >> 27)) * 0x94d049bb133111eb;
    bits ^= bits >> 31;
    std::memcpy(static_cast<char*>(buffer) + at, &bits, std::min(kWord, size - at));
  }
}

}  // namespace

extern "C" {

int clock_gettime(clockid_t clock, timespec* out) noexcept {
  if (Page() == nullptr || StartOf(clock) < 0) return QUORATE_NEXT(clock_gettime)(clock, out);
  *out = TimespecOf(ReadClock(clock));
  return 0;
}

int gettimeofday(timeval* out, void* zone) noexcept {
  const int result = QUORATE_NEXT(gettimeofday)(out, zone);
  // The header promises that it is not null, but the system call allows that.
  timeval* const volatile given = out;
  if (Page() == nullptr || given == nullptr) return result;
  const std::int64_t ns = ReadClock(CLOCK_REALTIME);
  *out = {.tv_sec = ns / kSecond, .tv_usec = ns % kSecond / kMicrosecond};
  return result;
}

time_t time(time_t* out) noexcept {
  if (Page() == nullptr) return QUORATE_NEXT(time)(out);
  const time_t seconds = ReadClock(CLOCK_REALTIME) / kSecond;
  if (out != nullptr) *out = seconds;
  return seconds;
}

int timespec_get(timespec* out, int base) noexcept {
  if (base != TIME_UTC) return QUORATE_NEXT(timespec_get)(out, base);
  return clock_gettime(CLOCK_REALTIME, out) == 0 ? base : 0;
}

clock_t times(tms* out) noexcept {
  const clock_t real = QUORATE_NEXT(times)(out);
  return Page() == nullptr ? real : ReadClock(CLOCK_MONOTONIC) / (kSecond / sysconf(_SC_CLK_TCK));
}

int clock_nanosleep(clockid_t clock, int flags, const timespec* when, timespec* left) {
  const bool is_absolute = (flags & TIMER_ABSTIME) != 0;
  const std::int64_t deadline = is_absolute ? DeadlineAt(when) : DeadlineIn(when);
  if (deadline == kNoDeadline || StartOf(clock) < 0)
    return QUORATE_NEXT(clock_nanosleep)(clock, flags, when, left);
  // Some clocks can only be read.
  const timespec past = {};
  if (clock != CLOCK_MONOTONIC && clock != CLOCK_REALTIME &&
      QUORATE_NEXT(clock_nanosleep)(clock, TIMER_ABSTIME, &past, nullptr) == ENOTSUP)
    return ENOTSUP;
  return Sleep(deadline, is_absolute ? nullptr : left);
}

int nanosleep(const timespec* span, timespec* left) {
  const int error = clock_nanosleep(CLOCK_MONOTONIC, 0, span, left);
  if (error != 0) errno = error;
  return error == 0 ? 0 : -1;
}

int thrd_sleep(const timespec* span, timespec* left) {
  const int error = clock_nanosleep(CLOCK_REALTIME, 0, span, left);
  return error == 0 ? 0 : error == EINTR ? -1 : -2;
}

int usleep(useconds_t us) {
  const timespec span = TimespecOf(us * kMicrosecond);
  return nanosleep(&span, nullptr);
}

unsigned sleep(unsigned seconds) {
  timespec span = TimespecOf(seconds * kSecond);
  return nanosleep(&span, &span) == 0 ? 0 : static_cast<unsigned>(span.tv_sec);
}

ssize_t getrandom(void* buffer, std::size_t size, unsigned flags) {
  const ssize_t got = QUORATE_NEXT(getrandom)(buffer, size, flags);
  if (got >= 0 && Page() != nullptr) FillRandom(buffer, static_cast<std::size_t>(got));
  return got;
}

int getentropy(void* buffer, std::size_t size) {
  const int result = QUORATE_NEXT(getentropy)(buffer, size);
  if (result == 0 && Page() != nullptr) FillRandom(buffer, size);
  return result;
}

}  // extern "C"

}  // namespace quorate::preload
