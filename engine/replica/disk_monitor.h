// engine/replica/disk_monitor.h — judges this node's disk, so that a node with a bad one does not lead.
//
// Model: the disk is
//     stalled    while a log write has been pending for `election_timeout_min`, or the state store has taken no writes
//                for `StateStoreTimeout`;
//     slow       once its median sync has been far slower than that of most peers for a while, or while the state store
//                refuses writes most of the time and most peers are healthy;
//     recovered  for `Memory` after either. The time doubles with each relapse.
//   Slowness is relative, so a cluster of equally slow disks keeps its leaders and raises no alarm.
// Time: it has no timer. A node steps at least once a second, and a leader at every heartbeat.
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

  // A log sync of so many bytes has ended.
  void OnSync(const StepContext& step, Duration took, std::uint64_t bytes);
  void OnBacklog(const StepContext& step, const StateBacklog& backlog);
  // Once in each step. Returns whether the condition has changed.
  bool Update(const StepContext& step);

  const DiskNotice& notice() const { return notice_; }
  bool IsStateStoreStalled(MonoTime now, const Options& options) const;
  // Whether the disk has become slow or stalled several times in a row, and is not trusted again yet.
  bool is_flapping() const;

 private:
  struct Sync {
    MonoTime at;
    Duration took;
  };

  void CountBacklog(const StepContext& step);
  bool IsSlow(const StepContext& step);
  DiskCondition Judge(const StepContext& step);

  absl::InlinedVector<Sync, 8> syncs_;  // the latest, oldest first
  MonoTime outlier_since_ = kNever;     // of the median sync

  MonoTime backlog_since_ = kNever;
  Duration backlog_excess_;  // time with a full backlog minus time without, within limits
  MonoTime backlog_counted_at_;
  bool is_mostly_backlogged_ = false;

  int faults_ = 0;  // in a row
  MonoTime fault_ended_at_;
  DiskNotice notice_;
};

}  // namespace quorate
