// sim/programs/client/program_client.h — one program as a client of the simulated cluster.
//
// Model: the program gets a turn when it starts, when an input arrives, when a pause ends, when one of its own timers is
//   due, and when another program has woken it. Its steps go to its connections (program_redis.h, program_etcd.h).
// Invariants: a timer of the program that leads to no step leaves no trace, so a replay need not know of it.
// Units: virtual nanoseconds.
#pragma once
#include <cstdint>
#include <map>
#include <memory>

#include "sim/programs/client/program_state.h"

namespace quorate::sim {

class ProgramClient {
 public:
  ProgramClient(ProgramContext& context, std::uint32_t number) : state_(context, number) {}

  void StartAt(std::int64_t at);
  // false: the event was overtaken.
  bool OnEvent(const Event& event);
  // Ends its commands on the connections that a node has reset.
  void NoticeResets();
  // Another program has woken it.
  void Wake();
  // If it runs, it gets SIGTERM, and is killed unless it exits in time.
  void Terminate();
  // Sends the signal to a service, which then starts again. false: it does not run, or already has SIGTERM.
  bool Signal(const ProgramFault& signal);
  // The run is over.
  void RecordIfRunning();

  // It has exited, and none of its commands is still on its way.
  bool has_ended() const { return has_exited_ && (links_.empty() || state_.lingers); }
  bool is_running() const { return state_.is_running; }
  bool is_terminating() const { return state_.is_running && kill_at_ns_; }
  // Without the help of another program. A silent connection and a shutdown have deadlines of their own.
  bool may_act() const {
    return state_.is_running ? !is_blocked_ || kill_at_ns_ || !state_.silent.empty() : is_starting_;
  }
  // INT64_MAX: it is not blocked, or is a server, which may be.
  std::int64_t blocked_since_ns() const {
    return state_.is_running && is_blocked_ && !state_.is_server() ? last_step_ns_ : INT64_MAX;
  }
  bool has_really_slept() const { return has_really_slept_; }

 private:
  bool OnOwnTimer(ProgramTimer timer, std::uint32_t token);
  // After its connections have acted.
  void CatchUp();
  // Returns whether the program has taken a step. `has_slept`: its own timer has caused the turn.
  bool TakeTurn(bool has_slept);
  void TakeStep(ProgramStep step);
  void Wait(ProgramWait wait);
  void WakeAt(std::int64_t at);
  // Returns whether the program has missed one.
  bool CheckDeadlines();
  bool CheckShutdown();
  void Exit(const ProgramStep& step);
  void FailAsHung();
  // It has exited or been killed.
  void Restart(std::int64_t after_ns);
  void RecordEnd(ProgramStep::Kind kind);
  void AbandonLinks(const char* why);
  bool IsBusy() const;

  ProgramState state_;
  std::map<std::uint32_t, std::unique_ptr<ProgramLink>> links_;  // by connection
  std::uint64_t inputs_ = 0;                                     // delivered so far
  std::int64_t started_ns_ = 0;
  std::int64_t last_step_ns_ = 0;
  std::optional<std::int64_t> kill_at_ns_;   // after SIGTERM
  std::optional<std::int64_t> down_for_ns_;  // after its exit, if it is to start again
  bool is_starting_ = false;
  bool has_started_ = false;
  bool is_blocked_ = false;  // see ProgramWait
  bool has_exited_ = false;
  bool has_really_slept_ = false;
  std::uint32_t wake_token_ = 0;  // of the timer that counts
};

}  // namespace quorate::sim
