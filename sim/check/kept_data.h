// sim/check/kept_data.h — a node keeps what it knows to be committed, whatever its peers have lost.
//
// Model: it follows one boot of one node, and needs no knowledge of the others. It therefore holds beyond the fault model too.
// Reported ids: KEEP-1, KEEP-2, KEEP-4.
#pragma once
#include <map>

#include "engine/replica.h"
#include "sim/check/violation.h"

namespace quorate::sim {

class KeptDataCheck {
 public:
  // `verdicts` must outlive it.
  explicit KeptDataCheck(Verdicts& verdicts) : verdicts_(verdicts) {}

  void OnStep(const Replica& replica, const Input& input);

 private:
  struct Known {
    EntryId committed;
    Generation generation;
    NodeId contradicted_by;  // 0: by no leader
    Term contradicted_in = {};
  };

  void OnFrame(const Replica& replica, const FrameReceived& frame);
  // The sender, as the leader of `term`, has this entry.
  void OnLeaderEntry(const Raft* raft, NodeId leader, Term term, EntryId entry);
  void OnGroup(const Raft& raft);

  Verdicts& verdicts_;
  std::map<GroupId, Known> groups_;
  bool has_stopped_ = false;
};

}  // namespace quorate::sim
