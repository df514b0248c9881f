// sim/phases/hung_leaders.h — a leader whose log hangs makes way for a healthy follower.
//
// Model: a leader's time runs while one sync of its log is pending, and a quorum of the other voters is sound and connected
//   with it. No request has to wait, so this covers idle and eventual namespaces too.
// Reported id: LIVE-14. Units: virtual nanoseconds. Source: docs/internals/raft.md, rule 11.
#pragma once
#include <cstdint>
#include <map>
#include <utility>

#include "sim/machine/machine.h"
#include "sim/phases/soundness.h"

namespace quorate::sim {

class HungLeaderMonitor {
 public:
  // The bound follows from `options`, which must outlive it.
  HungLeaderMonitor(Shared& shared, const Machines& machines, const Options& options)
      : shared_(shared), machines_(machines), options_(options) {}

  void OnLook(const Soundness& sound);

 private:
  struct Syncs {
    std::int64_t pending_since = -1;
    std::int64_t longest_ns = 0;  // of those before it; an upper bound
  };
  struct Hang {
    std::pair<Term, std::int64_t> term_and_sync;
    std::int64_t since = 0;
    Soundness sound;  // since then
  };

  void LookAtLeader(const Machine& leader, const Raft& raft, const Soundness& sound);
  bool CanOthersElect(const Raft& leader, const Soundness& sound) const;

  Shared& shared_;
  const Machines& machines_;
  const Options& options_;
  std::map<NodeId, Syncs> syncs_;
  std::map<std::pair<NodeId, GroupId>, Hang> hangs_;
};

}  // namespace quorate::sim
