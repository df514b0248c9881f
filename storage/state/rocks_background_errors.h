// storage/state/rocks_background_errors.h — decides what the errors of RocksDB's flushes and compactions lead to.
//
// Model: by default, RocksDB refuses all writes after any of them. A compaction that fails with an I/O error or a suspect
//   read has changed nothing, so that error is withdrawn, and RocksDB tries again each second. Failed writes of a flush or of the manifest
//   stay fatal, because it is unknown what they have left on the disk.
// Threads: any.
#pragma once
#include <atomic>
#include <memory>
#include <mutex>

#include "absl/status/status.h"
#include "storage/state/rocks_suspicions.h"

namespace rocksdb {
class EventListener;
}

namespace quorate {

class BackgroundErrors : public std::enable_shared_from_this<BackgroundErrors> {
 public:
  explicit BackgroundErrors(std::shared_ptr<DamageSuspicions> suspicions)
      : suspicions_(std::move(suspicions)) {}

  std::shared_ptr<rocksdb::EventListener> Listener();

  // RocksDB refuses all writes.
  bool has_failed() const { return has_failed_; }
  // Of the last automatic compaction, unless another one has succeeded since.
  absl::Status compaction_error() const;
  void SetCompactionError(absl::Status error);

 private:
  class Events;

  const std::shared_ptr<DamageSuspicions> suspicions_;
  std::atomic<bool> has_failed_ = false;
  mutable std::mutex mutex_;
  absl::Status compaction_error_;
};

}  // namespace quorate
