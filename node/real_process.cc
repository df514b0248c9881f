#include "node/real_process.h"

#include <sys/resource.h>
#include <unistd.h>

#include "node/monitor/resources.h"

namespace quorate {

ProcessUsage RealProcess::ReadUsage() const {
  rusage usage = {};
  getrusage(RUSAGE_SELF, &usage);
  const auto span = [](const timeval& time) {
    return Seconds(time.tv_sec) + Microseconds(time.tv_usec);
  };
  const std::uint64_t resident = ReadResidentBytes().value_or(0);
  return {.id = getpid(),
          .allocated_bytes = ReadAllocatedBytes().value_or(resident),
          .resident_bytes = resident,
          .machine_bytes = ReadMachineMemory(),
          .user_time = span(usage.ru_utime),
          .system_time = span(usage.ru_stime)};
}

}  // namespace quorate
