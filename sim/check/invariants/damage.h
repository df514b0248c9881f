// sim/check/invariants/damage.h — a read of damaged data fails, and the node then repairs its log,
// discards that state, or stops (I-46).
#pragma once
#include <set>
#include <utility>

#include "sim/check/eras/record.h"
#include "sim/check/invariants/ghost_cluster.h"

namespace quorate::sim {

class DamageCheck {
 public:
  explicit DamageCheck(EraRecord& eras) : eras_(eras) {}

  void OnBoot(NodeId node);
  void OnLogRead(const GhostNode& node, PortRequest request, bool damaged, bool ok);
  void OnMapRead(const GhostNode& node, bool damaged, bool ok);
  void OnStep(const ObservedStep& step);
  // A rebuild can copy a row that a fault has changed, as a snapshot can. The new state then still counts as diverged.
  void OnRebuildStep(const ObservedStep& step, const RebuildStep& work);
  void OnSwitched(NodeId node, const GenerationSwitched& switched);

 private:
  struct State {
    std::set<PortRequest> damaged_log_reads;
    bool read_damaged_state = false;  // in the current work of a state machine
    bool is_repairing_log = false;
    std::set<std::pair<GroupId, Generation>> copies_of_diverged_rows;
  };
  EraRecord& eras_;
  Places<State> nodes_;
};

}  // namespace quorate::sim
