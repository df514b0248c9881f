// sim/check/invariants/damage.h — a read of damaged data fails, and the node then repairs its log,
// discards that state, or stops (I-46).
#pragma once
#include <set>

#include "sim/check/eras.h"
#include "sim/check/invariants/ghost_cluster.h"

namespace quorate::sim {

class DamageCheck {
 public:
  explicit DamageCheck(Eras& eras) : eras_(eras) {}

  void OnBoot(NodeId node);
  void OnLogRead(const GhostNode& node, PortRequest request, bool damaged, bool ok);
  void OnMapRead(const GhostNode& node, bool damaged, bool ok);
  void OnStep(const ObservedStep& step);

 private:
  struct State {
    std::set<PortRequest> damaged_log_reads;
    bool read_damaged_state = false;  // in the current work of a state machine
    bool is_repairing_log = false;
  };
  Eras& eras_;
  Places<State> nodes_;
};

}  // namespace quorate::sim
