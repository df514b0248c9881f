// sim/check/conflicts.h — the conflict records that nodes store, against the writes that were made.
//
// Model: the truth is the tree of writes in which each one's parent is the version that it replaced. The checker does not read
//   what the engine lists as seen. A record counts once any node has stored it, and that node must keep it across snapshots.
// Reported ids: CONFLICT-1, CONFLICT-2.
#pragma once
#include <map>
#include <set>
#include <span>
#include <string>
#include <string_view>

#include "engine/map_port.h"
#include "engine/options.h"
#include "sim/check/eras/record.h"
#include "sim/check/violation.h"

namespace quorate::sim {

class ConflictCheck {
 public:
  ConflictCheck(Verdicts& verdicts, const EraRecord& eras,
                const KvLimits& limits = kDefaultKvLimits)
      : verdicts_(verdicts),
        eras_(eras),
        max_records_(limits.max_conflict_records),
        max_bytes_(limits.max_conflict_bytes) {}

  void OnBoot(NodeId node);
  // Until its next boot, it may lose its records.
  void OnStateFault(NodeId node) { processes_[node].has_fault = true; }
  // The records of a state that is being rebuilt are the node's only if it installs that state.
  void OnRebuild(NodeId node, const MapSpace& space) {
    processes_[node].rebuilt.try_emplace(space);
  }
  void OnWrite(NodeId node, const MapSpace& space, std::span<const MapChange> changes);
  void OnMerged(EraId era, const VersionVector& merged) { merged_[era] = merged; }
  // `stored`: the new state's Table::kLost.
  void OnStateReplaced(NodeId node, const MapSpace& space,
                       const std::map<std::string_view, std::string_view>& stored);
  void OnEnd();

 private:
  struct Process {
    bool has_fault = false;
    std::map<GroupId, std::set<std::string>> positions = {};
    std::map<MapSpace, std::set<std::string>> rebuilt = {};
  };

  void CheckRecord(NodeId node, GroupId group, const MapChange& change);
  bool MayOverflow(GroupId group) const;
  void CheckLosers(EraId era, const std::string& key, const std::vector<CreatedWrite>& writes);

  Verdicts& verdicts_;
  const EraRecord& eras_;
  std::size_t max_records_;
  std::size_t max_bytes_;
  bool has_restarted_ = false;  // any node
  std::map<NodeId, Process> processes_;
  std::map<GroupId, std::set<std::string>> recorded_;
  std::map<EraId, VersionVector> merged_;  // by the replica that merged last
};

}  // namespace quorate::sim
