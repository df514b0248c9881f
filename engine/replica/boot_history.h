// engine/replica/boot_history.h — the watermarks of this node's past boots, and its reaction to an old disk.
//
// Model: from cluster version 7 on, each boot stores the final watermarks of the boots before it, and the log store then
//   counts its writes (engine/peer/watermark.h). The links compare them with what peers have heard (net/peer/link.h). If the
//   disk is old, one write starts a recovery in every group (engine/raft/recovery.cc) and clears the history. A recovery
//   covers all that earlier boots have promised, so the same claim of another peer starts no second one.
// Invariants: a count is announced only once it is synced, so a crash never takes it back. At most one recovery begins in
//   a boot.
#pragma once
#include <optional>
#include <vector>

#include "engine/peer/watermark.h"
#include "engine/replica/context.h"

namespace quorate {

class BootHistory {
 public:
  struct Finding {
    OldDisk claim;
    MonoTime at;
    PersistSeq write;  // that records it
  };

  BootHistory(const Recovered& recovered, std::size_t max_boots);

  // Stores the history once the disk or the cluster version calls for it. In each step, from the first on: the boot record
  // overwrites the previous boot's count.
  void Store(ReplicaContext& context);
  void OnOldDisk(ReplicaContext& context, const OldDisk& claim);

  // The count to announce, given the latest durable write. 0: none yet.
  PersistSeq SyncedWrites(PersistSeq durable) const;
  // nullopt: no peer has shown in this boot that the disk is old.
  const std::optional<Finding>& finding() const { return finding_; }

 private:
  std::vector<Watermark> past_boots_;
  std::optional<PersistSeq> counted_from_;
  std::optional<Finding> finding_;
};

}  // namespace quorate
