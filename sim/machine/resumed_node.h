// sim/machine/resumed_node.h — a machine that resumes from a snapshot of its memory, as its peers see it.
//
// Model: the engine reaches no peer until a link is up, so only the link table is copied. The resume has broken all connections.
//   The machine runs until it stops by itself, or until a peer that has heard nothing since the snapshot links with it. Then it is
//   powered off, and its next boot finds an old disk. It serves no clients.
// Violations: OLD-1 it links with a peer that has heard a write which it has forgotten.
#pragma once
#include <map>

#include "net/peer/link_table.h"
#include "sim/machine/hardware.h"

namespace quorate::sim {

class ResumedNode {
 public:
  // Takes the snapshot.
  ResumedNode(Hardware& hardware, LinkTable links);

  void Start();
  // Returns whether the machine still runs.
  bool Receive(Frame frame, const FrameLabel& label);

 private:
  void SendHellos(const LinkOutputs& outputs);

  Hardware& hardware_;
  LinkTable links_;
  std::map<NodeId, FrameLabel> labels_;  // of a frame to each peer, at the snapshot
};

}  // namespace quorate::sim
