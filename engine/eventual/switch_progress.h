// engine/eventual/switch_progress.h — decides which members block the next step of a switch to strong.
//
// Model: a switch may complete when every participant has stopped writing at the current fence (`NotClosed` is empty), has
//   merged exactly the same cut (`NotDrainedTo`), and has the same rows (`DivergedAtCut` in divergence.h). On the leader,
//   `PlanSwitchStep` (engine/replica/switch_driver.cc) combines the three, leaves out the absentees, and decides the step.
//   Each member reports its progress to all peers, so a new leader knows it at once.
//   This is a view, which lasts no longer than a step.
// Source: docs/internals/mode_switch.md.
#pragma once
#include <cstdint>

#include "engine/eventual/era_core.h"
#include "engine/eventual/own_writes.h"

namespace quorate {

class SwitchProgress {
 public:
  SwitchProgress(const EraCore& core, const OwnWrites& writes) : core_(core), writes_(writes) {}

  SwitchFence::Drain OwnDrain() const;

  // ---- before the fence
  NodeSet Unreachable() const;
  // The members that hold entries too far ahead of cluster time. A cut would take those to all members, and after an abort
  // none could write until that time.
  NodeSet Ahead(WallTime date, const ClockLimits& limits) const;

  // ---- behind the fence
  // The members that have not reported that they write no more.
  NodeSet NotClosed() const;
  // The members that have not reported a state of exactly these entries.
  NodeSet NotDrainedTo(const VersionVector& cut) const;
  // Whether the participants hold the same entries.
  bool HoldTheSame() const;
  // The most entries that a participant lacks of what they hold together.
  std::uint64_t EntriesToFetch() const;

 private:
  const EraCore& core_;
  const OwnWrites& writes_;
};

}  // namespace quorate
