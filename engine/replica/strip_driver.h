// engine/replica/strip_driver.h — removes the values of expired keys in eventual namespaces.
//
// Model: the leader asks its state machine where the next page of expired rows ends, and logs a Strip entry. Pages follow
//   each other at once while rows are overdue. The next leader starts from its own state.
// Time: cluster time, less the clock bound, so that no member still shows a stripped key.
// Source: docs/internals/eventual.md.
#pragma once
#include <cstdint>
#include <map>

#include "engine/replica/era_table.h"

namespace quorate {

class StripDriver {
 public:
  // Checks all groups if the timer is due, and otherwise those that the step has touched.
  void Drive(ReplicaContext& context, const EraTable& eras);
  // false: it answers another query.
  bool OnAnswered(ReplicaContext& context, const EraTable& eras, const Answered& answered);
  // A merge may have brought an earlier expiry time.
  void Check(ReplicaContext& context, const EraTable& eras, GroupId group);
  void Forget(GroupId group) { groups_.erase(group); }
  MonoTime NextWakeup() const { return wakeup_; }

 private:
  struct Progress {
    Term term;
    PortRequest query = {};  // in flight
    MonoTime asked_at = {};
    Index entry = {};           // the last one proposed
    std::uint64_t upto_ms = 0;  // of the last query
    RemovalPace pace = {};
  };

  // Returns when to check the group again at the latest.
  MonoTime DriveGroup(ReplicaContext& context, const EraTable& eras, GroupId group);

  std::map<GroupId, Progress> groups_;
  MonoTime wakeup_ = kNever;
};

}  // namespace quorate
