// engine/api/status.h — the values that a `NodeView` returns.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <vector>
#include "engine/api/alarm.h"
#include "engine/api/late_summary.h"
#include "engine/base/time.h"
#include "engine/catalogue_command.h"
#include "engine/kv/reply.h"
#include "engine/mode/mode.h"
#include "engine/raft/configuration.h"
#include "engine/rows/history_state.h"
#include "engine/rows/quota.h"

namespace quorate {

struct NamespaceName {
  GroupId id;
  std::string name;
};

// This node's member of a Raft group. Cheap enough to query for each request.
struct GroupStatus {
  NodeId leader;  // 0: none is known
  MonoTime leader_changed_at;
  Term term;
  Index commit;
  Index applied;
  Mode mode = Mode::kStrong;
  bool leads = false;
  bool is_loading = false;         // it replays its log, or is being repaired
  bool is_being_repaired = false;  // or refuses clients because of an old disk
};

// Whether the state of this node's replica can be trusted.
enum class ReplicaHealth : std::uint8_t {
  kOk,
  kLost,          // the state store lacks the namespace; a snapshot is awaited
  kDiverged,      // a majority has a different state; a snapshot is awaited
  kMismatch,      // another member has a different state, and this replica is not outvoted
  kUnrepairable,  // lost, and no member can supply or rebuild it
};
const char* NameOf(ReplicaHealth health);

// A replica that lags by no more than this has caught up.
inline constexpr Duration kCaughtUpWithin = Seconds(1);

struct FollowerStatus {
  NodeId node;
  std::uint64_t missing_entries = 0;  // of those that are committed
  bool needs_snapshot = false;
};

// What status reports show of a group.
struct GroupDetails : GroupStatus {
  Configuration configuration;
  ModeState mode_state;
  ReplicaHealth health = ReplicaHealth::kOk;
  Duration lag;  // for how long the replica has lacked something that it knows of
  std::size_t voters_in_reach = 0;  // heard recently, including this node
  // This node hears a majority, and either leads a quorum that can take its entries or is connected to the leader.
  bool has_quorum = false;
  bool is_waiting = false;                     // since its start, so it completes no majority yet
  std::vector<FollowerStatus> followers = {};  // if this node leads
};

// A namespace's applied state on this node.
struct StateSummary {
  Standing standing;
  Revision revision;
  Size size;
  std::uint64_t stored_rows = 0;  // including tombstones
  Quota quota;
  Digest row_digest;
  std::uint64_t next_expiry_ms = 0;  // 0: no key has a TTL
  std::uint64_t expired_before = 0;
  // It is also stored during an eventual era, where it records nothing.
  std::optional<history::State> stored_history;
  bool awaits_late_writes = false;

  // nullptr unless a history is being recorded.
  const history::State* history() const {
    return stored_history && standing.mode == Mode::kStrong ? &*stored_history : nullptr;
  }
};

enum class MemberState : std::uint8_t { kMember, kJoining, kLeaving };
// A membership change that some group has not finished, as one node sees it.
struct PendingChange {
  Duration age;  // since this node learned of it
  NodeSet blocked_by =
      {};  // members that it needs, and that are unreachable or have a stalled disk
  bool waits_for_mode_switch = false;  // of a namespace that has not finished it
};
struct MembershipStatus {
  struct Member {
    NodeId id;
    MemberState state = MemberState::kMember;
  };
  bool is_removed = false;  // this node is, so the rest may be outdated
  std::vector<Member> members = {};
  std::vector<GroupId> behind = {};  // the groups that have not finished the last change
  std::optional<PendingChange> pending = {};
};

// What it would mean to make the median wall clock the cluster's calendar.
struct ClockReset {
  SetCalendar calendar;
  std::int64_t correction_ms = 0;
  Duration skew;  // of that clock against the majority's
  bool is_skewed = false;
};

// Where the clients of a namespace should connect (engine/health/route.h).
struct Route {
  NodeId target;            // 0: none is known
  bool is_pending = false;  // an election may soon bring a target
  bool serves = false;      // false: this node's clients should move to another node
  friend bool operator==(const Route&, const Route&) = default;
};

}  // namespace quorate
