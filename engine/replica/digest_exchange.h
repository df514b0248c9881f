// engine/replica/digest_exchange.h — replicas of strong namespaces compare the digests of their states.
//
// Model: every replica judges itself, so the leader has no special weight. Once per interval a replica reports its applied index
//   and digest to the members that have not yet reported the same, and a member that knows its own digest at that index replies.
//   Under load replicas are rarely at the same index, so each also reports at every checkpoint (`digest_checkpoint_every`).
//   A namespace whose members all agree costs no message and no timer until it applies an entry or a member restarts.
//   A replica that is outvoted (digest_tally.h) discards its state, and Raft replaces it with a snapshot.
// Invariants: nothing is stored or written to a log, so a restart starts the comparison again.
// Time: the interval is `Options::election_timeout_max`. Errors: a report that cannot be used is a counted drop.
// Source: docs/internals/repair.md.
#pragma once
#include <map>
#include <set>

#include "engine/raft/raft.h"
#include "engine/replica/digest_tally.h"

namespace quorate {

class DigestExchange {
 public:
  // The state machine has this digest at `raft.applied()`: at boot, and after a snapshot has replaced the state.
  void OnStateOpened(const Options& options, const Raft& raft, Digest digest);
  // The same after entries were applied.
  void OnApplied(StepContext& context, Raft& raft, Digest digest);
  void OnReport(StepContext& context, Raft& raft, NodeId from, const DigestReport& report);
  void OnTimer(StepContext& context, GroupMap& groups);
  // Arms the timer if a namespace has something to compare. Once at the end of each step.
  void Finish(const StepContext& context);
  void Forget(GroupId group);

  MonoTime NextWakeup() const { return report_at_; }
  // The members whose state differed from this replica's when the two were last compared.
  NodeSet Disagreeing(const Raft& raft) const;

 private:
  struct Group {
    DigestTally tally;
    Digest digest;  // at the applied index
  };

  // nullptr: this replica has no state to compare at the moment.
  Group* Find(const Raft& raft);
  static void SampleApplied(const Raft& raft, Group& group);
  static void Report(StepContext& context, Raft& raft, NodeId to, DigestReport report);
  static void Judge(StepContext& context, Raft& raft, Group& group, Index index);
  // true: all members agree at the applied index.
  bool AskMembers(StepContext& context, Raft& raft);

  std::map<GroupId, Group> groups_;  // those with a state
  std::set<GroupId> unsettled_;      // not every member is known to agree at the applied index
  MonoTime report_at_ = kNever;
};

}  // namespace quorate
