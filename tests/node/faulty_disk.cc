// Preloaded into a node: makes chosen file calls fail, or return wrong bytes. It changes no stored byte.
// FAULTY_DISK names a file that holds a `Control`, which faulty_cluster.py changes while the node runs.
// If FAULTY_DISK_TRACE names a file, each matching call is appended to it.
//
// The hooks are declared without the C library's headers, which would rename or inline some of them.
#include <dlfcn.h>
#include <fnmatch.h>
#include <linux/fcntl.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/types.h>

#include <cerrno>
#include <cstdint>
#include <cstring>

// NOLINTBEGIN(readability-inconsistent-declaration-parameter-name,readability-identifier-naming)
extern "C" {
long syscall(long number, ...) noexcept;
char* getenv(const char* name) noexcept;
int snprintf(char* text, size_t size, const char* format, ...) noexcept;
int fileno(void* stream) noexcept;
int dirfd(void* directory) noexcept;
}

namespace {

// A fault is an errno or one of these.
constexpr int kZeros = -1;
constexpr int kGarbage = -2;
constexpr int kShort = -3;  // the file seems to end here
constexpr int kWrongBit = -4;

struct Control {
  std::int32_t is_armed;
  std::int32_t fired;
  std::int32_t seen;   // matching calls
  std::int32_t first;  // those numbered [first, end) fail
  std::int32_t end;
  std::int32_t fault;
  char calls[256];  // patterns for fnmatch
  char paths[1024];
};

Control* control = nullptr;
long trace = -1;
thread_local void* failed_stream = nullptr;

__attribute__((constructor)) void Attach() {
  if (const char* const path = getenv("FAULTY_DISK_TRACE"))
    trace = syscall(SYS_openat, AT_FDCWD, path, O_WRONLY | O_CREAT | O_APPEND, 0600);
  const auto fd = static_cast<int>(syscall(SYS_openat, AT_FDCWD, getenv("FAULTY_DISK"), O_RDWR));
  if (fd < 0) return;
  control = static_cast<Control*>(
      mmap(nullptr, sizeof(Control), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0));
  syscall(SYS_close, fd);
}

bool IsArmedFor(const char* call) {
  return control != nullptr && __atomic_load_n(&control->is_armed, __ATOMIC_ACQUIRE) != 0 &&
         fnmatch(control->calls, call, FNM_EXTMATCH) == 0;
}

// 0: none. Sets errno for an error.
int FaultOf(const char* call, const char* path) {
  if (!IsArmedFor(call) || fnmatch(control->paths, path, FNM_EXTMATCH) != 0) return 0;
  if (trace >= 0) {
    char line[1100];
    syscall(SYS_write, trace, line, snprintf(line, sizeof(line), "%s %.1024s\n", call, path));
  }
  const int number = __atomic_fetch_add(&control->seen, 1, __ATOMIC_RELAXED);
  if (number < control->first || number >= control->end) return 0;
  __atomic_fetch_add(&control->fired, 1, __ATOMIC_RELAXED);
  if (control->fault > 0) errno = control->fault;
  return control->fault;
}

int FaultOf(const char* call, int fd) {
  if (!IsArmedFor(call)) return 0;
  char link[32];
  char path[1024] = {};
  snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
  syscall(SYS_readlinkat, AT_FDCWD, link, path, sizeof(path) - 1);
  return FaultOf(call, path);
}

const char* KindOfOpen(int flags) {
  if ((flags & O_CREAT) != 0) return "create";
  return (flags & O_ACCMODE) == O_RDONLY ? "open" : "openrw";
}

// Distorts the `size` bytes that were read, and returns the result of the call.
ssize_t FinishRead(int fd, char* bytes, ssize_t size) {
  const int fault = size > 0 ? FaultOf("read", fd) : 0;
  if (fault > 0) return -1;
  if (fault == kZeros) std::memset(bytes, 0, static_cast<size_t>(size));
  for (ssize_t at = 0; fault == kGarbage && at < size; ++at)
    bytes[at] = static_cast<char>((at + 1) * 2654435761 >> 13);
  if (fault == kWrongBit) {
    ssize_t used = size;  // most of a segment is empty
    while (used > 0 && bytes[used - 1] == 0) --used;
    bytes[used / 2] ^= 1;
  }
  return fault == kShort ? 0 : size;
}

size_t FinishStreamRead(void* stream, char* bytes, size_t unit, size_t count) {
  const ssize_t size = FinishRead(fileno(stream), bytes, static_cast<ssize_t>(unit * count));
  failed_stream = size < 0 ? stream : nullptr;
  return size > 0 ? count : 0;
}

}  // namespace

// NOLINTBEGIN(bugprone-macro-parentheses): the arguments are types and lists
// Defines the function `name`, whose `result` may call `real`.
#define HOOK(Type, name, parameters, result)                                            \
  extern "C" Type name##_hook parameters __asm__(#name);                                \
  Type name##_hook parameters {                                                         \
    static void* next = nullptr;                                                        \
    if (__atomic_load_n(&next, __ATOMIC_RELAXED) == nullptr)                            \
      __atomic_store_n(&next, dlsym(RTLD_NEXT, #name), __ATOMIC_RELAXED);               \
    const auto real =                                                                   \
        reinterpret_cast<Type(*) parameters>(__atomic_load_n(&next, __ATOMIC_RELAXED)); \
    return result;                                                                      \
  }
#define HOOK64(Type, name, parameters, result) \
  HOOK(Type, name, parameters, result) HOOK(Type, name##64, parameters, result)
// NOLINTEND(bugprone-macro-parentheses)

using Path = const char*;

HOOK64(int, open, (Path path, int flags, unsigned mode),
       FaultOf(KindOfOpen(flags), path) ? -1 : real(path, flags, mode))
HOOK64(int, openat, (int at, Path path, int flags, unsigned mode),
       FaultOf(KindOfOpen(flags), path) ? -1 : real(at, path, flags, mode))
HOOK64(void*, fopen, (Path path, const char* mode),
       FaultOf(*mode == 'r' ? "open" : "create", path) ? nullptr : real(path, mode))
HOOK(void*, opendir, (Path path), FaultOf("open", path) ? nullptr : real(path))
HOOK64(void*, readdir, (void* entries), FaultOf("list", dirfd(entries)) ? nullptr : real(entries))

HOOK(ssize_t, read, (int fd, char* to, size_t size), FinishRead(fd, to, real(fd, to, size)))
HOOK64(ssize_t, pread, (int fd, char* to, size_t size, off_t at),
       FinishRead(fd, to, real(fd, to, size, at)))
HOOK(size_t, fread, (char* to, size_t unit, size_t count, void* stream),
     FinishStreamRead(stream, to, unit, real(to, unit, count, stream)))
HOOK(size_t, fread_unlocked, (char* to, size_t unit, size_t count, void* stream),
     FinishStreamRead(stream, to, unit, real(to, unit, count, stream)))
HOOK(int, ferror, (void* stream), stream == failed_stream ? 1 : real(stream))
HOOK(int, feof, (void* stream), stream == failed_stream ? 0 : real(stream))

HOOK(ssize_t, write, (int fd, const char* from, size_t size),
     FaultOf("write", fd) ? -1 : real(fd, from, size))
HOOK64(ssize_t, pwrite, (int fd, const char* from, size_t size, off_t at),
       FaultOf("write", fd) ? -1 : real(fd, from, size, at))
HOOK(int, fsync, (int fd), FaultOf("sync", fd) ? -1 : real(fd))
HOOK(int, fdatasync, (int fd), FaultOf("sync", fd) ? -1 : real(fd))
// Without flags, it does not reach the file system.
HOOK(int, sync_file_range, (int fd, off_t at, off_t size, unsigned flags),
     flags != 0 && FaultOf("sync", fd) ? -1 : real(fd, at, size, flags))
HOOK64(int, posix_fallocate, (int fd, off_t at, off_t size),
       FaultOf("resize", fd) ? errno : real(fd, at, size))
HOOK64(int, ftruncate, (int fd, off_t size), FaultOf("resize", fd) ? -1 : real(fd, size))
HOOK64(int, truncate, (Path path, off_t size), FaultOf("resize", path) ? -1 : real(path, size))
// A failed close releases the descriptor too.
HOOK(int, close, (int fd), FaultOf("close", fd) ? (real(fd), -1) : real(fd))

HOOK(int, mkdir, (Path path, unsigned mode), FaultOf("create", path) ? -1 : real(path, mode))
HOOK(int, rename, (Path from, Path to), FaultOf("rename", to) ? -1 : real(from, to))
HOOK(int, link, (Path from, Path to), FaultOf("link", to) ? -1 : real(from, to))
HOOK(int, unlink, (Path path), FaultOf("remove", path) ? -1 : real(path))
HOOK(int, remove, (Path path), FaultOf("remove", path) ? -1 : real(path))
HOOK(int, rmdir, (Path path), FaultOf("remove", path) ? -1 : real(path))

HOOK64(int, stat, (Path path, void* to), FaultOf("stat", path) ? -1 : real(path, to))
HOOK64(int, lstat, (Path path, void* to), FaultOf("stat", path) ? -1 : real(path, to))
HOOK64(int, fstat, (int fd, void* to), FaultOf("stat", fd) ? -1 : real(fd, to))
// A C++ library that was built against glibc 2.32 or older calls these instead. `dlsym` does not find them in a newer one.
extern "C" int OldStat(int layout, Path path, void* to) __asm__("__xstat");
extern "C" int OldLstat(int layout, Path path, void* to) __asm__("__lxstat");
extern "C" int OldFstat(int layout, int fd, void* to) __asm__("__fxstat");
int OldStat(int /*layout*/, Path path, void* to) { return stat_hook(path, to); }
int OldLstat(int /*layout*/, Path path, void* to) { return lstat_hook(path, to); }
int OldFstat(int /*layout*/, int fd, void* to) { return fstat_hook(fd, to); }
HOOK64(int, statvfs, (Path path, void* to), FaultOf("stat", path) ? -1 : real(path, to))
HOOK(int, access, (Path path, int mode), FaultOf("stat", path) ? -1 : real(path, mode))
HOOK(int, flock, (int fd, int how), FaultOf("lock", fd) ? -1 : real(fd, how))
HOOK64(int, fcntl, (int fd, int command, void* argument),
       command == F_SETLK && FaultOf("lock", fd) ? -1 : real(fd, command, argument))
// NOLINTEND(readability-inconsistent-declaration-parameter-name,readability-identifier-naming)
