// tools/cli/verify_faults.h — somebody who kills, pauses and cuts off nodes of a local cluster, one at a time.
#pragma once
#include <atomic>
#include <cstdint>
#include <string>
#include <thread>

#include "tools/cli/dev_cluster.h"

namespace quorate::cli {

class Faults {
 public:
  // From now on, until `End`. The cluster belongs to this object meanwhile. With `damages_files`, that is the only fault.
  Faults(DevCluster& cluster, std::uint64_t seed, bool damages_files);
  // All nodes are up and reach each other when it returns.
  absl::Status End();
  ~Faults();

  int kills() const { return kills_; }
  int pauses() const { return pauses_; }
  int cuts() const { return cuts_; }
  int damaged_files() const { return damaged_files_; }

 private:
  void Run();
  void Sleep(std::int64_t least_ms, std::int64_t most_ms);

  DevCluster& cluster_;
  const std::uint64_t seed_;
  const bool damages_files_;
  std::uint64_t choices_ = 0;
  std::atomic<bool> ends_ = false;
  std::atomic<int> kills_ = 0;
  std::atomic<int> pauses_ = 0;
  std::atomic<int> cuts_ = 0;
  std::atomic<int> damaged_files_ = 0;
  absl::Status failed_;
  std::thread thread_;
};

}  // namespace quorate::cli
