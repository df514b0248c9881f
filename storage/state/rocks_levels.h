// storage/state/rocks_levels.h — keeps RocksDB's levels in the shape that compaction_shape.h chooses.
//
// Errors: options that cannot be changed, and a merge that cannot start or runs out of space, are tried again after the next sync.
//   After other failures of a merge, RocksDB refuses the next flush or `AfterSync` returns the error.
// Threads: the one that syncs the store, the one that writes to it, and one of its own while it merges files.
#pragma once
#include <atomic>
#include <cstdint>
#include <string>
#include <thread>
#include <vector>

#include "absl/status/status.h"
#include "storage/kv.h"
#include "storage/state/compaction_shape.h"

namespace rocksdb {
class DB;
}

namespace quorate {

class LevelTuner {
 public:
  // `db` must outlive it, and have been opened with the default `CompactionShape`.
  LevelTuner(rocksdb::DB& db, std::size_t stagger) : db_(db), stagger_(stagger) {}
  // Cancels the merge in flight. After that, `db` may run no more compactions.
  ~LevelTuner();
  LevelTuner(const LevelTuner&) = delete;
  LevelTuner& operator=(const LevelTuner&) = delete;

  // `dropped`: key ranges that the sync has emptied.
  absl::Status AfterSync(const std::vector<KvDeleteRange>& dropped);
  // Blocks while level 0 has too many files for one more and a compaction or merge is running, but only until one fails.
  void WaitForCompactions() const;
  // Whether level 0 takes no more files until a compaction has succeeded.
  bool IsLevel0Full() const;
  bool NeedsCompaction() const;

 private:
  void SetShape(const CompactionShape& shape);

  rocksdb::DB& db_;
  const std::size_t stagger_;
  CompactionShape shape_;
  std::vector<KvDeleteRange> dropped_;  // whose rows may still be in level 0
  std::atomic<bool> is_merging_ = false;
  absl::Status merge_error_;  // belongs to `merger_` while `is_merging_`
  std::jthread merger_;
};

// Of the SST files, between these keys.
std::uint64_t ApproximateBytes(rocksdb::DB& db, const std::string& from, const std::string& to);
// The greatest number if there is no snapshot.
std::uint64_t OldestSnapshotSequence(rocksdb::DB& db);

// If a lookup is in flight when a compaction ends, RocksDB keeps the compaction's input files until the next flush. This deletes
// them earlier. Threads: any.
void DeleteObsoleteFiles(rocksdb::DB& db);

}  // namespace quorate
