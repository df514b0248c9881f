// sim/check/eras/convergence.h — checks that replicas diverge only by a planted row.
//
// Reported ids: SW-16 replicas that have merged and applied the same have equal states. Without a planted
//   row, no switch is aborted for divergence, and only a node that has missed entries requests a snapshot.
//   A node that knows that it has diverged serves no rows.
#pragma once
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <tuple>
#include <utility>

#include "absl/container/inlined_vector.h"
#include "engine/eventual/message.h"
#include "engine/mode/switch.h"
#include "sim/check/eras/record.h"
#include "sim/check/violation.h"

namespace quorate::sim {

class ConvergenceCheck {
 public:
  ConvergenceCheck(Verdicts& verdicts, const EraRecord& record)
      : verdicts_(verdicts), record_(record) {}

  // The node has produced this message in the current step. It may leave later.
  void OnGossip(NodeId node, GroupId group, const EraGossip& gossip);
  // From this step on, the node reads another generation of its state.
  void OnStateChosen(NodeId node, GroupId group) { known_diverged_.erase({node, group}); }
  // The node has booted, or was wiped.
  void OnMemoryLost(NodeId node);

  // Returns whether the era is known.
  bool CheckHasBegun(NodeId node, EraId id);
  void CheckState(NodeId node, EraId id, const VersionVector& merged, Index applied, Digest state);
  void CheckMayServe(NodeId node, EraId id);
  void CheckMode(NodeId node, EraId id, const ModeState& mode);
  void CheckSwitchStep(GroupId group, const std::optional<SwitchStep>& step);
  void CheckSnapshotRequest(NodeId node, GroupId group);

 private:
  bool MayHaveMissedEntries(NodeId node, GroupId group);

  Verdicts& verdicts_;
  const EraRecord& record_;
  // By era, digest of the merged vector, and applied index.
  std::map<std::tuple<EraId, std::uint64_t, Index>, absl::InlinedVector<Digest, 1>> states_;
  std::set<std::pair<NodeId, GroupId>> known_diverged_;
  std::set<GroupId> lacked_sealed_;  // a node lacked a sealed log when it requested a snapshot
};

}  // namespace quorate::sim
