// sim/check/steps/snapshot_rules.h — sending, receiving and waiting for a state.
//
// Reported id: STEP-1. Source: docs/internals/raft.md and repair.md.
#pragma once
#include "sim/check/steps/group_step.h"

namespace quorate::sim {

class SnapshotRules {
 public:
  void OnStep(const GroupStep& step);

 private:
  struct Download {
    Generation generation;
    NodeId from;
    SnapshotName name;
    std::uint64_t installed = 0;  // chunks
  };

  void CheckChunks(const GroupStep& step);
  void CheckConfirmation(const GroupStep& step);
  void CheckStrongConfirmation(const GroupStep& step);
  void CheckInstall(const GroupStep& step) const;

  // The peers that have reported each digest of an eventual state, and their witnesses.
  std::map<std::uint64_t, std::pair<NodeSet, NodeSet>> reporters_;
  // The same for a strong state, since it was installed.
  std::map<std::pair<Index, std::uint64_t>, std::pair<NodeSet, NodeSet>> strong_reporters_;
  std::optional<Download> download_;
  std::set<std::pair<std::uint64_t, std::uint64_t>> chunks_;  // of `download_`: number and digest
  NodeId witness_;                                            // that its chunks name
};

}  // namespace quorate::sim
