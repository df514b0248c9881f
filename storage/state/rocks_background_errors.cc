#include "storage/state/rocks_background_errors.h"

#include <rocksdb/listener.h>

#include <utility>

#include "storage/state/rocks_read_watch.h"

namespace quorate {

class BackgroundErrors::Events final : public rocksdb::EventListener {
 public:
  explicit Events(std::shared_ptr<BackgroundErrors> errors) : errors_(std::move(errors)) {}

  // RocksDB runs flushes on threads of their own.
  void OnFlushBegin(rocksdb::DB* /*db*/, const rocksdb::FlushJobInfo& /*flush*/) override {
    ReadWatch::WaitOnThisThread();
  }

  // A lack of space does not stop writes, and makes RocksDB check the free space before each later compaction.
  void OnBackgroundError(rocksdb::BackgroundErrorReason reason, rocksdb::Status* error) override {
    const bool is_compaction = reason == rocksdb::BackgroundErrorReason::kCompaction;
    bool may_pass = is_compaction && error->IsIOError();
    if (error->IsCorruption() && is_compaction) {
      may_pass = absl::IsUnavailable(errors_->suspicions_->Judge(StatusOf(*error, "compaction")));
    } else if (error->IsCorruption()) {
      errors_->suspicions_->Confirm(StatusOf(*error, "compaction"));
    }
    if (!may_pass) {
      errors_->has_failed_ = true;
    } else if (!error->IsNoSpace()) {
      *error = rocksdb::Status::OK();
    }
  }

  void OnCompactionCompleted(rocksdb::DB* /*db*/, const rocksdb::CompactionJobInfo& job) override {
    const bool is_retried = job.compaction_reason != rocksdb::CompactionReason::kManualCompaction;
    if (job.status.ok() || (is_retried && job.status.IsIOError()))
      errors_->SetCompactionError(StatusOf(job.status, "compaction"));
  }

 private:
  const std::shared_ptr<BackgroundErrors> errors_;
};

std::shared_ptr<rocksdb::EventListener> BackgroundErrors::Listener() {
  return std::make_shared<Events>(shared_from_this());
}

absl::Status BackgroundErrors::compaction_error() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return compaction_error_;
}

void BackgroundErrors::SetCompactionError(absl::Status error) {
  const std::lock_guard<std::mutex> lock(mutex_);
  compaction_error_ = std::move(error);
}

}  // namespace quorate
