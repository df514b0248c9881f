// engine/replica/boot_history.h — the watermarks of this node's past boots, its wait after a start, and its reaction to an old disk.
//
// Model: each boot stores the final watermarks of the boots before it, and the log store then
//   counts its writes (engine/peer/watermark.h). The links compare them with what peers have heard (net/peer/link.h). If the
//   disk is old, one write starts a recovery in every group (engine/raft/recovery.h) and clears the history. A recovery
//   covers all that earlier boots have promised, so the same claim of another peer starts no second one. A copy of the files
//   starts one too, but without that write, so the operator can withdraw it. Any other start may be a rollback that no peer has
//   revealed yet, so from cluster version 8 on the groups wait for a barrier, or for `start_wait` after the first link.
// Invariants: a count is announced only once it is synced, so a crash never takes it back.
#pragma once
#include <optional>
#include <vector>

#include "engine/peer/watermark.h"
#include "engine/replica/context.h"

namespace quorate {

class BootHistory {
 public:
  BootHistory(const Recovered& recovered, std::size_t max_boots);

  void Start(ReplicaContext& context);
  void OnLinkUp(const StepContext& step);
  // In each step, after the catalogue has been applied.
  void EndWaitIfDue(ReplicaContext& context);
  MonoTime NextWakeup() const { return is_waiting_ ? wait_ends_at_ : kNever; }
  bool is_waiting() const { return is_waiting_; }

  // Stores the history with the boot record, which overwrites the previous boot's count. Later calls do nothing.
  void Store(ReplicaContext& context);
  void OnOldDisk(ReplicaContext& context);

  // The count to announce, given the latest durable write. 0: none yet.
  PersistSeq SyncedWrites(PersistSeq durable) const;
  // The write that records a peer's claim. nullopt: no peer has shown in this boot that the disk is old.
  std::optional<PersistSeq> claim_write() const { return claim_write_; }
  bool is_copy() const { return is_copy_; }
  // When this boot last found its disk old, by either means; nullopt: it has not.
  std::optional<MonoTime> found_old_at() const { return found_old_at_; }

 private:
  void BeginRecovery(ReplicaContext& context, Raft::Evidence evidence);

  std::vector<Watermark> past_boots_;
  std::optional<PersistSeq> counted_from_;
  std::optional<PersistSeq> claim_write_;
  std::optional<MonoTime> found_old_at_;
  bool is_copy_;
  bool is_waiting_ = true;
  MonoTime wait_ends_at_ = kNever;
};

}  // namespace quorate
