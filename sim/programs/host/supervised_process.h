// sim/programs/host/supervised_process.h — a shell command whose processes all end with this object, or with this process.
//
// Model: a supervisor process starts the command and adopts its orphans. When a pipe from this process closes, for
//   whatever reason, the supervisor kills them all. The command reads nothing, and both its outputs go to one pipe.
// Errors: Unavailable if no process or pipe can be made.
#pragma once
#include <sys/types.h>

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "net/transport/tcp.h"

namespace quorate::sim {

class SupervisedProcess {
 public:
  using Environment = std::vector<std::pair<std::string, std::string>>;

  // `environment` is added to that of this process.
  static absl::StatusOr<std::unique_ptr<SupervisedProcess>> Start(const std::string& command,
                                                                  const Environment& environment);
  // Waits until all its processes are gone.
  ~SupervisedProcess();
  SupervisedProcess(const SupervisedProcess&) = delete;
  SupervisedProcess& operator=(const SupervisedProcess&) = delete;

  // All its processes descend from this one.
  pid_t supervisor() const { return supervisor_; }
  // Reading these does not block. The second becomes readable when the command has exited.
  int output_fd() const { return output_.get(); }
  int exit_fd() const { return exit_.get(); }
  // Requires: `exit_fd` is readable. After a signal it is 128 plus its number, as in a shell.
  int ReadExitCode() const;

 private:
  SupervisedProcess() = default;

  pid_t supervisor_ = -1;
  Fd lifeline_;
  Fd output_;
  Fd exit_;
};

}  // namespace quorate::sim
