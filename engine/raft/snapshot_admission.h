// engine/raft/snapshot_admission.h — decides which snapshots a node receives after they have filled its disk.
//
// Model: a snapshot is a second copy of its namespace until it is complete. When the disk is nearly full, all partial copies
//   are dropped. Together they would fill it again, so the node then receives one snapshot at a time, until none has
//   arrived for a while. One that did not fit even alone waits, so that the others get their turn.
#pragma once
#include <optional>

#include "engine/base/time.h"
#include "engine/options.h"
#include "engine/raft/types.h"

namespace quorate {

class SnapshotAdmission {
 public:
  void OnCopyDropped(GroupId group, MonoTime now, const Options& options) {
    if (now < limited_until_ && current_ == group) {
      waiting_ = group;
      waits_until_ = now + options.election_timeout_max * kTimeoutsToWait;
      current_until_ = now;
    }
    limited_until_ = now + options.election_timeout_max * kTimeoutsOfLimit;
  }

  // Whether the node takes a chunk of this group now.
  bool Admit(GroupId group, MonoTime now, const Options& options) {
    if (now >= limited_until_) return true;
    if (group == waiting_ && now < waits_until_) return false;
    if (group != current_ && now < current_until_) return false;
    current_ = group;
    current_until_ = now + options.election_timeout_max;
    limited_until_ = now + options.election_timeout_max * kTimeoutsOfLimit;
    return true;
  }

 private:
  // A leader that was refused tries again after one election timeout.
  static constexpr int kTimeoutsToWait = 2;
  static constexpr int kTimeoutsOfLimit = 64;

  MonoTime limited_until_;
  std::optional<GroupId> current_;
  MonoTime current_until_;
  GroupId waiting_;
  MonoTime waits_until_;
};

}  // namespace quorate
