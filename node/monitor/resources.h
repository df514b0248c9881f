// node/monitor/resources.h — what the process uses of its machine, as the kernel and the allocator report it.
//
// Units: bytes. Errors: a figure that cannot be read is nullopt. Threads: none.
#pragma once
#include <cstdint>
#include <optional>
#include <string>

#include "engine/base/time.h"

namespace quorate {

struct ResourceUsage {
  using Figure = std::optional<std::uint64_t>;

  Figure resident;
  Figure mapped;
  Figure max_mapped;
  Figure memory_limit;  // the lowest of the control groups' limits and the machine's memory
  Figure open_descriptors;
  Figure max_descriptors;
  Duration cpu;
};

ResourceUsage ReadResourceUsage();

struct FileSystemSpace {
  ResourceUsage::Figure size;
  ResourceUsage::Figure free;
  // nullopt also if the file system has no fixed number of them.
  ResourceUsage::Figure inodes = {};
  ResourceUsage::Figure free_inodes = {};
};
// Either store may be on a disk of its own.
struct NodeDisks {
  FileSystemSpace
      fullest;  // the bytes of the disk with the fewest free ones, and likewise the inodes
  const char* fullest_directory = "";  // on that disk; empty: there is only one
  ResourceUsage::Figure state_free = {};
};
struct StoreSizes {
  ResourceUsage::Figure log;
  ResourceUsage::Figure state;
};
struct DiskUsage {
  NodeDisks disks;
  StoreSizes stores;
};

// These hang if the file system does, so the event loop must not call them.
NodeDisks ReadNodeDisks(const std::string& data_directory);
StoreSizes ReadStoreSizes(const std::string& data_directory);

// These read no directory, so they are cheap.
ResourceUsage::Figure ReadResidentBytes();
// The heap in use. Only jemalloc reports it.
ResourceUsage::Figure ReadAllocatedBytes();
std::uint64_t ReadMachineMemory();
// As `ResourceUsage::memory_limit`.
std::uint64_t ReadMemoryLimit();
// The whole cores that the process may use, by its CPU affinity and its control groups' quotas.
std::uint64_t ReadCoreLimit();

}  // namespace quorate
