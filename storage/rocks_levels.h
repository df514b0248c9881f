// storage/rocks_levels.h — keeps RocksDB's levels in the shape that compaction_shape.h chooses.
//
// Errors: none. Options that cannot be changed, and a merge that cannot start, are tried again after the next sync. A merge that
//   fails makes RocksDB refuse the next flush, as any compaction does.
// Threads: the one that syncs the store, and one of its own while it merges files.
#pragma once
#include <atomic>
#include <thread>

#include "storage/compaction_shape.h"

namespace rocksdb {
class DB;
}

namespace quorate {

class LevelTuner {
 public:
  // `db` must outlive it, and have been opened with the default `CompactionShape`.
  explicit LevelTuner(rocksdb::DB& db) : db_(db) {}
  // Cancels the merge in flight. After that, `db` may run no more compactions.
  ~LevelTuner();
  LevelTuner(const LevelTuner&) = delete;
  LevelTuner& operator=(const LevelTuner&) = delete;

  void AfterSync();

 private:
  void SetShape(const CompactionShape& shape);

  rocksdb::DB& db_;
  CompactionShape shape_;
  std::atomic<bool> is_merging_ = false;
  std::jthread merger_;
};

}  // namespace quorate
