// sim/cli/process_program.h — one start of a user's program: decides when it has finished its turn.
//
// Model: by its clock (ProgramClock).
//   Simulated: the turn ends when all its threads are blocked. It then waits for a reply, or for its first timer.
//   Real: the turn ends with a command in flight. Without one, the simulator waits in real time.
//   Paced: the turn ends at once, and the next one waits until real time has caught up. A program is paced on request, or if
//   it uses etcd with a real clock, or if it never stops computing.
// Limits: `timeout_s` of real time for a step; output, of which the end is kept.
#pragma once
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "sim/cli/process_clock.h"
#include "sim/cli/process_sockets.h"

namespace quorate::sim {

class ProcessProgram {
 public:
  // `clock` nullptr: it runs without the library. `commands` must outlive it.
  ProcessProgram(const ProgramCommands& commands, ProcessSockets sockets,
                 std::unique_ptr<ProcessClock> clock, std::unique_ptr<SupervisedProcess> process);

  // As those of ProgramHost.
  void BeginTurn(std::int64_t now_ns);
  void Deliver(const ProgramInput& input);
  absl::StatusOr<ProgramAction> Next();
  void Freeze();
  ProgramStep Summary();

  // For what it has left running after its exit.
  void FollowClock(std::int64_t now_ns);
  bool has_exited() const { return has_exited_; }
  std::uint32_t next_connection() const { return sockets_.next_connection(); }

 private:
  using Clock = std::chrono::steady_clock;
  struct Pace {
    Clock::time_point real;
    std::int64_t simulated_ns = 0;
  };

  // nullopt: look again.
  std::optional<ProgramAction> TryNext(Clock::duration waited);
  std::optional<ProgramAction> TryPaced();
  // Returns whether the program has done all that it can.
  bool Settle(Clock::duration waited);
  std::optional<ProgramAction> TryWait(Clock::duration waited);
  std::optional<ProgramAction> TakeStep();
  absl::Status CheckLimits(Clock::duration waited) const;
  void StartPacing() { pace_ = {Clock::now(), now_ns_}; }
  ProgramClock clock() const;

  // Returns whether anything has happened.
  bool Poll(Clock::duration timeout);
  void ReadOutput();
  std::string OutputHint() const;

  const ProgramCommands& commands_;
  ProcessSockets sockets_;
  const std::uint32_t first_connection_;
  const std::unique_ptr<ProcessClock> clock_;
  // It dies before its sockets close, which it would take for a fault.
  const std::unique_ptr<SupervisedProcess> process_;
  ProcessTree tree_;

  std::int64_t now_ns_ = 0;
  bool is_settled_ = false;
  bool has_real_clock_ = false;
  bool has_really_slept_ = false;
  std::int64_t cpu_ns_ = 0;
  Clock::time_point last_active_;
  Clock::duration poll_interval_ = {};
  Clock::duration time_without_step_ = {};  // in earlier turns
  std::optional<Pace> pace_;
  bool is_stopped_ = false;

  std::string output_;
  std::size_t output_bytes_ = 0;
  bool has_output_ = true;
  std::optional<int> exit_code_;
  bool has_exited_ = false;  // and the simulator knows
};

}  // namespace quorate::sim
