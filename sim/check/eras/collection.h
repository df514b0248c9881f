// sim/check/eras/collection.h — checks that entries are compacted, and tombstones collected, only when that is safe.
//
// Reported ids: SW-17.
//   An entry is compacted once every member holds it. If it is sealed or its log is long, it is enough that one
//   majority holds all that any node has compacted.
//   Tombstones are collected up to a timestamp once every member holds all entries up to it. No entry gets
//   such a timestamp afterwards.
#pragma once
#include <cstdint>
#include <optional>

#include "engine/eventual/collect.h"
#include "sim/check/eras/record.h"
#include "sim/check/violation.h"

namespace quorate::sim {

class CollectionCheck {
 public:
  // A log is long once `max_kept` entries follow the compacted one.
  CollectionCheck(Verdicts& verdicts, const EraRecord& record, std::uint64_t max_kept)
      : verdicts_(verdicts), record_(record), max_kept_(max_kept) {}

  // From now on every log counts as long, because a node may compact to save space.
  void OnLogsLarge() { max_kept_ = 0; }

  // After the record has the compaction.
  void CheckCompaction(const EraReplica& replica, OriginAt last);
  // Returns whether the `Collect` entry could be decoded, and is of a known era.
  bool CheckHasEra(NodeId node, GroupId group, const std::optional<Collect>& collect);
  void CheckCollect(NodeId node, EraId id, const Collect& collect);
  void CheckNewEntry(const EraReplica& replica, OriginAt dot, Stamp stamp);

 private:
  bool MajorityHoldsAllCompacted(EraId id) const;

  Verdicts& verdicts_;
  const EraRecord& record_;
  std::uint64_t max_kept_;
};

}  // namespace quorate::sim
