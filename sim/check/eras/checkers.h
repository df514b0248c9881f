// sim/check/eras/checkers.h — owns the record and the checkers of eventual eras, and passes events to them.
//
// Model: it checks nothing itself. The order of its calls decides which violation of an event is reported,
//   and failure fingerprints depend on that. An event that concerns only one part goes directly to that part.
//     record.h             what was written, and which disks hold it
//     origin_logs.h        what a node writes to its logs
//     durability.h         a node relies only on durable entries
//     collection.h         compaction, and the collection of tombstones
//     acknowledgements.h   acknowledged writes are stored, and are not lost
//     cuts.h, ../fences.h  switches to strong
//     convergence.h        replicas do not diverge
//     clients.h            pairs requests and replies, for tokens.h and results.h
// Order: as in invariants.h. Threads: one. Errors: violations go to `Verdicts`.
#pragma once
#include <string_view>
#include <vector>

#include "engine/options.h"
#include "sim/check/eras/clients.h"
#include "sim/check/eras/collection.h"
#include "sim/check/eras/cuts.h"
#include "sim/check/eras/origin_logs.h"
#include "sim/check/fences.h"

namespace quorate::sim {

class EraCheckers {
 public:
  explicit EraCheckers(Verdicts& verdicts, const EraOptions& options = {},
                       const KvLimits& limits = {});

  // ---- a node's disk
  void OnBoot(NodeId node, const Recovered& recovered);
  void OnWrite(NodeId node, PersistSeq seq, const LogRecord& write);
  void OnCrash(NodeId node, PersistSeq surviving);
  void OnWiped(NodeId node);
  // The stopped node's origin logs of the namespace are those of an old copy, whose state has applied this much.
  void OnRestored(NodeId node, GroupId group, const std::vector<RecoveredOrigin>& found,
                  Index applied);

  // ---- the namespace's Raft log
  // `mode`: that of the committed log at this entry, which is applied by itself.
  void OnCommitted(GroupId group, const ModeState& mode, Index index, const Entry& entry);
  // The configuration is committed.
  void OnMembers(GroupId group, const Configuration& members);
  // The node has applied the log up to this mode and these members.
  void OnMode(NodeId node, GroupId group, const ModeState& mode, const Configuration& members);
  // A replica applies such an entry.
  void OnCollect(NodeId node, GroupId group, std::string_view payload);
  void OnSwitchStep(GroupId group, std::string_view payload);
  // The entry at `at` ends the era. Returns the merge of the cut.
  EraOutcome OnEnded(EraId id, Index at, const VersionVector& cut);

  // ---- what a node sends and merges
  void OnGossipLeft(NodeId node, GroupId group, const EraGossip& gossip);
  void OnSnapshotLeft(NodeId node, EraId id, const VersionVector& merged);
  // The node has offered its rows to a peer that rebuilds its state.
  void OnRowsLeft(NodeId node, GroupId group);
  // The node's state has merged and applied this much, and has this digest.
  void OnState(NodeId node, EraId id, const VersionVector& merged, Index applied, Digest state);

  EraRecord record;
  AcknowledgementCheck acknowledgements;
  CollectionCheck collection;
  ConvergenceCheck convergence;
  CutCheck cuts;
  DurabilityCheck durability;
  Fences fences;
  OriginLogCheck logs;
  EraResultCheck results;
  EraTokenCheck tokens;
  EraClients clients;

 private:
  // Makes the era known, if it is not.
  EraReplica WriterOf(NodeId node, EraId id);
  void OnResetLog(NodeId node, PersistSeq seq, const ResetLog& reset);
  void OnAppend(NodeId node, PersistSeq seq, const AppendOrigin& append);
  void OnNewEntry(const EraReplica& replica, OriginAt dot, const OriginEntry& entry);
  void OnDropPrefix(NodeId node, PersistSeq seq, const DropOriginPrefix& prefix);
  void OnDropGroup(NodeId node, PersistSeq seq, GroupId group);
};

}  // namespace quorate::sim
