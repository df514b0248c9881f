// engine/replica/expiry_driver.h — expires the keys of strong namespaces.
//
// Model: when a key is due, the leader logs the cluster time in an Expire entry. The next leader does the same from its
//   own state, so nothing is handed over.
// Units: milliseconds of cluster time. Source: docs/internals/adr/0014-cluster-time.md.
#pragma once
#include <cstdint>
#include <optional>

#include "engine/replica/context.h"
#include "engine/time/expiries.h"

namespace quorate {

class ExpiryDriver {
 public:
  // A state machine reports its earliest expiry time. Ignored if its generation has been replaced.
  void SetNext(const GroupSet& groups, GroupId group, Generation generation,
               std::uint64_t next_expiry_ms);
  void SetHasHistory(GroupId group) { expiries_.SetHasHistory(group); }
  // Notes the Expire entries that the step's effects hand to state machines.
  void OnEffects(const Effects& effects);
  // The group has applied entries. Returns the time of an Expire entry among them.
  std::optional<std::uint64_t> OnApplied(ReplicaContext& context, GroupId group);
  // Cluster time has become known, so every namespace with TTLs is checked.
  void OnClockVerified(ReplicaContext& context);
  void Forget(GroupId group) { expiries_.Forget(group); }

  // Checks all groups if the timer is due, and otherwise those that the step has touched.
  void Drive(ReplicaContext& context);
  // To be called before writes are logged: the wakeup may come later in this iteration of the event loop.
  void DriveIfDue(ReplicaContext& context);
  // Returns when to check the group again at the latest.
  MonoTime DriveGroup(ReplicaContext& context, GroupId group) const;
  MonoTime NextWakeup() const { return wakeup_; }

  const Expiries& expiries() const { return expiries_; }

 private:
  Expiries expiries_;
  MonoTime wakeup_ = kNever;
};

}  // namespace quorate
