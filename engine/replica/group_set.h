// engine/replica/group_set.h — the Raft groups of one node, and which of them a step has changed.
//
// Model: code that changes a group calls `Touch`. Before the step ends, `FinishTouched` lets each such group send and
//   apply what became possible. All groups share one flush of the state store.
// Invariants: the system group always exists. At most one flush is in flight.
// Time: `NextWakeup` is a lower bound of the groups' timers. At most `groups_at_once` of them fire in one step.
#pragma once
#include <vector>

#include <set>
#include "engine/catalogue.h"
#include "engine/raft/raft.h"
#include "engine/record.h"
#include "engine/replica/pacer.h"

namespace quorate {

class GroupSet {
 public:
  GroupSet(const Recovered& recovered, BootNumber boot);

  // nullptr: this node does not have the group.
  Raft* Find(GroupId group);
  const Raft* Find(GroupId group) const;
  Raft& at(GroupId group) { return groups_.at(group); }
  const Raft& at(GroupId group) const { return groups_.at(group); }
  bool contains(GroupId group) const { return groups_.contains(group); }
  GroupMap& all() { return groups_; }
  const GroupMap& all() const { return groups_; }
  // The groups that this node leads, including the quiesced ones.
  std::vector<GroupId> Led() const;

  // Creates and starts the group of a new namespace. Returns its initial state.
  RecoveredGroup Create(StepContext& step, GroupId group, const NamespaceInfo& info);
  // Deletes the group's log and state. The group stays in the set until `Erase`.
  void DropStores(StepContext& step, GroupId group) const;
  void Erase(GroupId group) {
    groups_.erase(group);
    sending_.erase(group);
  }
  // How many groups had a snapshot open for sending at the end of the last step.
  std::size_t snapshots_open() const { return sending_.size(); }

  void BeginStep() { touched_.clear(); }
  void Touch(GroupId group);
  // Every group that was touched in this step.
  const std::vector<GroupId>& touched() const { return touched_; }
  // Whether a group was touched since it was last finished.
  bool has_unfinished() const { return !unfinished_.empty(); }
  void FinishTouched(StepContext& step);
  void AbandonStep() { unfinished_.clear(); }

  void OnTimer(StepContext& step);
  // Once at the end of each step.
  void EndStep();
  MonoTime NextWakeup() const { return wakeup_; }

  void RequestFlush() { flush_wanted_ = true; }
  // Starts a requested flush, unless one is in flight. Returns whether it did.
  bool StartFlush(StepContext& step);
  // false: `id` is not the flush in flight.
  bool EndFlush(PortRequest id);
  void OnMapFlushed(StepContext& step, const MapFlushed& flushed);

 private:
  NodeId self_;
  BootNumber boot_;
  GroupMap groups_;
  std::vector<GroupId> touched_;
  std::vector<GroupId> unfinished_;
  std::set<GroupId> sending_;
  MonoTime wakeup_ = kNever;
  Pacer<GroupId> timers_;
  PortRequest flush_;  // in flight; 0: none
  bool flush_wanted_ = false;
};

}  // namespace quorate
