// sim/check/invariants/leaders.h — a term has one leader, which was properly elected and alone
// creates its entries (I-1, I-1b, I-3, I-5, I-22). `Elections` checks timing and disruption.
#pragma once
#include <map>

#include "sim/check/invariants/promises.h"

namespace quorate::sim {

class LeaderCheck {
 public:
  explicit LeaderCheck(PromiseCheck& promises) : promises_(promises) {}

  void OnBoot(const GhostNode& node) { asked_by_shorter_log_.Reset(node); }
  void OnVoteRequest(const GhostReplica& replica, const VoteRequest& request);
  static void OnSend(const ObservedStep& step, const GhostReplica& replica, const Send& send);
  void CheckCampaign(const GhostReplica& replica, const GroupView& view);
  // Call before the step's records are checked: they may hold this leader's first entries.
  void OnLeading(const GhostReplica& replica, Term term);
  void OnEntryCreated(const ObservedStep& step, const GhostReplica& replica, EntryId at,
                      EntryKind kind);
  void OnLeaderMessageLeft(const GhostReplica& replica, Term term);
  // The leader of the group's highest term so far; 0 if there was none.
  NodeId Latest(std::uint32_t slot);

 private:
  void CheckElected(const GhostReplica& replica, Term term);
  bool HasLed(const GhostReplica& replica, Term term);

  PromiseCheck& promises_;
  Places<std::map<Term, NodeId>> leaders_;  // by slot
  PerReplica<bool> asked_by_shorter_log_;   // for its vote, in this boot
};

}  // namespace quorate::sim
