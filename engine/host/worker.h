// engine/host/worker.h — does one piece of work on a state, and returns the answer for the replica.
//
// Model: a piece is first *tried*, which does all its reads, and then *finished*. Between the two, `Run` checks for a read
//   error, so no `Try` has to. An interrupted piece returns to the front of the queue, and runs again when the fault handler
//   lets work resume. If its batch was written before the error, only its answer waits.
// Limits: a query that needs the disk is handed back to the clients' port. An entry of more than `max_apply_bytes` is evaluated
//   in one piece and written in another, with a break between.
#pragma once
#include <cstdint>
#include <memory>
#include <optional>

#include "engine/host/entry_loads.h"
#include "engine/host/snapshot_worker.h"
#include "engine/host/state_table.h"
#include "engine/host/work_queue.h"
#include "engine/options.h"
#include "engine/ports.h"
#include "engine/repair/state_builder.h"

namespace quorate::host {

class Worker {
 public:
  // All must outlive it.
  struct Dependencies {
    const Options& options;
    DamageTrap& store;
    StateTable& states;
    WorkQueue& queue;
    EntryLoads& loads;
    ClientsPort& clients;
    RowLoader* loader;  // nullptr: queries wait for the disk
  };
  explicit Worker(const Dependencies& uses);

  // nullopt: the piece has no answer, continues later, or was meant for a state that is gone or discarded.
  // Requires: the fault handler has no work.
  std::optional<Input> Run(Work work);

 private:
  struct Attempt;

  bool HasReadFailed() const;
  void Requeue(Work&& work, const Attempt& attempt);
  void Finish(const Work& work, Attempt& attempt);

  Attempt Try(const Apply& apply);
  Attempt Try(const std::unique_ptr<StagedApply>& staged);
  Attempt Try(const RunQuery& query);
  Attempt Try(const Prepare& prepare);
  Attempt Try(const RefuseWrite& write);
  Attempt Try(MergeEntries& merge);
  Attempt Try(const FindWaste& find);
  Attempt Try(const Reload& reload);
  Attempt Try(const SwitchGeneration& to);
  Attempt Try(const DropGeneration& drop);
  Attempt Try(const OpenSnapshot& open);
  Attempt Try(ReadChunk& read);
  Attempt Try(const CloseSnapshot& close);
  Attempt Try(const InstallChunk& install);
  Attempt Try(const CheckSnapshot& snapshot);
  Attempt Try(const RebuildStep& step);
  static Attempt Try(const DeferredAnswer& deferred);

  // nullptr: that state was replaced or discarded meanwhile.
  StateMachine* MachineOf(const MapSpace& space);
  bool HasFeed(const StateMachine& machine) const;
  bool MayStage(const StateMachine& machine, const Apply& apply) const;
  // nullopt: the read is handed back to the clients' port.
  std::optional<absl::StatusOr<Payload>> Evaluate(const StateMachine& machine,
                                                  const QueryItem& item, std::uint64_t date_ms);
  bool ParkLaterEntries(MergeEntries& merge);
  GenerationSwitched FinishSwitch(const MapSpace& space, StateMachine* opened);
  void UnparkIfLive(GroupId group);
  bool DeleteState(const MapSpace& space);

  const Options& options_;
  DamageTrap& store_;
  StateTable& states_;
  WorkQueue& queue_;
  EntryLoads& loads_;
  ClientsPort& clients_;
  RowLoader* const loader_;
  SnapshotWorker snapshots_{options_, store_, queue_};
  StateBuilder builder_{store_.unchecked(), options_};
};

}  // namespace quorate::host
