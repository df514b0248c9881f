#include "sim/programs/preload/files.h"

#include <fcntl.h>
#include <stdio_ext.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/time.h>
#include <unistd.h>
#include <utime.h>

#include <cerrno>
#include <cstdarg>
#include <string_view>

#include "sim/programs/preload/timed_wait.h"

namespace quorate::preload {
namespace {

// Two changes within one tick of the kernel get the same stamp, so a stamp alone does not show the second.
enum class Change : std::uint8_t { kUnknown, kWritten, kTimesSet };

sim::FileDates& DatesOf(dev_t device, ino_t inode) {
  constexpr std::size_t kMaxProbes = 64;
  auto& files = PageOfRun().files;
  const std::uint64_t id = (inode ^ (device << 40)) * 0x9e3779b97f4a7c15;
  for (std::size_t probe = 0;; ++probe) {
    sim::FileDates& file = files[((id >> 40) + probe) % files.size()];
    std::uint64_t owner = probe == kMaxProbes ? file.id.load() : 0;
    if (file.id.compare_exchange_strong(owner, id) || owner == id) return file;
  }
}

// `stamps`: the status change, the modification, and then any others.
template <class Time>
void Translate(dev_t device, ino_t inode, std::initializer_list<Time*> stamps, Change change) {
  const auto ns_of = [](const Time* time) { return NanosecondsOf({time->tv_sec, time->tv_nsec}); };
  const std::int64_t changed_ns = ns_of(*stamps.begin());
  for (std::size_t i = 0; i < stamps.size() && changed_ns >= PageOfRun().real_start_ns; ++i) {
    Time* const time = stamps.begin()[i];
    const std::int64_t real_ns = ns_of(time);
    if (real_ns < PageOfRun().real_start_ns || real_ns > RealTime(CLOCK_REALTIME)) continue;
    sim::FileDates::Stamp& known = DatesOf(device, inode).stamps[i];
    const bool is_latest = real_ns == changed_ns;
    if (known.real_ns != real_ns || (change != Change::kUnknown && is_latest && i < 2)) {
      const bool is_given = change == Change::kTimesSet && !is_latest;
      // Rounded down, or a new file would lie in the future of a clock in milliseconds.
      const std::int64_t now_ns = StartOf(CLOCK_REALTIME) + Now() / kMillisecond * kMillisecond;
      known.shown_ns = is_given ? real_ns : now_ns;
      known.real_ns = real_ns;
    }
    time->tv_sec = known.shown_ns / kSecond;
    time->tv_nsec = static_cast<decltype(time->tv_nsec)>(known.shown_ns % kSecond);
  }
}

void Translate(struct statx& file, Change change) {
  if (S_ISSOCK(file.stx_mode) || S_ISFIFO(file.stx_mode)) return;
  Translate(makedev(file.stx_dev_major, file.stx_dev_minor), file.stx_ino,
            {&file.stx_ctime, &file.stx_mtime, &file.stx_atime, &file.stx_btime}, change);
}

// These return `result`, which is that of the call before them.

int Translated(int result, struct stat* file) {
  if (result == 0 && Page() != nullptr && !S_ISSOCK(file->st_mode) && !S_ISFIFO(file->st_mode))
    Translate(file->st_dev, file->st_ino, {&file->st_ctim, &file->st_mtim, &file->st_atim},
              Change::kUnknown);
  return result;
}

int Noted(int result, Change change, int fd, const char* path = "", int flags = 0) {
  const int saved = errno;
  struct statx file = {};
  if (result >= 0 && Page() != nullptr &&
      QUORATE_NEXT(statx)(fd, path, flags | AT_EMPTY_PATH, STATX_ALL, &file) == 0)
    Translate(file, change);
  errno = saved;
  return result;
}

// Without this file, Abseil measures the processor's frequency when a mutex is first contended. On the simulated clock that
// sleeps for 255 ms, in whichever thread has lost a race, so Node.js would not repeat a run.
constexpr std::string_view kFrequencyFile = "/sys/devices/system/cpu/cpu0/tsc_freq_khz";

int OpenFrequencyFile() {
  constexpr std::string_view kText = "3000000\n";
  const int fd = memfd_create("tsc_freq_khz", MFD_CLOEXEC);
  if (fd >= 0) QUORATE_NEXT(pwrite)(fd, kText.data(), kText.size(), 0);
  return fd;
}

int Open(int directory, const char* path, int flags, va_list rest) {
  const bool creates = (flags & O_CREAT) != 0 || (flags & O_TMPFILE) == O_TMPFILE;
  const int fd = QUORATE_NEXT(openat)(directory, path, flags, creates ? va_arg(rest, mode_t) : 0);
  if (fd < 0 && errno == ENOENT && Page() != nullptr && path == kFrequencyFile)
    return OpenFrequencyFile();
  if ((flags & (O_TRUNC | O_EXCL)) != 0) return Noted(fd, Change::kWritten, fd);
  return creates ? Noted(fd, Change::kUnknown, fd) : fd;
}

}  // namespace

void NoteWrite(int fd) { Noted(0, Change::kWritten, fd); }

extern "C" {

int statx(int directory, const char* path, int flags, unsigned mask, struct statx* out) noexcept {
  const int result = QUORATE_NEXT(statx)(directory, path, flags, mask | STATX_CTIME, out);
  if (result == 0 && Page() != nullptr) Translate(*out, Change::kUnknown);
  return result;
}

int fstatat(int directory, const char* path, struct stat* out, int flags) noexcept {
  return Translated(QUORATE_NEXT(fstatat)(directory, path, out, flags), out);
}
int stat(const char* path, struct stat* out) noexcept { return fstatat(AT_FDCWD, path, out, 0); }
int lstat(const char* path, struct stat* out) noexcept {
  return fstatat(AT_FDCWD, path, out, AT_SYMLINK_NOFOLLOW);
}
int fstat(int fd, struct stat* out) noexcept {
  return Translated(QUORATE_NEXT(fstat)(fd, out), out);
}

// What programs call instead if they were built for glibc before 2.33.
int __xstat(int /*version*/, const char* path, struct stat* out) { return stat(path, out); }
int __lxstat(int /*version*/, const char* path, struct stat* out) { return lstat(path, out); }
int __fxstat(int /*version*/, int fd, struct stat* out) { return fstat(fd, out); }
int __fxstatat(int /*version*/, int directory, const char* path, struct stat* out, int flags) {
  return fstatat(directory, path, out, flags);
}

int openat(int directory, const char* path, int flags, ...) {
  va_list rest;
  va_start(rest, flags);
  const int fd = Open(directory, path, flags, rest);
  va_end(rest);
  return fd;
}

int open(const char* path, int flags, ...) {
  va_list rest;
  va_start(rest, flags);
  const int fd = Open(AT_FDCWD, path, flags, rest);
  va_end(rest);
  return fd;
}

int close(int fd) { return QUORATE_NEXT(close)(Noted(fd, Change::kUnknown, fd)); }

ssize_t pwrite(int fd, const void* bytes, std::size_t size, off_t offset) {
  const ssize_t written = QUORATE_NEXT(pwrite)(fd, bytes, size, offset);
  if (written > 0) NoteWrite(fd);
  return written;
}

int fflush(FILE* file) {
  if (file == nullptr) return QUORATE_NEXT(fflush)(file);
  const Change change = __fpending(file) > 0 ? Change::kWritten : Change::kUnknown;
  return Noted(QUORATE_NEXT(fflush)(file), change, file->_fileno);
}

int fclose(FILE* file) {
  const int flushed = __fwriting(file) != 0 ? fflush(file) : 0;
  const int closed = QUORATE_NEXT(fclose)(file);
  return closed != 0 ? closed : flushed;
}

int mkdir(const char* path, mode_t mode) noexcept {
  return Noted(QUORATE_NEXT(mkdir)(path, mode), Change::kWritten, AT_FDCWD, path);
}

int utimensat(int directory, const char* path, const timespec times[2], int flags) noexcept {
  return Noted(QUORATE_NEXT(utimensat)(directory, path, times, flags), Change::kTimesSet, directory,
               path, flags);
}
int futimens(int fd, const timespec times[2]) noexcept {
  return Noted(QUORATE_NEXT(futimens)(fd, times), Change::kTimesSet, fd);
}
int futimes(int fd, const timeval times[2]) noexcept {
  return Noted(QUORATE_NEXT(futimes)(fd, times), Change::kTimesSet, fd);
}
int utimes(const char* path, const timeval times[2]) noexcept {
  return Noted(QUORATE_NEXT(utimes)(path, times), Change::kTimesSet, AT_FDCWD, path);
}
int utime(const char* path, const utimbuf* times) noexcept {
  return Noted(QUORATE_NEXT(utime)(path, times), Change::kTimesSet, AT_FDCWD, path);
}

}  // extern "C"

// On a 64-bit system, these have a second name.
asm(R"(.irp name, stat, lstat, fstat, fstatat, __xstat, __lxstat, __fxstat, __fxstatat, open, openat, pwrite
       .globl \name\()64
       .set \name\()64, \name
       .endr)");

}  // namespace quorate::preload
