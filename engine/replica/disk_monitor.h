// engine/replica/disk_monitor.h — judges this node's disk, so that a node with a bad one does not lead.
//
// Model: the disk is
//     stalled    while a log sync has been pending for `StallLimit`, or the state store has taken no writes for
//                `StateStoreTimeout`;
//     slow       once its median sync has been far slower than that of most peers for a while, or while the state store
//                refuses writes most of the time and most peers are healthy;
//     recovered  for `Memory` after either. The time doubles with each relapse.
//   Slowness is relative, and a stall that most peers share is not remembered, so equally slow disks count as healthy.
//   A sync is pending from the end of the one before it, and only while the process runs.
// Time: it asks for a step once per heartbeat while a sync is pending, so a longer gap shows that the process did not run.
// Source: docs/operate/storage.md.
#pragma once
#include <cstdint>

#include "absl/container/inlined_vector.h"
#include "engine/options.h"
#include "engine/peer/disk_notice.h"
#include "engine/raft/outbox.h"

namespace quorate {

class DiskMonitor {
 public:
  static Duration StateStoreTimeout(const Options& options) {
    return options.election_timeout_max * 2;
  }
  // For how long a sync is representative, and a first fault is remembered.
  static Duration Memory(const Options& options) { return options.election_timeout_max * 12; }

  // First in each step.
  void BeginStep(MonoTime now, const Options& options);
  // Last in each step.
  void EndStep(bool has_pending_writes) { is_syncing_ = has_pending_writes; }
  MonoTime NextWakeup(const Options& options) const {
    return is_syncing_ ? stepped_at_ + options.heartbeat : kNever;
  }
  // A log sync of so many bytes has ended.
  void OnSync(const StepContext& step, Duration took, std::uint64_t bytes);
  void OnBacklog(const StepContext& step, const StateBacklog& backlog);
  // Once in each step. Returns whether the condition has changed.
  bool Update(const StepContext& step);

  const DiskNotice& notice() const { return notice_; }
  Duration sync_wait() const { return sync_wait_; }  // as of the last step
  Duration last_sync() const { return last_sync_; }
  bool IsLogStalled(const Options& options) const { return sync_wait_ > StallLimit(options); }
  bool IsStateStoreStalled(MonoTime now, const Options& options) const;
  // Whether a stall is a reason for clients to leave: most peers are better off, or requests time out anyway.
  bool IsUnusable(MonoTime now, const Options& options, const PeerTable& peers) const;
  // Whether the disk has become slow or stalled several times in a row, and is not trusted again yet.
  bool is_flapping() const;

 private:
  struct Sync {
    MonoTime at;
    Duration took;
  };

  Duration StallLimit(const Options& options) const;
  void CountBacklog(const StepContext& step);
  bool IsSlow(const StepContext& step);
  DiskCondition Judge(const StepContext& step);

  MonoTime stepped_at_;
  bool is_syncing_ = false;
  Duration sync_wait_;
  Duration paused_for_;  // during the current sync
  Duration last_sync_;

  absl::InlinedVector<Sync, 8> syncs_;  // the latest, oldest first
  MonoTime outlier_since_ = kNever;     // of the median sync

  MonoTime backlog_since_ = kNever;
  Duration backlog_excess_;  // time with a full backlog minus time without, within limits
  MonoTime backlog_counted_at_;
  bool is_mostly_backlogged_ = false;

  int faults_ = 0;  // in a row
  MonoTime fault_began_at_;
  MonoTime fault_ended_at_;
  DiskNotice notice_;
};

}  // namespace quorate
