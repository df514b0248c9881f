// sim/check/eras/holders.h — which nodes hold an entry: queries over all disks and an era's members.
//
// Model: it has no state. An entry can vanish if its only holders were lost, wiped or restored.
//   Each query requires a known era, unless it says otherwise.
#pragma once
#include <cstddef>
#include <vector>

#include "sim/check/eras/history.h"
#include "sim/check/eras/origin_disk.h"

namespace quorate::sim {

// An acknowledged entry that is in no cut. It must reach the Raft log as a late write.
struct OwedEntry {
  OriginAt dot;
  OriginEntry entry;
  NodeId creator;
  NodeSet holders;
};

class EntryHolders {
 public:
  EntryHolders(const EraHistory& history, const OriginDisks& disks)
      : history_(history), disks_(disks) {}

  // The number of disks that hold it.
  std::size_t Count(EraId id, OriginAt dot) const;
  // Of any one configuration. A wiped or restored member counts if it may have held the entry.
  bool AllMembersHold(EraId id, OriginAt dot) const;
  // Of the current voters, by what they hold now.
  bool MajorityHoldsNow(EraId id, OriginAt dot) const;
  // Whether a lost node created it, and no other member holds it.
  bool IsLostWithCreator(EraId id, OriginAt dot) const;

  // The part of `entries` that has not vanished.
  VersionVector Surviving(EraId id, const VersionVector& entries) const;
  // The part of what a client has seen that every later reply must include.
  VersionVector OwedToClient(EraId id, const VersionVector& seen) const;
  // With the absentees and restored nodes that hold each. Empty unless the era is tracked and has ended.
  std::vector<OwedEntry> OutsideCut(EraId id) const;
  // Whether all restored nodes but `except` have fetched again what they had forgotten of the namespace.
  // Until then, another restore could take the last copy of a compacted entry.
  bool HaveRestoresCaughtUp(NodeId except, GroupId group) const;

 private:
  // The furthest entry of the log that a current member holds.
  OriginSeq HeldByAnyMember(EraId id, WriterId writer) const;
  bool HasLostCreator(const RecordedEra& era, WriterId writer) const;

  const EraHistory& history_;
  const OriginDisks& disks_;
};

}  // namespace quorate::sim
