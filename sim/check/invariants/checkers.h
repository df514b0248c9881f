// sim/check/invariants/checkers.h — owns the checkers, and passes them the parts of a step or frame.
//
// Model: it checks nothing itself. The order of its calls decides which violation of an event is
//   reported, and failure fingerprints depend on that.
#pragma once
#include "sim/check/elections.h"
#include "sim/check/eras/checkers.h"
#include "sim/check/invariants/commits.h"
#include "sim/check/invariants/damage.h"
#include "sim/check/invariants/links.h"
#include "sim/check/invariants/log.h"
#include "sim/check/invariants/old_disks.h"
#include "sim/check/invariants/recovery.h"
#include "sim/check/invariants/requests.h"
#include "sim/check/invariants/retention.h"
#include "sim/check/invariants/snapshots.h"
#include "sim/check/invariants/state_machines.h"
#include "sim/check/standings.h"
#include "sim/check/switch_marks.h"

namespace quorate::sim {

class Checkers {
 public:
  Checkers(Verdicts& verdicts, const Options& options);

  void OnBoot(GhostNode& node, const Recovered& recovered, BootNumber boot);
  void OnCrash(GhostNode& node, PersistSeq surviving);
  void OnDurable(GhostNode& node, PersistSeq upto);
  void OnStep(const ObservedStep& step, const Effects& effects);
  void OnMessageLeft(GhostNode& node, NodeId to, const PeerMessage& message);

  GhostCluster cluster;
  Elections elections;
  EraCheckers eras;
  Standings standings;
  Dates dates;
  SwitchMarks switch_marks;
  CommitCheck commits;
  DamageCheck damage{eras.record};
  LinkCheck links;
  PromiseCheck promises;
  LeaderCheck leaders{promises};
  LogCheck log{leaders, dates};
  OldDiskCheck old_disks;
  RecoveryCheck recovery;
  RequestCheck requests;
  RetentionCheck retention;
  SnapshotCheck snapshots{eras};
  StateMachineCheck machines{eras.record};

 private:
  void MakeDurable(GhostNode& node, PersistSeq upto);
  void OnInput(const ObservedStep& step);
  void CheckServing(const ObservedStep& step, const Effects& effects);
  void OnRequest(GhostNode& node, const ClientRequest& request);
  void OnMessageReceived(const ObservedStep& step, const PeerMessage& message);
  void OnRecord(const ObservedStep& step, PersistSeq seq, const LogRecord& record);
  void OnView(const ObservedStep& step, const GhostReplica& replica, const GroupView& view);
  void OnEffect(const ObservedStep& step, const Effect& effect);
  void OnSend(const ObservedStep& step, const Send& send);
  void OnApply(const ObservedStep& step, const Apply& apply);
  void OnQuery(const ObservedStep& step, const RunQuery& query);
  void OnGroupMessageLeft(const GhostReplica& replica, NodeId to, const PeerMessage& message);
};

}  // namespace quorate::sim
