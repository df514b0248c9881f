// engine/host/snapshot_worker.h — reads the chunks of outgoing snapshots, and writes and checks those of incoming ones.
//
// Model: long work continues at the back of the queue, and has no answer until it ends.
// Limits: one pinned view for each group.
#pragma once
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "engine/host/work_queue.h"
#include "engine/repair/damage_trap.h"

namespace quorate::host {

class SnapshotWorker {
 public:
  // All must outlive it.
  SnapshotWorker(const Options& options, DamageTrap& store, WorkQueue& queue)
      : options_(options), store_(store), queue_(queue) {}

  // `machine`: nullptr if the group has no usable one.
  SnapshotOpened Open(const OpenSnapshot& open, const StateMachine* machine);
  // A request for a chunk beyond the last becomes one for the first.
  std::optional<Input> Read(ReadChunk& read);
  void Close(GroupId group);

  std::optional<Input> Install(const InstallChunk& install);
  std::optional<Input> Check(CheckSnapshot snapshot);

 private:
  struct View {
    MapSpace space;
    std::unique_ptr<MapReader> reader;
    std::vector<std::string> starts;  // of its chunks, as far as they are known
  };

  const Options& options_;
  DamageTrap& store_;
  WorkQueue& queue_;
  std::map<GroupId, View> views_;
};

}  // namespace quorate::host
