// engine/replica/heartbeater.h — heartbeats of all groups, and the quiescing of idle ones.
//
// Model: a node sends each peer one message per interval, with an item for every active group that it leads. One digest
//   stands for all quiesced groups (engine/peer/sleepers.h).
// Invariants: between steps, each group that this node leads is either active or among the sleepers.
// Source: docs/internals/raft.md, rules 14 and 18.
#pragma once
#include <set>
#include <vector>

#include "engine/peer/sleepers.h"
#include "engine/replica/context.h"

namespace quorate {

class Heartbeater {
 public:
  explicit Heartbeater(NodeId self) : sleepers_(self) {}

  void OnHeartbeat(ReplicaContext& context, NodeId from, const Heartbeat& heartbeat);
  void OnReply(ReplicaContext& context, NodeId from, const HeartbeatReply& reply);
  // The link came up or went down: wakes the groups that this node shares with the peer.
  void OnLinkChanged(ReplicaContext& context, NodeId peer);
  void WakeUp(ReplicaContext& context, const std::vector<GroupId>& groups);
  void Forget(GroupId group);

  // Runs the leaders' timers if a heartbeat is due, and returns whether it is.
  bool OnTimer(ReplicaContext& context);
  // Wakes the groups that are shared with a peer that has been silent for an election timeout.
  void WakeSilent(ReplicaContext& context);
  MonoTime NextWakeup(const Options& options) const;

  // At the end of each step, in this order.
  void TrackTouchedGroups(const ReplicaContext& context);
  void SendHeartbeats(ReplicaContext& context);
  static void SendReplies(StepContext& step);

  const Sleepers& sleepers() const { return sleepers_; }

 private:
  void TrackSleep(const ReplicaContext& context, GroupId group);

  std::set<GroupId> active_;  // led by this node, and not quiesced
  Sleepers sleepers_;
  MonoTime heartbeat_at_ = kNever;
  bool is_due_ = false;
};

}  // namespace quorate
