// sim/phases/revival.h — what a cluster owes once old disks may have lost its writes: it serves again by itself.
//
// Model: all nodes are healed. The checkers' record of the logs is void, so the members and namespaces are those that the leaders
//   have now. Every member has to end its recovery and reach its leader's state; then each voter serves a write and a read.
//   A member whose state is of a later era than the leader's cannot go back, and has to refuse requests instead.
#pragma once
#include <list>
#include <map>
#include <optional>
#include <string>
#include <tuple>

#include "sim/phases/probe.h"

namespace quorate::sim {

class Revival {
 public:
  explicit Revival(Machines& machines);

  // Returns what it still waits for.
  std::optional<std::string> Poll();

 private:
  Machine& At(NodeId node) const { return *machines_[node.value() - 1]; }
  // In the highest term; nullptr: none.
  const Raft* LeaderOf(GroupId group) const;
  // Whether the node's state has an era or a seal that the leader's whole log does not reach.
  bool IsOnLostBranch(NodeId node, const Raft& leader) const;
  std::optional<std::string> FindLaggingMember(const Raft& leader) const;

  Machines& machines_;
  std::map<std::tuple<NodeId, GroupId, std::uint32_t>, VersionVector>
      sealed_;  // by era, at the start
  bool has_converged_ = false;
  std::list<Probe> probes_;
  std::list<Probe> refused_probes_;  // none of them may be served
};

}  // namespace quorate::sim
