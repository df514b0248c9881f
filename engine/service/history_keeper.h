// engine/service/history_keeper.h — expires leases, trims histories, and starts their spans.
//
// Model: every node times each lease on its monotonic clock, from the moment at which it sees the last grant or renewal
//   in its applied state. That is after the client sent it, so no lease ends early, whatever the wall clocks do. The leader
//   logs an `Age` when the time is up. A new leader continues with its own timers, after a short grace period in which
//   clients can renew. Time in which the node knows no leader, or does not run, does not count, because no renewal can
//   commit then. A restart loses the timers, so the leader also logs the age of long leases now and then.
// Limits: one batch in flight for each namespace; one timer for each lease.
#pragma once
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include <map>
#include <set>
#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "engine/service/context.h"

namespace quorate::service {

class LeaseTimers {
 public:
  // Moves the timers' clock. Requires: it is called again by `NextTick`.
  void Tick(const Context& context, const Raft& raft);
  // Starts the timers of new grants and renewals, some at a time. Returns whether it has seen all.
  bool Follow(const Context& context, const StateMachine& machine);
  // The `Age` steps that are due. They are due again after a pause.
  history::Steps TakeDue(const Context& context, const StateMachine& machine,
                         std::size_t max_count);
  MonoTime NextDue() const { return due_.empty() ? kNever : due_.begin()->first + outage_; }
  MonoTime NextTick(const Options& options) const {
    return timers_.empty() ? kNever : ticked_at_ + options.election_timeout_min;
  }

 private:
  struct Timer {
    std::uint64_t serial = 0;
    MonoTime since;
    std::uint64_t elapsed_ms = 0;  // by then
    MonoTime due = {};
    bool had_grace = false;
  };

  void Schedule(std::int64_t lease, Timer& timer, MonoTime due);
  void Forget(std::int64_t lease);
  void ForgetRevoked(const Context& context, const history::StagedTable& table,
                     std::uint64_t leases);

  absl::btree_map<std::int64_t, Timer> timers_;
  absl::btree_set<std::pair<MonoTime, std::int64_t>> due_;
  std::uint64_t seen_serial_ = 0;
  std::int64_t last_checked_ = 0;
  Term term_;
  MonoTime grace_until_;
  // The times above are on a clock that is this far behind the monotonic one.
  Duration outage_ = {};
  MonoTime ticked_at_;
  bool had_leader_ = false;
};

class HistoryKeeper {
 public:
  void OnStateChanged(GroupId group) { changed_.insert(group); }
  void Advance(const Context& context);
  void OnOutcome(const Context& context, Ticket ticket, const Outcome& outcome);

  bool Keeps(GroupId group) const { return kept_.contains(group); }
  bool HasWork() const { return !changed_.empty(); }
  MonoTime NextWakeup() const { return wakeups_.empty() ? kNever : wakeups_.begin()->first; }

 private:
  struct Kept {
    std::uint32_t era = 0;
    LeaseTimers leases = {};
    bool is_in_flight = false;
    MonoTime paused_until = {};
    MonoTime wakeup = kNever;
  };

  void Look(const Context& context, GroupId group);
  static void Send(const Context& context, const StateMachine& machine, Kept& kept);
  void SetWakeup(GroupId group, Kept& kept, MonoTime at);

  std::map<GroupId, Kept> kept_;
  std::set<GroupId> changed_;
  std::set<std::pair<MonoTime, GroupId>> wakeups_;
};

}  // namespace quorate::service
