// sim/phases/final_scan.h — reads every state and store at the end of a run.
//
// Model: each state of the converged core is read as a client would read it, and judged like any other read. Then the checkers
//   that wait for the end of the run give their verdicts.
// Reported ids: SCAN-1 a state's digest or size does not match its rows · SCAN-2 a state does not follow from the committed log ·
//   SCAN-3 a store holds data that nothing refers to.
#pragma once
#include <vector>

#include "sim/history/call.h"
#include "sim/machine/machine.h"
#include "sim/phases/core.h"
#include "sim/phases/final_checks.h"
#include "sim/shared/shared.h"

namespace quorate::sim {

class FinalScan {
 public:
  FinalScan(Shared& shared, Machines& machines, Core& core)
      : shared_(shared), machines_(machines), core_(core) {}

  // Requires: the core has converged.
  void ScanCore();
  // Only SCAN-1, on every node. That holds even if the nodes have not converged.
  void ScanDigests();
  // What the final checks can use after the scan: each namespace with a voter that has to serve.
  std::vector<FinalChecks::Namespace> Namespaces();

 private:
  void ScanState(const Machine& machine, GroupId group);
  void RecordRead(NodeId node, GroupId group, const Read& range, const KvReply& reply,
                  Index applied);
  void ScanStores(const Machine& machine);
  bool IsWhole(GroupId group) const;

  Shared& shared_;
  Machines& machines_;
  Core& core_;
};

}  // namespace quorate::sim
