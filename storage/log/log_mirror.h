// storage/log/log_mirror.h — the second copy of a log's metadata rows.
//
// Model: a small segment store with the metadata rows and one more row, the checkpoint of the main
//   log as of which they are exact. Both change in one batch, so every prefix of the mirror is a
//   valid, if stale, backup.
// Invariants: no file is changed before `Resume` or `Reset`.
// Errors: those of the files. Damage makes the mirror unusable but is not an error.
// Threads: none; one owner.
#pragma once
#include <memory>
#include <optional>

#include "storage/log/segment_kv.h"

namespace quorate {

class LogMirror {
 public:
  static absl::StatusOr<LogMirror> Load(std::unique_ptr<SegmentFiles> files,
                                        std::size_t segment_bytes);

  // What `Load` found. OK for a mirror that is missing or has another format.
  const absl::Status& damage() const { return damage_; }
  // nullopt: the mirror is missing, damaged or has another format.
  std::optional<SegmentBackup> Backup() const;

  // Makes what was loaded durable, or replaces an unusable mirror with an empty one.
  absl::Status Resume();
  // Makes the mirror hold exactly this, durably.
  absl::Status Reset(const KvImage& rows, const SegmentCheckpoint& checkpoint);
  // Applies the changes since the last checkpoint. It syncs only if the segment is full.
  absl::Status Update(KvBatch changes, const SegmentCheckpoint& checkpoint);
  // Starts a new segment if the newest is half full, so that `Update` rarely has to.
  absl::Status RotateEarly();

  // Requires: there is a `Backup`, or `Resume` or `Reset` has succeeded.
  SegmentKv& store() { return *store_; }

 private:
  LogMirror(std::shared_ptr<SegmentFiles> files, std::size_t segment_bytes)
      : files_(std::move(files)), segment_bytes_(segment_bytes) {}

  absl::Status LoadStore();
  std::optional<SegmentCheckpoint> StoredCheckpoint() const;

  std::shared_ptr<SegmentFiles> files_;
  std::size_t segment_bytes_;
  std::unique_ptr<SegmentKv> store_;  // null while the files are unusable
  absl::Status damage_;
};

}  // namespace quorate
