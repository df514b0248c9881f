// sim/programs/host/process_tree.h — the processes of one program, as /proc shows them.
//
// Model: the program is idle if each of its threads is found asleep, and none of its processes has used CPU time since
//   before the first of them was looked at. A thread that another one wakes is runnable before the waker can sleep.
#pragma once
#include <sys/types.h>

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace quorate::sim {

class ProcessTree {
 public:
  // The process of each thread.
  using Threads = std::map<pid_t, pid_t>;
  struct Look {
    bool is_idle = false;
    // A process reads its clock without the library. Unless it is idle, only Go and static programs are noticed.
    bool has_real_clock = false;
    std::int64_t cpu_ns = 0;
    Threads threads = {};
  };

  // Whether this kernel lists the children of a process.
  static bool IsSupported();

  // `root`, the supervisor, is no part of the program. A process has the library if it has a mapping with that name.
  ProcessTree(pid_t root, std::string mapping) : root_(root), mapping_(std::move(mapping)) {}

  Look TakeLook();
  void SignalAll(int signal);
  // SIGSTOP and SIGCONT, so that no parent sees its child stopped: `su` would then stop itself.
  void Stop();
  void Continue();
  // Of TCP, on any address.
  std::set<std::uint16_t> ListeningPorts() const;

 private:
  struct Executable {
    std::string path;
    bool bypasses_library = false;
    bool is_mapping_known = false;
  };

  using CpuTimes = std::vector<std::pair<pid_t, std::int64_t>>;  // parents before their children

  // Returns false if a process has gone meanwhile.
  bool List(CpuTimes& cpu_ns, Threads& threads) const;
  // In that order, and without the root.
  std::vector<pid_t> Processes() const;
  void AddClockOf(pid_t process, Look& look);

  const pid_t root_;
  const std::string mapping_;
  std::map<pid_t, Executable> executables_;
};

}  // namespace quorate::sim
