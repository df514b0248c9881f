// sim/check/steps/drain_rules.h — when fallback may start, when a debt of late writes may end, and where late writes may wait.
//
// Model: it follows the node's origin logs and its recorded index from its writes to the log store.
// Reported id: STEP-10. Source: docs/internals/late-writes.md, The drain.
#pragma once
#include <deque>

#include "engine/late/entry.h"
#include "sim/check/steps/group_step.h"

namespace quorate::sim {

class DrainRules {
 public:
  void OnRecovered(const RecoveredGroup& group);
  void OnStep(const GroupStep& step);

 private:
  static constexpr Duration kNoWait{};

  void FollowWrites(const GroupStep& step);
  void CheckFallbackStart(const GroupStep& step);
  void CheckProposal(const GroupStep& step, const Payload& payload) const;
  void CheckSettlement(const GroupStep& step, const SettleDebt& settle) const;

  // The last entry of each log that has any left, by era and writer.
  std::map<std::pair<std::uint32_t, WriterId>, OriginSeq> logs_;
  Index replays_to_;                                   // a restart replays at least this far
  std::deque<std::pair<PersistSeq, Index>> unsynced_;  // later values, with their writes
  // What may start fallback in this boot:
  bool was_ordered_ = false;
  bool had_late_writes_ = false;      // after the previous step
  Duration shortest_wait_ = kNoWait;  // of the policies that the node has applied
  MonoTime heard_leader_at_{INT64_MIN / 2};
  bool was_active_ = false;
};

}  // namespace quorate::sim
