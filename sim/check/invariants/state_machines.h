// sim/check/invariants/state_machines.h — every node applies the committed entries in order, and
// reaches the same state (I-7, I-15, I-52, I-55).
#pragma once
#include "sim/check/eras/record.h"
#include "sim/check/invariants/ghost_cluster.h"

namespace quorate::sim {

class StateMachineCheck {
 public:
  explicit StateMachineCheck(const EraRecord& eras) : eras_(eras) {}

  void OnBoot(const GhostNode& node) { states_.Reset(node); }
  void OnRecovered(const GhostReplica& replica, EntryId applied);
  // The state machine continues from the start of the written log.
  void OnStateReplaced(const GhostReplica& replica);
  void CheckOrder(const ObservedStep& step, const GhostReplica& replica, const Apply& apply);
  static void CheckEntries(const GhostReplica& replica, const Apply& apply);
  // Requires `replica.has_view`.
  static void OnView(const GhostReplica& replica, const GroupView& view);
  void OnApplied(const GhostReplica& replica, EntryId applied, Digest digest);
  void OnSeen(const GhostReplica& replica, EntryId applied, Digest digest);

 private:
  struct State {
    Index next;  // to apply; 0 if unknown
    std::optional<std::pair<EntryId, Digest>> last_seen;
  };
  const EraRecord& eras_;
  PerReplica<State> states_;
};

}  // namespace quorate::sim
