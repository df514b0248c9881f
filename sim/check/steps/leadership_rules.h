// sim/check/steps/leadership_rules.h — transfers, quiescing, and the duties of leaders and voters.
//
// Reported id: STEP-2. Source: docs/internals/raft.md, rules 8, 12, 15 and 18.
#pragma once
#include "sim/check/steps/group_step.h"

namespace quorate::sim {

class LeadershipRules {
 public:
  void OnStep(const GroupStep& step);

 private:
  struct Handover {
    NodeId target;
    MonoTime at;
  };

  bool HasJustFailed(const GroupStep& step, NodeId node) const;
  // The voter with the longest log among those that can certainly take over; nullptr: there is none.
  const Progress* FindSuccessor(const GroupStep& step) const;
  void CheckTransferStart(const GroupStep& step, NodeId target) const;
  void CheckTransferIsNotDue(const GroupStep& step);
  void CheckCampaign(const GroupStep& step);

  NodeSet ordered_;  // to campaign, since another node last led
  // Of this leadership:
  MonoTime leads_since_;
  std::optional<Handover> transfer_;  // and when it began
  OverdueTimer abort_timer_;
  Handover failed_;               // and when it was aborted
  MonoTime full_since_ = kNever;  // while it has a successor and starts no transfer
  // Without a leader:
  MonoTime last_step_at_;
  Duration idle_for_;
};

}  // namespace quorate::sim
