// engine/host/work.h — the pieces of work that the host does on the state store.
//
// Model: most are effects of the replica (engine/effect.h). The others continue a piece that could not finish at once.
#pragma once
#include <memory>
#include <optional>
#include <variant>
#include <vector>

#include "engine/effect.h"
#include "engine/kv/state_machine.h"

namespace quorate::host {

// Checks the next part of a snapshot that was received in full.
struct CheckSnapshot {
  ChunkInstalled answer;
  MapSpace space;
  StateCheck check;
};
// Rereads what a state machine keeps in memory, after a batch that was interrupted or abandoned.
struct Reload {
  MapSpace space;
  Index known_applied;               // to the replica
  std::optional<Input> answer = {};  // Applied or Merged, if the batch was written
};
// Writes a large entry that an earlier piece has evaluated.
struct StagedApply {
  Apply apply;
  std::vector<ApplyResult> results;
  StateMachine::StagedBatch batch;
};
// Delivers an answer that had to wait for a report of damage.
struct DeferredAnswer {
  GenerationSwitched answer;
};
// Refuses a write that was still parked when another snapshot arrived, whose rows may be later than its timestamp.
struct RefuseWrite {
  GroupId group;
  Version version;
};

using Work =
    std::variant<Apply, RunQuery, Prepare, MergeEntries, FindWaste, SwitchGeneration,
                 DropGeneration, OpenSnapshot, ReadChunk, CloseSnapshot, InstallChunk, RebuildStep,
                 CheckSnapshot, Reload, std::unique_ptr<StagedApply>, DeferredAnswer, RefuseWrite>;

// An input that makes the replica stop. It has none for that purpose, but stops when one of these answers reports a failure.
inline Input StopInput(StopReason reason, GroupId group = {}) {
  if (reason == StopReason::kDataLoss)
    return Answered{.id = {}, .group = group, .at = {}, .answers = {}, .ok = false};
  return WasteFound{.group = group, .era = {}, .upto = {}, .end = {}, .ok = false};
}

}  // namespace quorate::host
