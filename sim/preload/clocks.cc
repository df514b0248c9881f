// Clocks, sleeps and random bytes.
#include <sys/random.h>
#include <sys/time.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>

#include "sim/preload/timed_wait.h"

namespace quorate::preload {
namespace {

// A thread's readings of the clock since the time last moved for another reason than these.
struct Spin {
  std::int64_t since_ns;
  std::int64_t at_ns;
  std::uint32_t readings;
};
[[gnu::tls_model("initial-exec")]] thread_local Spin spin;

// Time stands still while a program computes, so a loop that waits for the clock has to be put to sleep.
std::int64_t ReadClock(clockid_t clock) {
  constexpr std::uint32_t kReadingsBeforeFirstSleep = 100'000;
  constexpr std::uint32_t kReadingsBetweenSleeps = 1'000;
  if (const std::int64_t now = Now(); spin.at_ns != now) spin = {now, now, 0};
  if (++spin.readings == kReadingsBeforeFirstSleep) {
    SleepUntil(DeadlineIn(std::max(kMillisecond, (spin.at_ns - spin.since_ns) / 32)));
    spin.at_ns = Now();
    spin.readings -= kReadingsBetweenSleeps;
  }
  return StartOf(clock) + spin.at_ns;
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

int clock_nanosleep(clockid_t clock, int flags, const timespec* when, timespec* left) {
  const bool is_absolute = (flags & TIMER_ABSTIME) != 0;
  const std::int64_t deadline = is_absolute ? DeadlineAt(when) : DeadlineIn(when);
  if (deadline == kNoDeadline || StartOf(clock) < 0)
    return QUORATE_NEXT(clock_nanosleep)(clock, flags, when, left);
  return Sleep(deadline, is_absolute ? nullptr : left);
}

int nanosleep(const timespec* span, timespec* left) {
  const int error = clock_nanosleep(CLOCK_MONOTONIC, 0, span, left);
  if (error != 0) errno = error;
  return error == 0 ? 0 : -1;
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
  if (Page() == nullptr) return QUORATE_NEXT(getrandom)(buffer, size, flags);
  FillRandom(buffer, size);
  return static_cast<ssize_t>(size);
}

int getentropy(void* buffer, std::size_t size) {
  if (Page() == nullptr) return QUORATE_NEXT(getentropy)(buffer, size);
  FillRandom(buffer, size);
  return 0;
}

}  // extern "C"

}  // namespace quorate::preload
