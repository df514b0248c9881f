// sim/world/world.h — one run: all parts, and the loop that hands out events.
//
// Model: takes the next event, gives it to the part that it is for, lets the checkers speak, and goes on until
//   the run is over or somebody found something.
// Invariants: an event's number counts those that did something; it is what reports and histories refer to.
// Units: virtual nanoseconds. Errors: violations; failed assertions end the run as "ASSERT".
#pragma once
#include <memory>
#include <optional>

#include "absl/functional/function_ref.h"
#include "sim/client/clients.h"
#include "sim/faults/administrator.h"
#include "sim/faults/aimed.h"
#include "sim/faults/bursts.h"
#include "sim/faults/random.h"
#include "sim/faults/schedule.h"
#include "sim/machine/landmarks.h"
#include "sim/machine/machine.h"
#include "sim/network/wire.h"
#include "sim/phases/phases.h"
#include "sim/phases/write_outages.h"
#include "sim/programs/monitor/program_monitor.h"
#include "sim/protocols/lock_clients.h"
#include "sim/shared/recording.h"
#include "sim/shared/shared.h"
#include "sim/world/coverage.h"
#include "sim/world/resolve.h"

namespace quorate::sim {

class World {
 public:
  World(const RunConfig& config, std::uint64_t seed, const RunSettings& settings);

  // To the end, or to the first violation.
  void Run() {
    RunUntil([] {});
  }
  // The same; `after_event` is called after every event, for tests that reach in.
  void RunUntil(absl::FunctionRef<void()> after_event);

  // It went on beyond settings.most_events, and nothing was found until then.
  bool given_up() const { return shared_.events > most_events_ && !shared_.verdicts.found(); }

  Shared& shared() { return shared_; }
  const Phases& phases() const { return phases_; }
  // What was injected and looked at, all parts together.
  Counters Injected() const;
  Counters Checked();
  Counters Operations() const;
  const std::vector<std::string>& Outcomes() const { return outcomes_.by_position(); }
  Counters AimedPairs() const { return aimed_faults_.Pairs(); }
  // The run so far as a scenario without chances. Requires: settings.resolve.
  RunConfig Resolved() const { return ResolveRun(shared_.config, *recording_, wire_); }
  AbstractStates States() const { return coverage_.States(); }
  std::vector<Sighting> Sightings() const {
    return sightings_ ? sightings_->sightings() : std::vector<Sighting>();
  }

  // For tests of single parts.
  Machines& machines() { return machines_; }
  Wire& wire() { return wire_; }
  Clients& clients() { return clients_; }

 private:
  bool Hand(const Event& event);
  bool DeferDuringSetup(const Event& fault);
  // Keeps what the healing and the final checks do out of the scenario's counts and outcomes.
  void FollowScenario();
  // Passes the branches before the next event. `last` is the one before.
  void PassBranches(const Event& last);

  Shared shared_;
  std::uint64_t most_events_;
  std::optional<Recording> recording_;
  Wire wire_;
  Landmarks landmarks_;
  Machines machines_;
  Clients clients_;
  Bursts bursts_;
  Injector injector_{shared_, wire_, machines_, clients_};
  RandomFaults random_faults_{shared_, wire_, machines_, injector_};
  ActionOutcomes outcomes_{shared_, machines_, clients_};
  ScheduledFaults scheduled_faults_{shared_, clients_, injector_, outcomes_};
  AimedFaults aimed_faults_{shared_, wire_, machines_, clients_, injector_, scheduled_faults_};
  Administrator administrator_;
  Phases phases_;
  Coverage coverage_;
  WriteOutages outages_{shared_, wire_.net(), machines_};
  std::optional<ProgramMonitor> program_monitor_;
  std::optional<LockClients> lock_clients_;
  std::optional<SightingRecorder> sightings_;
  std::optional<SimNet::Counts> chaos_net_;  // once the chaos phase is over
  std::optional<std::uint64_t> switches_;    // once the final checks have begun
  std::uint64_t retries_seen_ = 0;
  std::size_t next_branch_ = 0;
};

}  // namespace quorate::sim
