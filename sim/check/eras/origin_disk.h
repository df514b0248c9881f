// sim/check/eras/origin_disk.h — what each node's disk holds of the origin logs.
//
// Model: a disk *holds* an entry once that is durable, and still does after it has compacted it.
//   A log can *skip* entries that its peers have compacted. The disk then lacks them until the node has
//   installed a snapshot that contains them.
#pragma once
#include <deque>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "engine/record.h"
#include "sim/check/eras/recorded_era.h"

namespace quorate::sim {

struct OriginDisk {
  // A write that is not durable yet.
  struct Unsynced {
    PersistSeq seq;
    EraId era;
    WriterId writer;
    OriginSeq last;  // 0: it drops all of the era's logs
  };
  struct Gap {
    OriginSeq from;          // the last entry before it
    OriginSeq to;            // the last skipped entry
    bool is_lacked = false;  // the node's state does not contain them yet
  };

  // The end of the part of that log that it holds without a gap.
  OriginSeq HoldsUpTo(EraId era, WriterId writer) const;
  bool Holds(EraId era, OriginAt dot) const;
  // Whether it held the entry before it was restored. Peers may still count on that copy.
  bool HasForgotten(EraId era, OriginAt dot) const;
  // Also true if it may have held the entry before it was wiped or restored.
  bool HoldsOrLost(EraId era, OriginAt dot) const {
    return is_wiped || Holds(era, dot) || HasForgotten(era, dot);
  }
  // Whether its log has durably reached the entry, even if it has since dropped the era's logs.
  bool HasReached(EraId era, OriginAt dot) const;

  // The write `seq` makes the log continue after `last`.
  void Skip(PersistSeq seq, EraId era, OriginAt last);
  // Whether a log's new start only repeats a skip, which a snapshot does. That fills the gap.
  bool FillGap(EraId era, OriginAt last);
  // The write `seq` drops all of the era's logs.
  void StartDrop(PersistSeq seq, EraId era);
  void FinishDrop(EraId era);
  // Takes the ends and gaps of the logs that a boot has found. Returns the entries that it has found.
  VersionVector Recover(EraId era, const EraCoverage& coverage,
                        const std::vector<RecoveredOrigin>& logs);
  // The disk is an old copy, which has these logs, and the entries `sealed` in its state.
  void Restore(EraId era, VersionVector sealed, const std::vector<RecoveredOrigin>& logs);

  std::map<EraId, VersionVector> written;  // including sealed logs that it has deleted
  std::map<EraId, VersionVector> durable;
  std::map<EraId, VersionVector> compacted;
  std::map<EraId, VersionVector> reported;   // to peers, as durable
  std::map<EraId, VersionVector> forgotten;  // what it held before it was restored
  std::map<EraId, VersionVector> held_when_wiped;
  std::map<EraId, VersionVector> held_when_dropped;
  std::map<EraId, std::map<WriterId, OriginSeq>> log_ends;
  std::map<EraId, std::map<WriterId, Gap>> gaps;
  std::set<std::pair<EraId, WriterId>> own_logs;  // in which this boot has created entries
  std::deque<Unsynced> unsynced;
  bool has_booted = false;
  bool has_lost_state = false;  // its state store was deleted, or replaced by an old copy
  bool is_wiped = false;
  bool is_lost = false;  // an operator has declared it permanently lost
};

class OriginDisks {
 public:
  void OnLost(NodeId node) { disks_[node].is_lost = true; }
  void OnStateLost(NodeId node) { disks_[node].has_lost_state = true; }
  // Requires: it was not wiped before.
  void OnWiped(NodeId node);

  const std::map<NodeId, OriginDisk>& all() const { return disks_; }
  OriginDisk& FindOrAdd(NodeId node) { return disks_[node]; }
  // nullptr: nothing is known of the node. The queries below are then false.
  const OriginDisk* Find(NodeId node) const;
  bool IsLost(NodeId node) const;
  bool HasLostState(NodeId node) const;
  bool Holds(NodeId node, EraId era, OriginAt dot) const;
  bool HoldsOrLost(NodeId node, EraId era, OriginAt dot) const;

 private:
  std::map<NodeId, OriginDisk> disks_;
};

}  // namespace quorate::sim
