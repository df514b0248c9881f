// sim/check/invariants/requests.h — a read sees what was committed when it arrived (I-17), and an
// acknowledged write is committed (I-6).
#pragma once
#include <map>

#include "sim/check/invariants/ghost_cluster.h"

namespace quorate::sim {

class RequestCheck {
 public:
  void OnBoot(NodeId node) { nodes_[node.value()] = {}; }
  void OnStepBegin() { ++step_; }
  void OnRequest(const GhostReplica& replica, const ClientRequest& request);
  void OnLeading(const GhostReplica& replica) { Confirm(replica); }
  // `heartbeat` is a message of the step's frame.
  void OnHeartbeat(const ObservedStep& step, const PeerMessage& heartbeat);
  void OnQuery(const GhostReplica& replica, const RunQuery& query);
  void OnStepEnd(NodeId node);
  void OnReplyLeft(NodeId node, RequestId id, const Outcome& outcome);
  static void OnLeft(const GhostReplica& replica, const ReadIndexReply& reply);
  static void OnLeft(const GhostReplica& replica, const ForwardReply& reply);

 private:
  struct Pending {
    const GhostReplica* replica;
    bool is_read;
    Index floor;         // a read must see this entry
    std::uint64_t step;  // a quorum must confirm the leader in this step or later
  };
  struct State {
    std::map<RequestId, Pending> pending;
    // Writes that were answered before the step that commits them was observed.
    std::vector<std::pair<const GhostReplica*, Index>> early_replies;
  };
  // The last step in which a replica led or heard its leader.
  struct Confirmation {
    std::uint64_t step = 0;
    std::uint64_t step_while_not_recovering = 0;
  };
  void Confirm(const GhostReplica& replica);
  void CheckConfirmed(const GhostReplica& replica, const Pending& read);

  Places<State> nodes_;
  PerReplica<Confirmation> confirmations_;
  std::uint64_t step_ = 0;
};

}  // namespace quorate::sim
