// engine/request/fallback.h — lets a node without a quorum serve a strong namespace that allows it.
//
// Model: fallback begins on an operator's request, by the policy's timer, or when a partitioned node still has undecided
//   fallback entries, as after a restart. It ends when the node has a leader. Meanwhile the service sends it the plain requests
//   (service/fallback_gate.h). Writes, and an operator's start, go to a log (fallback_log.h) that drains as late writes.
// Invariants: a request that was meant for the Raft log never comes here, so a write in doubt is not applied twice. A reply waits
//   for the sync of every write that it could show. An entry leaves the overlay only when this node has applied its verdict.
// Limits: all overlays together hold at most `Options::max_fallback_bytes`, and all logs six times as much.
// Time: a namespace that does not allow fallback has no state and no timer here. The others are examined once per heartbeat.
#pragma once
#include <cstddef>
#include <map>
#include <span>
#include <string_view>

#include "engine/api/fallback_status.h"
#include "engine/eventual/token.h"
#include "engine/request/fallback_log.h"

namespace quorate {

// Whether the token names late writes that this replica has not decided yet, and still may.
bool LacksLateWrites(const Raft& raft, const Catalogue& catalogue, const Token& token);

// Whether the node has undecided fallback writes of an earlier era than the current one, which is strong.
bool OwesEarlierFallback(const LateLogs& late, const Raft& raft);

class Fallback {
 public:
  // A request of kind kStartFallback.
  void OnStart(ReplicaContext& context, const ClientRequest& request);
  // Completes a fallback read or write. `stored`: the reply to its query, from the state at `applied`.
  Reply Serve(ReplicaContext& context, const ClientRequest& request, const Payload& stored,
              Index applied);
  // false: the read is not for an overlay.
  bool OnOriginRead(ReplicaContext& context, const OriginRead& read);
  // At the end of each step.
  void Finish(ReplicaContext& context);
  void Forget(GroupId group) { groups_.erase(group); }
  MonoTime NextWakeup() const { return groups_.empty() ? kNever : sweep_at_; }

  // Whether any of these keys may have an undecided fallback write of this node.
  bool MayHaveWritten(GroupId group, std::span<const std::string_view> keys) const;
  FallbackStatus StatusOf(GroupId group) const;
  std::size_t bytes() const;

 private:
  struct Group {
    FallbackPhase phase = FallbackPhase::kOff;
    bool is_manual = false;
    MonoTime leaderless_since = kNever;
    Index recorded;  // a restart replays the Raft log at least this far
    FallbackLog log;
    bool knows_keys = false;  // the overlay has every key with an undecided fallback write
  };

  FallbackObstacle ObstacleOf(const ReplicaView& view, const Raft& raft, MonoTime now) const;
  // Apart from a leader.
  FallbackObstacle WhyNotServed(const ReplicaView& view, const Raft& raft) const;
  void Update(ReplicaContext& context, GroupId id);
  bool ShouldBeActive(const ReplicaContext& context, const Raft& raft, const Group& group) const;
  static bool Shows(const ReplicaContext& context, const Group& group, const Payload& token);
  // Sets the result, unless it refuses the batch.
  Refusal Write(ReplicaContext& context, const ClientRequest& request, const Payload& stored,
                Outcome& outcome);

  std::map<GroupId, Group> groups_;
  MonoTime sweep_at_;
};

}  // namespace quorate
