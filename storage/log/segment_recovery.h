// storage/log/segment_recovery.h — replays the segments of a log into an index.
//
// Model: the log ends at the first position without an intact record. What follows is a torn tail,
//   unless a later record or header shows that it was durable. Before the checkpoint of a *backup*,
//   unreadable records are skipped instead, and the resident rows as of the checkpoint come from
//   the backup. A backup whose checkpoint contradicts an intact record is ignored.
// Invariants: no file is changed. The resident rows are exact; after damage, other rows may be
//   missing or stale.
// Errors: DataLoss for damage to synced data that no backup covers; those of the survey.
#pragma once
#include "absl/status/statusor.h"
#include "storage/log/segment_index.h"
#include "storage/log/segment_layout.h"

namespace quorate {

// The resident rows of a log as of a checkpoint.
struct SegmentBackup {
  SegmentCheckpoint checkpoint;
  KvImage rows;
};

// `backup` may be null. Requires: `index` is empty.
absl::StatusOr<RecoveredSegments> RecoverSegments(SegmentFiles& files, std::size_t segment_bytes,
                                                  const SegmentBackup* backup, SegmentIndex& index);

}  // namespace quorate
