// engine/replica/era_table.h — the eventual eras that a node holds: their members, inputs and timers.
//
// Model: a namespace can have several eras here, because a node that lags receives entries of an era that its state
//   store has not reached. The *current* era is the one that the state store is in. mode_tracker.h decides when eras
//   begin and end.
// Invariants: the group of every era exists. A pointer to a slot is valid until the slot is erased.
// Errors: a late or foreign input is a counted drop. The caller handles failed I/O.
#pragma once
#include <map>
#include <vector>

#include "engine/replica/context.h"
#include "engine/replica/era_output.h"
#include "engine/replica/era_slot.h"
#include "engine/replica/pacer.h"

namespace quorate {

class EraTable {
 public:
  // These return nullptr if there is no such era.
  EraSlot* Find(EraKey key);
  EraSlot* Oldest(GroupId group);
  EraSlot* Current(const GroupSet& groups, GroupId group);
  const EraSlot* Current(const GroupSet& groups, GroupId group) const;
  const std::map<EraKey, EraSlot>& slots() const { return slots_; }
  // Whether a log of some era differs from that of a peer.
  bool HasFork() const;

  // `based`: the state store is in this era. Requires: the table does not have it.
  EraSlot& Add(const ReplicaView& view, EraKey key, const Configuration& configuration,
               const std::vector<RecoveredOrigin>& found, bool based);
  void Erase(EraKey key);
  void Start(ReplicaContext& context, EraSlot& slot);
  void StartAll(ReplicaContext& context);

  // Calls `act(Era&, EraContext&)`, emits the era's output, and adds the era to `touched`.
  template <class Act>
  void Run(ReplicaContext& context, EraSlot& slot, const Act& act) {
    EraOut out;
    EraContext in = ContextOf(context, slot, out);
    act(slot.era, in);
    EmitEraOutput(context, slot, out);
    Touch(slot.key());
  }
  const std::vector<EraKey>& touched() const { return touched_; }
  void ClearTouched() { touched_.clear(); }
  // Ends the step for a touched era, and arms its timer.
  void Finish(ReplicaContext& context, EraSlot& slot);

  // The state store has applied this configuration.
  void ChangeMembers(ReplicaContext& context, EraSlot& slot, const Configuration& now);
  // Adds the members of configurations that are not applied yet. Without them, a new or lagging node might know none
  // of the current members.
  void FollowLaterMembers(ReplicaContext& context, GroupId group);
  // Passes on the origins that the catalogue has added, and this node's writer. In each step.
  void FollowOrigins(const ReplicaContext& context);

  void OnGossip(ReplicaContext& context, NodeId from, GroupId group, const EraGossip& gossip);
  void OnLinkUp(ReplicaContext& context, NodeId peer);
  void OnLinkDown(NodeId peer);
  void OnPersisted(ReplicaContext& context, GroupId group, PersistSeq upto);
  void OnFlushStarted();
  void OnMapFlushed(ReplicaContext& context);
  void OnPrepared(ReplicaContext& context, const Prepared& in);
  void OnWasteFound(ReplicaContext& context, const WasteFound& in);
  void OnMerged(ReplicaContext& context, const Merged& in);
  void OnOriginRead(ReplicaContext& context, const OriginRead& in);
  void OnTimer(ReplicaContext& context);
  MonoTime NextWakeup() const { return wakeup_; }

 private:
  EraContext ContextOf(const ReplicaContext& context, const EraSlot& slot, EraOut& out) const;
  void Touch(EraKey key);
  void SetPeers(ReplicaContext& context, EraSlot& slot, const NodeSet& members);

  std::map<EraKey, EraSlot> slots_;
  std::vector<EraKey> touched_;
  std::size_t known_origins_ = 0;
  std::optional<WriterId> own_;  // EraContext::own
  MonoTime wakeup_ = kNever;     // no era's timer is due before
  Pacer<EraKey> timers_;
};

}  // namespace quorate
