// engine/replica/mode_tracker.h — keeps a node's eras in step with the modes in its namespaces' logs.
//
// Model: an eventual era begins when the log or a snapshot reaches it, and ends when either passes it. An entry or
//   snapshot that covers eventual writes waits until the era holds those writes.
//   The logs of an ended era pass to engine/late/late_logs.h.
// Source: docs/internals/mode_switch.md.
#pragma once
#include <cstdint>
#include <vector>

#include "engine/replica/era_table.h"

namespace quorate {

class ModeTracker {
 public:
  EraTable& eras() { return eras_; }
  const EraTable& eras() const { return eras_; }

  // Adds the eras of a group that was found on disk. They are started separately.
  void Recover(const ReplicaView& view, const RecoveredGroup& group);
  void OnGroupCreated(ReplicaContext& context, const RecoveredGroup& group);
  void OnGroupDropped(ReplicaContext& context, GroupId group);
  // Ends all eras, which replies to their pending requests.
  void OnStop(ReplicaContext& context);

  // The log has reached another mode, or its replay has ended. Returns whether the pending requests of the namespace
  // must be checked against a new era.
  bool OnModeChanged(ReplicaContext& context, const RaftEvents::ModeChanged& changed);
  // Requires: the group exists.
  void OnInstalled(ReplicaContext& context, const RaftEvents::Installed& installed);
  // Allows the entry to be applied: at once, or when the era holds the writes that it covers.
  void OnEntryWaits(ReplicaContext& context, const RaftEvents::Waiting& waiting);
  void OnStateDamaged(ReplicaContext& context, GroupId group);
  void OnApplied(ReplicaContext& context, const Applied& applied);
  void OnMapReplaced(ReplicaContext& context, const GenerationSwitched& switched);

  // Finishes the eras that the step has touched, and returns their groups. The result is valid until the next call.
  const std::vector<GroupId>& Finish(ReplicaContext& context);

 private:
  void BeginEra(ReplicaContext& context, GroupId group, const VersionVector& merged);
  // Ends the group's eras before `until`.
  void EndEras(ReplicaContext& context, GroupId group, std::uint64_t until, EraRefusal why);
  void HelpInstall(ReplicaContext& context, GroupId group);
  void DiscardLostState(ReplicaContext& context, Raft& raft);

  EraTable eras_;
  std::vector<GroupId> finished_;
};

}  // namespace quorate
