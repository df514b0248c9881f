// Preloaded into a node. While the symbolic link named by HUNG_DISK exists, calls on every path
// that contains its target hang. A call that hangs creates the link `$HUNG_DISK.CALL`.
// Likewise, the link named by SLOW_DISK makes syncs take longer (SLOW_DISK_MS, or 100), and that named by HUNG_READS makes reads hang.
// HUNG_DELETES does the same for deletions.
// FAILING_READS makes reads fail with EIO; if its target is a file, those of that file under any name.
// FAILING_COMPACTIONS does the same for the syncs of the threads that compact the state store.
#include <dlfcn.h>
#include <pthread.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <string>

namespace {

std::string TargetOf(const std::string& link) {
  char target[4096];
  const ssize_t size = readlink(link.c_str(), target, sizeof(target));
  return size > 0 ? std::string(target, static_cast<std::size_t>(size)) : "";
}

void HangOn(const char* call, const char* path, const char* variable = "HUNG_DISK") {
  constexpr useconds_t kPollUs = 20'000;
  const char* const link = std::getenv(variable);
  if (link == nullptr) return;
  for (std::string part = TargetOf(link); !part.empty(); part = TargetOf(link)) {
    if (std::strstr(path, part.c_str()) == nullptr) return;
    [[maybe_unused]] const int made = symlink(path, (std::string(link) + "." + call).c_str());
    usleep(kPollUs);
  }
}

void HangOnDescriptor(const char* call, int fd) {
  const char* const delay_ms = std::getenv("SLOW_DISK_MS");
  const auto delay_us =
      static_cast<useconds_t>(delay_ms == nullptr ? 100 : std::stoul(delay_ms)) * 1000;
  const std::string path = TargetOf("/proc/self/fd/" + std::to_string(fd));
  HangOn(call, path.c_str());
  const char* const link = std::getenv("SLOW_DISK");
  const std::string part = link == nullptr ? "" : TargetOf(link);
  if (!part.empty() && path.find(part) != std::string::npos) usleep(delay_us);
}

bool Fails(const char* variable, int fd) {
  const char* const link = std::getenv(variable);
  if (link == nullptr) return false;
  const std::string part = TargetOf(link);
  if (part.empty()) return false;
  const std::string path = TargetOf("/proc/self/fd/" + std::to_string(fd));
  struct stat named = {};
  struct stat opened = {};
  const bool fails = stat(link, &named) == 0 && S_ISREG(named.st_mode)
                         ? fstat(fd, &opened) == 0 && opened.st_ino == named.st_ino
                         : path.find(part) != std::string::npos;
  if (fails && path.ends_with("-probe")) {
    [[maybe_unused]] const int made = symlink(path.c_str(), (std::string(link) + ".probe").c_str());
  }
  errno = fails ? EIO : 0;
  return fails;
}

bool IsCompacting() {
  char name[16] = {};
  pthread_getname_np(pthread_self(), name, sizeof(name));
  return std::strcmp(name, "rocksdb:low") == 0 || std::strcmp(name, "state-merger") == 0;
}

template <class Result, class... Arguments>
Result CallOriginal(const char* name, Arguments... arguments) {
  return reinterpret_cast<Result (*)(Arguments...)>(dlsym(RTLD_NEXT, name))(arguments...);
}

}  // namespace

// NOLINTBEGIN(readability-inconsistent-declaration-parameter-name,readability-identifier-naming)
extern "C" {

int fsync(int fd) {
  HangOnDescriptor("sync", fd);
  return static_cast<int>(syscall(SYS_fsync, fd));
}

int fdatasync(int fd) {
  HangOnDescriptor("sync", fd);
  if (IsCompacting() && Fails("FAILING_COMPACTIONS", fd)) return -1;
  return static_cast<int>(syscall(SYS_fdatasync, fd));
}

ssize_t pread_hook(int fd, void* buffer, std::size_t size, off_t offset) __asm__("pread");
ssize_t pread_hook(int fd, void* buffer, std::size_t size, off_t offset) {
  HangOn("read", TargetOf("/proc/self/fd/" + std::to_string(fd)).c_str(), "HUNG_READS");
  if (Fails("FAILING_READS", fd)) return -1;
  return CallOriginal<ssize_t>("pread", fd, buffer, size, offset);
}

ssize_t pread64_hook(int fd, void* buffer, std::size_t size, off_t offset) __asm__("pread64");
ssize_t pread64_hook(int fd, void* buffer, std::size_t size, off_t offset) {
  if (Fails("FAILING_READS", fd)) return -1;
  return CallOriginal<ssize_t>("pread64", fd, buffer, size, offset);
}

int open64(const char* path, int flags, unsigned mode) {
  HangOn("open", path);
  return CallOriginal<int>("open64", path, flags, mode);
}

void* fopen64_hook(const char* path, const char* mode) __asm__("fopen64");
void* fopen64_hook(const char* path, const char* mode) {
  HangOn("open", path);
  return CallOriginal<void*>("fopen64", path, mode);
}

void* opendir(const char* path) {
  HangOn("opendir", path);
  return CallOriginal<void*>("opendir", path);
}

int unlink_hook(const char* path) __asm__("unlink");
int unlink_hook(const char* path) {
  HangOn("unlink", path, "HUNG_DELETES");
  return CallOriginal<int>("unlink", path);
}

int statvfs64(const char* path, void* result) {
  HangOn("statvfs", path);
  return CallOriginal<int>("statvfs64", path, result);
}

}  // extern "C"
// NOLINTEND(readability-inconsistent-declaration-parameter-name,readability-identifier-naming)
