// sim/check/eras/record.h — the record of what was written and held in eventual eras. It checks nothing.
//
// Model: it is built from the nodes' writes and replies, not from the engine's state. A checker queries a part directly.
//     history.h        the eras, each with its members and entries (recorded_era.h, created_entries.h)
//     origin_disk.h    what each disk holds
//     holders.h        which nodes hold an entry
//     planted_rows.h   which replicas may have a row that a fault has changed
//   The methods here are the updates that concern several parts.
// Order: as in invariants.h. A write is recorded before it can be durable.
#pragma once
#include <set>
#include <string>
#include <vector>

#include "sim/check/eras/history.h"
#include "sim/check/eras/holders.h"
#include "sim/check/eras/origin_disk.h"
#include "sim/check/eras/planted_rows.h"

namespace quorate::sim {

// One node in one era.
struct EraReplica {
  NodeId node;
  EraId id;
  RecordedEra& era;
  OriginDisk& disk;

  std::string Prefix() const { return PrefixOf(node, id); }
};

struct EraRecord {
  EraRecord() = default;
  EraRecord(const EraRecord&) = delete;  // its parts refer to each other
  EraRecord& operator=(const EraRecord&) = delete;

  // Requires: the era is known.
  EraReplica ReplicaOf(NodeId node, EraId id) {
    return {node, id, history.At(id), disks.FindOrAdd(node)};
  }
  // The write `seq` lets the node's Raft log begin at a state, which contains all that was sealed by then.
  void OnLogStart(NodeId node, PersistSeq seq, GroupId group, const LogStart& start);
  void OnDurable(NodeId node, PersistSeq upto);
  void OnCrash(NodeId node, PersistSeq surviving);
  // The replica has the logs of an old copy, whose state has applied this much.
  void OnRestored(const EraReplica& replica, const std::vector<RecoveredOrigin>& logs,
                  Index applied) const;

  EraHistory history;
  OriginDisks disks;
  EntryHolders holders{history, disks};
  PlantedRows planted{history, disks};
  // The namespaces in which some node has lacked entries that its peers may have compacted.
  std::set<GroupId> ever_lagged;
};

}  // namespace quorate::sim
