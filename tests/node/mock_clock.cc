// Preloaded into a node: adds to its wall clock the seconds that the file named by MOCK_CLOCK holds, as 8 bytes.
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cstdint>
#include <cstdlib>
#include <ctime>

namespace {

const volatile std::int64_t* MapError() noexcept {
  const char* path = std::getenv("MOCK_CLOCK");
  if (path == nullptr) return nullptr;
  void* mapped =
      mmap(nullptr, sizeof(std::int64_t), PROT_READ, MAP_SHARED, open(path, O_RDONLY), 0);
  return mapped == MAP_FAILED ? nullptr : static_cast<const volatile std::int64_t*>(mapped);
}

// Null until this library is initialised: the allocator reads the clock before that.
const volatile std::int64_t* const kErrorSeconds = MapError();

}  // namespace

// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name,readability-identifier-naming)
extern "C" int clock_gettime(clockid_t clock, timespec* time) {
  const auto result = static_cast<int>(syscall(SYS_clock_gettime, clock, time));
  if (clock == CLOCK_REALTIME && kErrorSeconds != nullptr) time->tv_sec += *kErrorSeconds;
  return result;
}
