// engine/host/fault_handler.h — decides what becomes of a state that is damaged or unreadable, and when work pauses.
//
// Damage: a state in which any reader finds damage is discarded, and the replica is told.
// Read errors: an I/O error says nothing about the stored bytes, and on shared storage it hits every node at once. So all
//   work pauses, and the failed read is repeated:
//     it succeeds                              work resumes
//     it keeps failing, and peers are healthy  the state is *given up*: it is discarded, and a snapshot is requested
//     it keeps failing for much longer         the same, because each node may have a bad block in another namespace
//     there is no other voter                  it is repeated for ever
//   The rows of a state that was given up stay until a snapshot has replaced them, and the read is still repeated. If it
//   succeeds while no snapshot arrives, this may be the last copy. The node then restarts, which takes the state back.
// Pauses: work also pauses while the store's backlog is full. The replica sees both as `StateBacklog`: it reports a stalled
//   disk, and transfers its leaderships.
// Source: docs/internals/adr/0019-damage-repair.md.
#pragma once
#include <map>
#include <optional>
#include <span>

#include "engine/host/state_table.h"
#include "engine/host/work_queue.h"
#include "engine/ports.h"
#include "engine/repair/damage_trap.h"
#include "engine/replica.h"

namespace quorate::host {

class FaultHandler {
 public:
  // All must outlive it.
  FaultHandler(const Replica& replica, DamageTrap& store, StateTable& states, WorkQueue& queue,
               ClientsPort& clients)
      : replica_(replica), store_(store), states_(states), queue_(queue), clients_(clients) {}

  // The group's state cannot be opened at boot. Returns why the node must stop; nullopt if the state can be repaired.
  std::optional<StopReason> OnBootFailure(const RecoveredGroup& group, const absl::Status& status);
  // The findings of the store's own checks. A list of unreadable states replaces the last one.
  void OnDamageReported(const MapSpace& space);
  void OnUnreadableReported(std::span<const MapSpace> spaces, MonoTime now);
  // Returns what the replica is told instead.
  StateBacklog OnBacklog(StateBacklog backlog);
  // Before each piece of work, to notice that a snapshot is arriving.
  void OnWork(const Work& work, MonoTime now);
  void OnTime(MonoTime now) { is_retry_due_ = is_retry_due_ || NextWakeup() <= now; }

  // If true, `HandleReadErrors` and `DiscardDamagedState` must run before any other work.
  bool HasWork() const {
    return store_.has_damage() ||
           (!replica_.stopped() &&
            (store_.has_failed_reads() || is_retry_due_ || is_paused_ != MustPause()));
  }
  MonoTime NextWakeup() const {
    return is_retry_due_ || states_.with_read_fault().empty() ? kNever : retry_at_;
  }
  // Both return the input for the replica, if there is one.
  std::optional<Input> HandleReadErrors(MonoTime now);
  std::optional<StateDamaged> DiscardDamagedState();

  bool is_backlogged() const { return is_backlogged_; }
  bool is_paused() const { return is_paused_; }
  bool needs_restart() const { return needs_restart_; }
  std::map<GroupId, MonoTime> UnreadableSince() const;

 private:
  bool MustPause() const {
    return is_backlogged_ || (!states_.with_read_fault().empty() && AwaitsRetry());
  }
  bool AwaitsRetry() const;
  ReadFault& MarkUnreadable(State& state, MonoTime now);
  void RetryReads(MonoTime now);

  const Replica& replica_;
  DamageTrap& store_;
  StateTable& states_;
  WorkQueue& queue_;
  ClientsPort& clients_;
  MonoTime retry_at_;
  bool is_retry_due_ = false;
  bool is_backlogged_ = false;
  bool is_paused_ = false;  // as the replica was told
  bool needs_restart_ = false;
};

}  // namespace quorate::host
