// sim/check/eras/planted_rows.h — which replicas may have a row that a fault has planted.
//
// Model: a fault can change a stored row without the node's knowledge. That replica's rows are not
//   checked until its state is replaced. Once it has sent its state to a peer, the row has *spread*,
//   and no replica's rows of that namespace are checked.
#pragma once
#include <set>
#include <utility>

#include "sim/check/eras/history.h"
#include "sim/check/eras/origin_disk.h"

namespace quorate::sim {

class PlantedRows {
 public:
  PlantedRows(const EraHistory& history, const OriginDisks& disks)
      : history_(history), disks_(disks) {}

  void OnPlanted(NodeId node, GroupId group);
  void OnStateSent(NodeId node, GroupId group);
  void OnStateReplaced(NodeId node, GroupId group);
  void OnWiped(NodeId node);

  bool MayBeAt(NodeId node, GroupId group) const {
    return HasSpread(group) || planted_.contains({node, group});
  }
  // Whether no member of the era is sure to have the right rows.
  bool MayBeEverywhere(EraId id) const;
  bool HasSpread(GroupId group) const { return spread_.contains(group); }
  bool WasEverIn(GroupId group) const { return ever_planted_.contains(group); }
  bool was_ever_anywhere() const { return !ever_planted_.empty(); }

 private:
  using Replicas = std::set<std::pair<NodeId, GroupId>>;

  const EraHistory& history_;
  const OriginDisks& disks_;
  Replicas planted_;
  Replicas replaced_since_spread_;
  std::set<GroupId> ever_planted_;
  std::set<GroupId> spread_;
};

}  // namespace quorate::sim
