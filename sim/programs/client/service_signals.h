// sim/programs/client/service_signals.h — restarts services by SIGTERM and SIGKILL while the clients run, or as the run's script says.
//
// Model: the services take turns, at random moments. As in a rolling deployment, one gets SIGTERM only while all others run.
//   A few further moments follow faults of a service, so that it has to shut down during them.
// Invariants: a moment without a signal leaves no trace, so a replay need not know of it.
// Units: virtual nanoseconds.
#pragma once
#include <cstdint>
#include <deque>

#include "sim/programs/client/program_client.h"

namespace quorate::sim {

class ServiceSignals {
 public:
  // The references must outlive it.
  ServiceSignals(ProgramContext& context, std::deque<ProgramClient>& programs);

  // When the clients start.
  void Start();
  // Of ProgramTimer::kSignal. Returns whether it has sent one.
  bool OnTimer(const Event& event);
  // The fault has just begun.
  void OnFault(const ProgramFault& fault);

 private:
  enum class Moment : std::uint8_t { kInTurn, kInFault };

  void ScheduleNextTurn();
  void Schedule(std::uint32_t service, std::int64_t delay_ns, Moment moment);
  std::optional<ProgramFault> Draw(std::uint32_t service, Moment moment);
  bool Send(const ProgramFault& signal);

  ProgramContext& context_;
  Shared& shared_;
  const ProgramsConfig& config_;
  std::deque<ProgramClient>& programs_;
  const std::uint32_t first_service_;
  Choice turns_;
  Choice in_faults_;
  std::uint64_t next_turn_ = 0;
  std::uint32_t moments_in_faults_ = 0;
};

}  // namespace quorate::sim
