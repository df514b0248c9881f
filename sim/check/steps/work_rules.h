// sim/check/steps/work_rules.h — work that has no cause. It gives no wrong result, but it can saturate a link or a disk.
//
// Reported id: STEP-11. Source: docs/internals/eventual.md, Replication.
#pragma once
#include <cstddef>
#include <map>
#include <set>
#include <utility>

#include "sim/check/steps/group_step.h"

namespace quorate::sim {

class WorkRules {
 public:
  void OnLinkUp(NodeId peer);
  void OnStep(const GroupStep& step);

 private:
  // Tells whether something happens more often than a timer could explain.
  class RateLimit {
   public:
    bool Admits(MonoTime now, Duration period);

   private:
    MonoTime since_;
    int count_ = 0;
  };

  // The traffic with one peer in one era, over the current link.
  struct Exchange {
    bool has_pulled = false;
    std::set<WriterId> served = {};  // since its last pull
    OriginAt pushed = {};            // the end of the last message with own entries
    int repeats_requested = 1;       // the first report may show that it holds less
    RateLimit repeats = {};
    std::uint64_t round = 0;  // the last that it was asked
    RateLimit asks = {};
  };

  void FollowReceived(const GroupStep& step, const EraGossip& gossip);
  static void CheckEntries(const GroupStep& step, Exchange& peer, const EraEntries& entries);
  static void CheckAsk(const GroupStep& step, Exchange& peer, const EraAsk& ask);

  std::map<std::pair<NodeId, std::uint32_t>, Exchange> exchanges_;
};

// The same for the effects that concern no single group.
class NodeWorkRules {
 public:
  void OnStep(const Reporter& reporter, const Input& input, const Effects& effects);

 private:
  bool is_flushing_ = false;
};

}  // namespace quorate::sim
