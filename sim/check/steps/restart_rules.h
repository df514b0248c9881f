// sim/check/steps/restart_rules.h — no step would be regretted if the node crashed right after it.
//
// Reported id: STEP-4. Source: docs/internals/mode_switch.md, Restarts; eventual.md, Origin logs.
#pragma once
#include "sim/check/steps/group_step.h"

namespace quorate::sim {

class RestartRules {
 public:
  void OnRecovered(const RecoveredGroup& group) {
    replay_upto_ = group.acted;
    must_wait_ = true;
  }
  // A flush of the state store has begun. It covers all groups.
  void OnFlushStarted(const Raft& raft, const Era* era);
  void OnStep(const GroupStep& step);

 private:
  struct Flush {
    Generation generation;
    std::uint32_t era = 0;
    VersionVector merged;
  };

  void CheckModeIsRecorded(const GroupStep& step);
  void CheckWait(const GroupStep& step);
  void CheckReplay(const GroupStep& step);
  void CheckCompaction(const GroupStep& step) const;

  Index replay_upto_;       // it had acted on this entry before its boot
  PersistSeq mode_write_;   // has recorded the current mode and members
  bool must_wait_ = false;  // it has heard no peer since the boot, and is not trusted yet
  Flush flush_;             // the last one
};

}  // namespace quorate::sim
