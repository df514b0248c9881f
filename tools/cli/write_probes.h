// tools/cli/write_probes.h — for how long writes to a namespace pause, measured.
//
// Model: at each node something is written all the while, one write after the other: a key that nobody has is deleted. The
//   pause is the longest time that one of them took, with its retries. A node holds a write during a switch, and rarely refuses it.
// Threads: one a node. Units: milliseconds.
#pragma once
#include <atomic>
#include <chrono>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "tools/cli/asking.h"

namespace quorate::cli {

class WriteProbes {
 public:
  struct Seen {
    std::uint64_t nodes = 0;  // that accepted a write
    std::string refusal;      // the last one
    double pause_ms = 0;
  };

  // Returns once every node has replied to a write, or has failed to.
  WriteProbes(const Asking& asking, const std::string& space);
  ~WriteProbes();
  // Waits for the writes in flight.
  Seen End();

 private:
  using Clock = std::chrono::steady_clock;
  void Run(const Endpoint& at);
  // One write, with its retries. false: it was given up.
  bool Write(const Endpoint& at, std::optional<Connection>& connection);

  const Credentials as_;
  const std::string space_;
  const std::string key_;
  std::atomic<bool> ends_ = false;
  std::atomic<std::size_t> started_ = 0;  // threads
  std::mutex mutex_;                      // over what follows
  Seen seen_;
  std::vector<std::thread> threads_;
};

}  // namespace quorate::cli
