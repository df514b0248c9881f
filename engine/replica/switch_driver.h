// engine/replica/switch_driver.h — drives switches from eventual to strong mode to their end.
//
// Model: the leader of a namespace's log checks how far the members are, and proposes the next step (engine/mode/switch.h).
//   It uses only the log and what members tell every peer, so the next leader can continue. A switch may be aborted at
//   any time before its last step.
// Time: every member tracks when the phase began, so a change of leader does not restart the timeout.
// Source: docs/internals/mode_switch.md.
#pragma once
#include <map>
#include <optional>
#include <vector>

#include "engine/mode/outlook.h"
#include "engine/replica/era_table.h"

namespace quorate {

class SwitchDriver {
 public:
  // Checks the switches that are due, or whose group or era the step has touched. `moved`: the groups of those eras.
  void Drive(ReplicaContext& context, const EraTable& eras, const std::vector<GroupId>& moved,
             Duration own_sync_time);
  void Forget(GroupId group) { switches_.erase(group); }
  MonoTime NextWakeup() const { return wakeup_; }

  // The status of a switch in progress, or a dry run. nullopt: this node is not the group's leader, or is not ready.
  std::optional<SwitchOutlook> Outlook(const ReplicaView& view, const EraTable& eras, Now now,
                                       GroupId group, Duration own_sync_time) const;

 private:
  struct Switch {
    Index change;  // the entry that requested it
    bool fenced = false;
    MonoTime since;  // when it began, or was fenced
    // The rest is used by the leader only.
    bool leads = false;
    MonoTime away_since = kNever;  // since when a member is unreachable
    MonoTime check_at = kNever;
  };

  // Updates the group's entry from its log. Returns whether this node has a switch to drive there.
  bool Track(const ReplicaContext& context, GroupId group);
  // Returns when to check again at the latest.
  static MonoTime Advance(ReplicaContext& context, const EraTable& eras, GroupId group,
                          Switch& current, Duration own_sync_time);
  // When the switch is aborted if `blocker` remains.
  static MonoTime AbortAt(const Options& options, const Switch& current, Phase phase,
                          const SwitchBlocker& blocker);

  std::map<GroupId, Switch> switches_;
  MonoTime wakeup_ = kNever;
};

}  // namespace quorate
