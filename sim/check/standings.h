// sim/check/standings.h — what nodes tell clients of a namespace's mode, era and epoch, held against each other.
//
// Model: whoever answers a client says how the namespace stands. Each (group, epoch) has one mode and one era, whoever says
//   it; what a node says never falls, over restarts too; who asks for a mode, or at least for an epoch, is served in it.
// Reported ids: SW-1 · SW-2.
// Cost: O(1) an answer. Threads: one. Errors: violations go to `Verdicts`.
#pragma once
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "engine/effect.h"
#include "engine/input.h"
#include "sim/check/violation.h"

namespace quorate::sim {

class Standings {
 public:
  // `verdicts` must outlive this.
  explicit Standings(Verdicts& verdicts) : verdicts_(verdicts) {}

  void OnRequest(NodeId node, const ClientRequest& request);
  void OnReply(NodeId node, RequestId request, const Outcome& outcome);
  // After a step, and the replies that left in it, that has not stopped the node.
  void OnStillRunning(NodeId node);
  // Nobody waits for an answer any more.
  void OnCrash(NodeId node) {
    asked_.erase(node);
    withheld_.erase(node);
  }
  void OnWiped(NodeId node);

 private:
  void OnEpoch(NodeId node, GroupId group, const Standing& standing);
  void OnInspection(NodeId node, GroupId group, const Outcome& outcome);

  struct Asked {
    GroupId group;
    std::optional<Mode> mode;
    std::uint32_t epoch = 0;
    bool switches = false;
    bool inspects = false;
  };
  Verdicts& verdicts_;
  std::map<NodeId, std::map<RequestId, Asked>> asked_;
  std::map<std::pair<GroupId, std::uint32_t>, Standing> epochs_;
  std::map<std::pair<NodeId, GroupId>, Standing> told_;  // the latest
  std::set<NodeId> withheld_;  // nodes that gave their stop as the reason for an unknown outcome
};

}  // namespace quorate::sim
