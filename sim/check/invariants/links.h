// sim/check/invariants/links.h — frames pass only between the boots that agreed on a link (I-27).
#pragma once
#include <map>

#include "net/peer/frame.h"
#include "sim/check/invariants/ghost_cluster.h"

namespace quorate::sim {

class LinkCheck {
 public:
  void OnBoot(NodeId node) { nodes_[node.value()] = {}; }
  // Before the node's links have accepted or dropped the frame.
  void OnFrameCame(NodeId node, const Frame& frame);
  void OnLinkUp(const GhostNode& node, const LinkUp& up);
  void OnFrameAccepted(const GhostNode& node, const FrameReceived& frame);
  static void OnBatchLeft(const GhostNode& node, const BatchFrame& batch);

 private:
  struct Envelope {
    NodeId from;
    NodeId to;
    ConnNumber sender;
    std::optional<std::uint64_t> cluster;  // of a hello
    std::optional<ConnNumber> receiver;    // of a batch
  };
  struct State {
    std::map<NodeId, BootNumber> links;  // the peer's boot that each link was agreed with
    std::optional<Envelope> last_frame;
  };
  Places<State> nodes_;
};

}  // namespace quorate::sim
