// engine/host.h — feeds inputs to the replica, and routes its effects to the ports and to the parts in host/.
//
// Model: the same object in the simulator and in the node; only the ports differ. A *turn* is any number of `Handle`
//   and `RunWork` calls followed by one `EndTurn`, which sends the frames and syncs the log once.
// A write passes through these steps:
//   1. `Persist` goes to the log, and `EntryLoads` starts to load the rows that the entry needs.
//   2. `Apply` waits in the `DurabilityGate` until `Persisted` reports that write,
//   3. and then in the `WorkQueue` until the rows are loaded.
//   4. `RunWork` has the `Worker` apply it to the namespace's `State`, and feeds `Applied` to the replica.
//   5. `Reply` passes through the gate to the client.
//   If step 4 meets damage or a read error, the `FaultHandler` takes over.
// Invariants: nothing leaves before the write that it depends on is durable, and no entry is applied before it is durable here.
// Threads: one.
#pragma once
#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "engine/health/health_monitor.h"
#include "engine/host/durability_gate.h"
#include "engine/host/entry_loads.h"
#include "engine/host/fault_handler.h"
#include "engine/host/state_table.h"
#include "engine/host/work_queue.h"
#include "engine/host/worker.h"
#include "engine/kv/state_machine.h"
#include "engine/ports.h"
#include "engine/repair/damage_trap.h"
#include "engine/replica.h"

namespace quorate {

struct HostPorts {
  LogPort& log;
  MapPort& map;
  WirePort& wire;
  ClientsPort& clients;
  StepWatch* watch = nullptr;   // nullptr: nobody looks on
  RowLoader* loader = nullptr;  // of `map`; nullptr: work waits for the disk
};

// What the state store has found in the background, by its scrub and its compactions.
struct StoreFaults {
  std::vector<MapSpace> unreadable = {};
  std::string read_error = {};        // empty: none
  std::string compaction_error = {};  // likewise
};

class Host {
 public:
  // `map` must already be what `recovered` speaks of. The ports must outlive the host.
  Host(const Recovered& recovered, const Options& options, HostPorts ports);
  ~Host();

  // The first effects of this boot. Once, before anything else.
  void Start(Now now);
  // Takes one input and carries out everything it leads to, but for what must wait.
  void Handle(Now now, const Input& input);
  // The map port finished flush `id`: the engine is told what is durable now.
  void OnMapFlushed(Now now, PortRequest id, bool ok);
  // Replaces the last report.
  void OnStoreFaults(Now now, StoreFaults faults);
  // Frames leave, the log is told to sync.
  void EndTurn();

  // State-machine work that is released and waits to be done. The driver decides when. While the state store's backlog
  // is full or its reads fail, the only work is to deal with its faults.
  bool HasWork() const { return faults_.HasWork() || (queue_.HasWork() && !faults_.is_paused()); }
  bool is_backlogged() const { return faults_.is_backlogged(); }
  // Does the first piece and feeds its answer to the engine. Requires: HasWork().
  void RunWork(Now now);

  MonoTime NextWakeup() const {
    return std::min({replica_.NextWakeup(), faults_.NextWakeup(), queue_.NextWakeup()});
  }
  const Replica& replica() const { return replica_; }
  const HealthMonitor& health() const { return health_; }
  bool stopped() const { return replica_.stopped(); }
  // It has stopped because a new process would find a state that this one cannot use.
  bool needs_restart() const { return faults_.needs_restart(); }
  // The states that are in use and not discarded.
  std::vector<MapSpace> LiveSpaces() const { return states_.SpacesInUse(); }
  PersistSeq durable() const { return gate_.durable(); }
  // nullptr if the group has none here.
  const StateMachine* machine(GroupId group) const { return states_.Machine(group); }
  RowLoader* loader() const { return ports_.loader; }
  // A view for another thread. That thread reports a failed read with `OnReadFailed`, while the host does not run.
  absl::StatusOr<std::unique_ptr<MapReader>> Pin(const MapSpace& space) const {
    return ports_.map.Pin(space);
  }
  void OnReadFailed(const MapSpace& space, const absl::Status& status) const {
    store_.Check(space, status);
  }

  // What the last Handle, RunWork, OnMapFlushed or Start made the engine ask for (for checkers, traces).
  const Effects& last_effects() const { return replica_.last_effects(); }
  // The input that the last RunWork or OnMapFlushed fed to the engine; nullptr if it fed none.
  const Input* last_answer() const { return last_answer_ ? &*last_answer_ : nullptr; }

  struct HeldSize {
    std::size_t sends = 0;
    std::size_t applies = 0;
    std::size_t replies = 0;
  };
  HeldSize held() const;

 private:
  struct PendingFlush {
    PortRequest id;
    std::vector<FlushedGroup> groups;  // as they were when it began
  };

  // Returns why the node must stop, if it must.
  std::optional<StopReason> OpenAtBoot(host::State& state, const RecoveredGroup& group);
  void Step(Now now, const Input& input);
  void FinishStep(Now now, const Effects& effects);
  void Route(const Effect& effect);
  void Append(const Persist& persist);
  void QueueRead(GroupId group, host::Work&& read);
  void StartFlush(PortRequest id);

  HostPorts ports_;
  Replica replica_;
  HealthMonitor health_;
  DamageTrap store_{ports_.map};
  host::StateTable states_;
  EntryLoads loads_{ports_.loader, ports_.clients, replica_.options().kv};
  host::WorkQueue queue_{ports_.loader, replica_.options().election_timeout_max};
  host::DurabilityGate gate_{ports_.wire, ports_.clients, queue_};
  host::Worker worker_{
      {replica_.options(), store_, states_, queue_, loads_, ports_.clients, ports_.loader}};
  host::FaultHandler faults_{replica_, store_, states_, queue_, ports_.clients};
  std::optional<PendingFlush> flush_;
  std::optional<Input> last_answer_;
  std::optional<StopReason> boot_failure_;
};

}  // namespace quorate
