// engine/health/catch_up.h — whether each of this node's replicas has caught up with the cluster.
//
// Model: a replica does not record how far the others are, so this is read from their messages: the leader's commit index, and
//   in an eventual namespace the version vectors of the connected members. Under load the target moves, so progress is measured
//   in rounds: a round fixes the current target, and ends when the state machine has reached it. A replica has caught up
//   once a round takes at most kCaughtUpWithin. It is behind again when a round takes longer than kBehindAfter, when it needs
//   a snapshot, or when it has lost contact with its leader.
// Threads: one. Source: rounds as in the Raft dissertation, 4.2.1.
#pragma once
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "engine/api/status.h"
#include "engine/replica.h"

namespace quorate {

enum class Freshness : std::uint8_t {
  kCaughtUp,
  kUnconfirmed,  // the other members have not reported how far they are
  kBehind,
  kNeedsSnapshot,
};
const char* NameOf(Freshness freshness);

class CatchUp {
 public:
  static constexpr Duration kBehindAfter = Seconds(5);

  // Before the engine is given the input.
  void OnInput(const Input& input, MonoTime now);
  // The group may have changed.
  void Touch(GroupId group);
  // Examines the groups that may have changed since the last call.
  void Update(const Replica& replica, MonoTime now);
  // Touches every group, and forgets those that were dropped.
  void TouchAll(const Replica& replica);

  Freshness FreshnessOf(GroupId group) const;
  // Whether the replica has caught up once in this boot, or has waited in vain for a leader.
  bool HasStarted(GroupId group) const;
  // For how long the replica has lacked something that it knows of.
  Duration LagOf(GroupId group, MonoTime now) const;
  // For how long it has lacked something without gaining anything. Waiting for a snapshot does not count while the node
  // receives any.
  Duration StalledFor(GroupId group, MonoTime now) const;
  // For how long it has had no leader that is known to work.
  Duration LeaderlessFor(GroupId group, MonoTime now) const;

 private:
  struct Round {
    MonoTime started_at;
    bool is_informed = false;  // the target was complete and current
    Index commit;
    Index configuration;  // only its members count
    std::uint32_t era = 0;
    VersionVector writes;
  };
  struct PeerVector {
    std::uint32_t era = 0;
    VersionVector have;
  };
  struct Group {
    Freshness freshness = Freshness::kUnconfirmed;
    bool is_new = true;
    bool is_touched = false;
    NodeId leader;
    Term term;
    MonoTime leaderless_since = kNever;
    Index commit;                // the highest that any leader has reported
    Term commit_term;            // in which it was reported
    int evidence = 0;            // that `commit` is current
    MonoTime trusted_from = {};  // messages that arrive earlier may be old
    std::map<NodeId, PeerVector> vectors;
    std::optional<Round> round;
    std::uint64_t progress = 0;  // changes whenever the replica gains anything
    MonoTime stalled_since = kNever;
    MonoTime unled_since = kNever;
    bool has_started = false;
    NodeSet ahead;  // hold writes that cannot be fetched yet, because of their timestamps

    void NoteCommit(Index index, Term in) {
      if (index <= commit) return;
      commit = index;
      commit_term = in;
    }
  };
  struct Contact {
    MonoTime linked_at;
    MonoTime heard_at;
  };

  Group& Touched(GroupId id);
  void OnFrame(const FrameReceived& frame, MonoTime now);
  void OnMessage(NodeId from, const PeerMessage& message);
  void DoubtGroupsLedBy(NodeId leader, MonoTime until);
  static void Doubt(Group& group);
  static void FollowLeader(const Raft& raft, MonoTime now, Group& group);
  static void FollowFutureWrites(const Replica& replica, GroupId id, MonoTime now, Group& group);
  void Examine(const Replica& replica, const Raft& raft, MonoTime now, Group& group) const;
  void NoteProgress(const Replica& replica, const Raft& raft, MonoTime now, Group& group);
  bool HasAllVectors(const Raft& raft, const Group& group, MonoTime now) const;
  Round NextRound(const Raft& raft, const Era* era, const Group& group, MonoTime now) const;

  std::map<GroupId, Group> groups_;
  std::vector<GroupId> touched_;
  MonoTime snapshot_progress_at_;       // of any group
  std::map<NodeId, Contact> contacts_;  // of the connected peers
  // The catalogue's index when it caught up: a namespace that is created later starts with nothing to fetch.
  std::optional<Index> catalogue_caught_up_at_;
};

}  // namespace quorate
