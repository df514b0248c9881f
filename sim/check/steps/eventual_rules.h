// sim/check/steps/eventual_rules.h — the clock, the writes and the reads of an eventual replica.
//
// Reported id: STEP-6. Source: docs/internals/eventual.md and mode_switch.md.
#pragma once
#include "sim/check/steps/group_step.h"

namespace quorate::sim {

class EventualRules {
 public:
  void OnRecovered(const RecoveredGroup& group);
  void OnLinkUp(NodeId peer) {
    asked_by_.erase(peer);
    epochs_.erase(peer);
  }
  void OnStep(const GroupStep& step);

 private:
  using Round = std::pair<std::uint32_t, std::uint64_t>;  // era and number

  void TrackMembers(const GroupStep& step);
  void TrackRounds(const GroupStep& step);
  void CheckReplay(const GroupStep& step);
  void CheckRefreshFloor(const GroupStep& step);
  void CheckQuorumWrite(const GroupStep& step) const;
  void CheckRead(const GroupStep& step, const OpenRequest& read, const Token& shown);

  Configuration members_;  // as applied
  std::map<NodeId, std::uint64_t>
      epochs_;  // of the configuration that a peer has reported over the current link
  Round last_round_;
  std::map<NodeId, Round> asked_by_;  // over the current link
  // The least that a peer has reported in reply to each round.
  std::map<NodeId, std::map<Round, VersionVector>> replies_;
  VersionVector refresh_floor_;  // that all refreshes have seen, by the last report
  // By the last read of this state or of those that it has replaced. At first: what it may have shown before the boot.
  Token shown_;
  bool has_served_ = false;  // in this boot
};

}  // namespace quorate::sim
