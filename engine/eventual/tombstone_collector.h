// engine/eventual/tombstone_collector.h — decides when tombstones and expired rows may be garbage-collected.
//
// Model: a tombstone may go once no older write of its key can arrive. A timestamp is *stable* if every member durably holds,
//   of every writer, an entry that is at least as late; an idle writer makes a *promise*, an entry without writes.
//   All members must also hold the same of every closed log (era_members.h).
//   Every node plans a `Collect` (collect.h) up to the stable timestamp, and the leader logs its own. When a replica
//   applies that entry, it removes the rows, and its *horizon* rises. An expired row is treated as deleted at its expiry time.
// Invariants: the horizon never falls, and does not rise behind a fence.
// Time: this runs on a timer, and only while there is something to gain. It costs a write nothing.
#pragma once
#include <cstdint>
#include <optional>

#include "engine/eventual/era_core.h"
#include "engine/eventual/log_trimmer.h"
#include "engine/eventual/own_writes.h"

namespace quorate {

class TombstoneCollector {
 public:
  // At the end of each step. The timer also serves the log trimmer.
  void ArmTimer(const EraContext& context, const EraCore& core);
  // Returns whether the timer is due, and stops it if so.
  bool TakeTimer(MonoTime now);
  // Appends a promise if the own log ends before something that is to be collected, and this node may write.
  void Promise(EraContext& context, EraCore& core, const OwnWrites& writes) const;
  // Sets `EraOut::collect` if rows may be collected.
  void Plan(EraContext& context, const EraCore& core, const LogTrimmer& trimmer,
            const OwnWrites& writes);

  // Raft has come to this entry, which then waits in the apply gate.
  void OnCollect(const Collect& collect) { is_horizon_stored_ = collect.stores_horizon; }
  void OnStrip(const Strip& strip);
  // The entry has passed the apply gate.
  void OnPassed(const ApplyGate::Entry& entry, const SwitchFence& fence);
  // The state store has applied another Raft entry.
  void OnApplied(const EraContext& context, const SwitchFence& fence);

  // No tombstone with this timestamp or an earlier one is needed any more.
  Stamp horizon() const { return horizon_; }
  MonoTime NextWakeup() const { return plan_at_; }
  friend bool operator==(const TombstoneCollector&, const TombstoneCollector&) = default;

 private:
  struct Candidate {  // for the next Collect
    Stamp upto;
    VersionVector refreshes;  // covers each TTL refresh whose node had not yet merged to `upto`
    std::uint64_t members_epoch = 0;
    WriterList writers;
    friend bool operator==(const Candidate&, const Candidate&) = default;
  };

  // The part of `stable` that no refresh in flight can bring back.
  Collect PastRefreshes(const EraContext& context, const EraCore& core, const OwnWrites& writes,
                        Collect stable);

  Stamp horizon_;
  bool has_remainder_ = false;     // some rows up to the horizon are left for the next entry
  bool is_horizon_stored_ = true;  // the last Collect has put it into the meta row
  std::optional<Candidate> candidate_;
  RemovalPace pace_;
  MonoTime plan_at_ = kNever;
};

// Whether a removal of rows on the promises behind the horizon would start a second merge (coverage.h).
bool HasUnnamedEntries(const EraCore& core);

}  // namespace quorate
