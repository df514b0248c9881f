// sim/programs/host/process_program.h — one start of a user's program: decides when it has finished its turn.
//
// Model: by its clock (ProgramClock).
//   Simulated: the turn ends when all its threads are blocked. It then waits for a reply, or for its first timer.
//   Real: the turn ends with a command in flight. Without one, the simulator waits in real time.
//   Paced: the turn ends at once, and the next one waits until real time has caught up. A program is paced on request, or if
//   it uses etcd with a real clock, or if it never stops computing.
//   So is one with a real clock that has peers, or meets a refusal or silence.
//   A connection that ends together with a reply ends when the program is blocked. The library blocks it right after it has
//   read the reply, so no race decides which of its calls fails.
//   Programs that can reach each other settle together, and one that another has woken gets the next turn.
//   A program with no timer and nothing to wait for is blocked. It first gets a little real time, because the library does
//   not see all that can wake it, such as a datagram from outside.
// Limits: `timeout_s` of real time for a step; output, of which the end is kept.
#pragma once
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "sim/programs/host/process_clock.h"
#include "sim/programs/host/process_sockets.h"

namespace quorate::sim {

class ProcessProgram;

// The other programs of a run.
class ProcessPeers {
 public:
  virtual ~ProcessPeers() = default;
  // Whether the run has a server, through which programs can wake each other.
  virtual bool are_linked() const = 0;
  // Waits until each of them is blocked. Returns whether any has run.
  virtual bool SettleOthers(const ProcessProgram* self) = 0;
  virtual bool DoOthersNeedTurns(const ProcessProgram* self) const = 0;
};

class ProcessProgram {
 public:
  // `clock` nullptr: it runs without the library. The references must outlive it.
  ProcessProgram(const ProgramCommands& commands, ProcessPeers& peers, ProgramRole role,
                 ProcessSockets sockets, std::unique_ptr<ProcessClock> clock,
                 std::unique_ptr<SupervisedProcess> process);

  // As those of ProgramHost.
  void BeginTurn(std::int64_t now_ns);
  void Deliver(const ProgramInput& input);
  absl::StatusOr<ProgramAction> Next();
  void Freeze();
  ProgramStep Summary();
  void SetClockError(std::int64_t error_ns) {
    if (clock_) clock_->SetError(error_ns);
  }
  void SuspectHang() { suspected_at_cpu_ns_ = cpu_ns_; }

  // In another program's turn: waits until it is blocked, and fires none of its timers. Returns whether it has run.
  bool SettleOutOfTurn();
  bool TakeWoken() { return std::exchange(is_woken_, false); }
  // At the end of its turn.
  bool has_settled_peers() const { return clock() == ProgramClock::kSimulated && !exit_code_; }
  bool is_blocked() const { return is_blocked_; }
  bool needs_turn() const { return is_woken_ || (pace_ && !has_exited_); }
  ProcessSockets& sockets() { return sockets_; }
  // nullopt: it is not known, because the program runs without the library.
  std::optional<bool> WasRefusedAt(std::uint16_t port) const;
  std::set<std::uint16_t> ListeningPorts() const { return tree_.ListeningPorts(); }

  // Outside its turns. Timers fire only in what it has left running after its exit.
  void FollowClock(std::int64_t now_ns);
  bool has_exited() const { return has_exited_; }
  std::uint32_t next_connection() const { return sockets_.next_connection(); }

 private:
  using Clock = std::chrono::steady_clock;
  struct Pace {
    Clock::time_point real;
    std::int64_t simulated_ns = 0;
  };

  void SendInputs();
  // Returns whether the program may have been woken.
  bool EndConnections();
  // nullopt: look again.
  std::optional<ProgramAction> TryNext(Clock::duration waited);
  std::optional<ProgramAction> TryPaced();
  // Returns whether the program has done all that it can.
  bool Settle(Clock::duration waited);
  std::optional<ProgramAction> TryWait(Clock::duration waited);
  // Of a blocked program: whether its real time to wake by itself is over.
  bool StaysBlocked(Clock::duration quiet);
  bool AwaitsOutsider() const;
  std::optional<ProgramAction> TakeStep();
  absl::Status CheckLimits(Clock::duration waited) const;
  void StartPacing() { pace_ = {Clock::now(), now_ns_}; }
  ProgramClock clock() const;
  bool NeedsPacing() const;
  // Something other than its timers and the replies to its Redis commands may wake it, or nothing ever.
  bool MayWaitWithoutTimer() const;

  // Returns whether anything has happened.
  bool Poll(Clock::duration timeout);
  void ReadOutput();
  std::string OutputHint() const;
  std::string HangHint() const;

  const ProgramCommands& commands_;
  ProcessPeers& peers_;
  const ProgramRole role_;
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
  bool is_woken_ = false;
  bool never_settles_ = false;
  bool is_blocked_ = false;
  // Each holds for as long as the program uses no CPU time.
  std::optional<std::int64_t> stayed_blocked_at_cpu_ns_;
  std::optional<std::int64_t> suspected_at_cpu_ns_;
  std::optional<std::int64_t> timer_when_woken_ns_;  // the first that it set then

  std::string output_;
  std::size_t output_bytes_ = 0;
  bool has_output_ = true;
  std::optional<int> exit_code_;
  bool lingers_ = false;     // then its exit is forgotten
  bool has_exited_ = false;  // and the simulator knows
};

}  // namespace quorate::sim
