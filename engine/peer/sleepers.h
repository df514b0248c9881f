// engine/peer/sleepers.h — the groups that are asleep at a node, and with whom.
//
// Model: a group in which nothing happens sleeps: who leads it sends no heartbeats for it, and who follows waits for none.
//   Instead two nodes tell each other once a beat, in one number, which groups sleep at both. Who hears that the
//   other one knows of others, or nothing for an election timeout, wakes those that the two have in common under that leader;
//   another link than before wakes all of them. So a group sleeps only
//   while its leader's node is there and knows of it, and thousands of them cost no more than one.
// Invariants: a digest is the sum over the groups that it stands for; 0: there are none.
// Threads: none. Source: our own; CockroachDB and TiKV let idle groups sleep, too.
#pragma once
#include <cstdint>
#include <map>
#include <vector>

#include "engine/base/time.h"
#include "engine/raft/configuration.h"
#include "engine/raft/types.h"

namespace quorate {

class Sleepers {
 public:
  struct Sleeper {
    NodeId leader;
    Term term;
    NodeSet
        with;  // who sleeps, too: at a follower its leader, at a leader the followers that it can reach
    friend bool operator==(const Sleeper&, const Sleeper&) = default;
  };
  // Of the groups that one of two nodes leads.
  struct Common {
    std::uint64_t digest = 0;
    std::size_t groups = 0;
    MonoTime heard{};  // when the other node last said that it knows the same ones
    MonoTime since{};  // when the last of them fell asleep
    friend bool operator==(const Common&, const Common&) = default;
  };

  explicit Sleepers(NodeId self) : self_(self) {}

  void Put(GroupId group, const Sleeper& sleeper, MonoTime now);  // no effect if already there
  void Remove(GroupId group);

  // Whether it leads any of them.
  bool Leads() const { return !followers_.empty(); }
  // What this node leads and `peer` follows; what `peer` leads.
  Common FollowedBy(NodeId peer) const { return Of(followers_, peer); }
  Common LedBy(NodeId peer) const { return Of(leaders_, peer); }
  void HeardFollower(NodeId peer, MonoTime now) { Hear(followers_, peer, now); }
  void HeardLeader(NodeId peer, MonoTime now) { Hear(leaders_, peer, now); }

  // That the two have in common: all, and those that one of them leads.
  std::vector<GroupId> With(NodeId peer) const;
  std::vector<GroupId> With(NodeId peer, NodeId leader) const;
  // Those with somebody who has said nothing since then.
  std::vector<GroupId> SilentSince(MonoTime time) const;
  // Since when whoever is silent for the longest time has been so; kNever: nothing sleeps.
  MonoTime LongestSilence() const;
  friend bool operator==(const Sleepers&, const Sleepers&) = default;

 private:
  using ByPeer = std::map<NodeId, Common>;
  static Common Of(const ByPeer& peers, NodeId peer);
  static void Hear(ByPeer& peers, NodeId peer, MonoTime now);
  ByPeer& SideOf(const Sleeper& sleeper) { return sleeper.leader == self_ ? followers_ : leaders_; }

  NodeId self_;
  std::map<GroupId, Sleeper> sleepers_;
  ByPeer followers_;  // of groups that this node leads
  ByPeer leaders_;
};

}  // namespace quorate
