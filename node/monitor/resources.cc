#include "node/monitor/resources.h"

#include <dirent.h>
#include <fcntl.h>
#include <sched.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <ctime>
#include <fstream>
#include <set>
#include <vector>

// Null unless the program is linked with jemalloc.
extern "C" [[gnu::weak]] int mallctl(const char* name, void* old_value, std::size_t* old_size,
                                     void* new_value, std::size_t new_size);

namespace quorate {
namespace {

using Figure = ResourceUsage::Figure;

// The sum of `weigh(directory descriptor, name)` over the entries.
template <class Weigh>
Figure SumOverEntries(const std::string& path, const Weigh& weigh) {
  DIR* const directory = opendir(path.c_str());
  if (directory == nullptr) return std::nullopt;
  std::uint64_t sum = 0;
  while (const dirent* const entry = readdir(directory)) {
    if (entry->d_name[0] != '.') sum += weigh(dirfd(directory), entry->d_name);
  }
  closedir(directory);
  return sum;
}

// Allocated blocks, as `du` counts them. Files may be deleted meanwhile.
Figure AllocatedBytesIn(const std::string& path) {
  return SumOverEntries(path, [](int directory, const char* name) -> std::uint64_t {
    struct stat file = {};
    if (fstatat(directory, name, &file, 0) != 0) return 0;
    return static_cast<std::uint64_t>(file.st_blocks) * 512;
  });
}

Figure CountOpenDescriptors() {
  // Since Linux 6.2 the directory's size is the count, which saves listing thousands of connections.
  struct stat directory = {};
  if (stat("/proc/self/fd", &directory) == 0 && directory.st_size > 0)
    return static_cast<std::uint64_t>(directory.st_size);
  const Figure listed = SumOverEntries("/proc/self/fd", [](int, const char*) { return 1U; });
  return listed ? Figure(*listed - 1) : std::nullopt;  // one is the listing's
}

std::uint64_t BytesOfPages(std::uint64_t pages) {
  return pages * static_cast<std::uint64_t>(sysconf(_SC_PAGESIZE));
}

FileSystemSpace ReadFileSystemSpace(const std::string& directory) {
  struct statvfs disk = {};
  if (statvfs(directory.c_str(), &disk) != 0) return {};
  FileSystemSpace space{.size = std::uint64_t{disk.f_blocks} * disk.f_frsize,
                        .free = std::uint64_t{disk.f_bavail} * disk.f_frsize};
  // Without a fixed number, a file system reports a total of 0, or more free inodes than it has.
  if (disk.f_files == 0 || disk.f_favail > disk.f_files) return space;
  space.inodes = disk.f_files;
  space.free_inodes = disk.f_favail;
  return space;
}

struct ControlGroup {
  std::string path;
  bool is_version2 = false;
};

// The process's groups that may have this controller, and their ancestors.
std::vector<ControlGroup> ControlGroupsOf(const std::string& controller) {
  std::vector<ControlGroup> found;
  std::ifstream groups("/proc/self/cgroup");
  for (std::string line; std::getline(groups, line);) {
    const bool is_version2 = line.starts_with("0::");
    const bool has_controller =
        line.contains(":" + controller + ":") || line.contains(":" + controller + ",");
    const std::size_t slash = line.find('/');
    if (slash == std::string::npos || (!is_version2 && !has_controller)) continue;
    const std::string root = is_version2 ? "/sys/fs/cgroup" : "/sys/fs/cgroup/" + controller;
    for (std::string path = line.substr(slash);; path.resize(path.rfind('/'))) {
      found.push_back({root + path, is_version2});
      if (path.empty()) break;
    }
  }
  return found;
}

}  // namespace

// A line of /proc/self/cgroup is "0::PATH" in version 2, and "N:memory:PATH" in version 1. Ancestors' limits apply too.
std::uint64_t ReadMemoryLimit() {
  std::uint64_t lowest = ReadMachineMemory();
  for (const ControlGroup& group : ControlGroupsOf("memory")) {
    std::ifstream file(group.path + (group.is_version2 ? "/memory.max" : "/memory.limit_in_bytes"));
    if (std::uint64_t limit = 0; file >> limit) lowest = std::min(lowest, limit);
  }
  return lowest;
}

std::uint64_t ReadCoreLimit() {
  cpu_set_t allowed;
  std::int64_t lowest =
      sched_getaffinity(0, sizeof(allowed), &allowed) == 0 ? CPU_COUNT(&allowed) : CPU_SETSIZE;
  for (const ControlGroup& group : ControlGroupsOf("cpu")) {
    std::int64_t quota = 0;  // without a limit, the file has "max" or -1
    std::int64_t period = 0;
    if (group.is_version2) {
      std::ifstream(group.path + "/cpu.max") >> quota >> period;
    } else {
      std::ifstream(group.path + "/cpu.cfs_quota_us") >> quota;
      std::ifstream(group.path + "/cpu.cfs_period_us") >> period;
    }
    if (quota > 0 && period > 0) lowest = std::min(lowest, quota / period);
  }
  return static_cast<std::uint64_t>(lowest);
}

ResourceUsage::Figure ReadResidentBytes() {
  std::uint64_t mapped = 0;
  std::uint64_t resident = 0;
  std::ifstream statm("/proc/self/statm");
  return statm >> mapped >> resident ? Figure(BytesOfPages(resident)) : std::nullopt;
}

ResourceUsage::Figure ReadAllocatedBytes() {
  std::uint64_t epoch = 1;  // writing it refreshes the statistics
  std::size_t allocated = 0;
  std::size_t size = sizeof(allocated);
  if (mallctl == nullptr || mallctl("epoch", nullptr, nullptr, &epoch, sizeof(epoch)) != 0 ||
      mallctl("stats.allocated", &allocated, &size, nullptr, 0) != 0)
    return std::nullopt;
  return allocated;
}

std::uint64_t ReadMachineMemory() {
  return BytesOfPages(static_cast<std::uint64_t>(sysconf(_SC_PHYS_PAGES)));
}

NodeDisks ReadNodeDisks(const std::string& data_directory) {
  NodeDisks disks;
  std::set<dev_t> devices;
  FileSystemSpace& fullest = disks.fullest;
  for (const char* const name : {"DATA", "DATA/log", "DATA/map"}) {
    const std::string path = data_directory + (name + std::strlen("DATA"));
    struct stat directory = {};
    if (stat(path.c_str(), &directory) == 0) devices.insert(directory.st_dev);
    const FileSystemSpace space = ReadFileSystemSpace(path);
    disks.state_free = space.free;
    if (space.free && (!fullest.free || *space.free < *fullest.free)) {
      fullest.size = space.size;
      fullest.free = space.free;
      disks.fullest_directory = name;
    }
    if (space.free_inodes && (!fullest.free_inodes || *space.free_inodes < *fullest.free_inodes)) {
      fullest.inodes = space.inodes;
      fullest.free_inodes = space.free_inodes;
    }
  }
  if (devices.size() < 2) disks.fullest_directory = "";
  return disks;
}

StoreSizes ReadStoreSizes(const std::string& data_directory) {
  return {.log = AllocatedBytesIn(data_directory + "/log"),
          .state = AllocatedBytesIn(data_directory + "/map")};
}

ResourceUsage ReadResourceUsage() {
  ResourceUsage usage;
  usage.resident = ReadResidentBytes();
  if (std::uint64_t pages = 0; std::ifstream("/proc/self/statm") >> pages)
    usage.mapped = BytesOfPages(pages);
  if (rlimit limit = {}; getrlimit(RLIMIT_AS, &limit) == 0) usage.max_mapped = limit.rlim_cur;
  usage.memory_limit = ReadMemoryLimit();
  usage.open_descriptors = CountOpenDescriptors();
  if (rlimit limit = {}; getrlimit(RLIMIT_NOFILE, &limit) == 0)
    usage.max_descriptors = limit.rlim_cur;
  if (timespec time = {}; clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &time) == 0)
    usage.cpu = Seconds(time.tv_sec) + Duration{time.tv_nsec};
  return usage;
}

}  // namespace quorate
