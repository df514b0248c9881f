// storage/state/rocks_scrubber.h — verifies the checksums of a running RocksDB database, a few bytes at a time.
//
// Model: a pass checks CURRENT, the MANIFEST and the SST files that were live when it began. It opens each by name, so it
//   notices a missing one. It shares no block cache, and bypasses the page cache if the file system has direct I/O.
//   RocksDB verifies a file in one call, so the pass runs on a thread that is suspended whenever its step is used up.
// Limits: a step can exceed its size by one read. Only the first damage in a file is reported.
// Errors: `ScrubStep::damage` is DataLoss for damage; another code means that a file could not be checked.
// Threads: one caller at a time, beside the database's readers and writer.
#pragma once
#include <atomic>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <utility>

#include "storage/kv.h"

namespace rocksdb {
class DB;
class Env;
class FileSystem;
}  // namespace rocksdb

namespace quorate {

class RocksScrubber {
 public:
  // `files` are the database's, without a cache of descriptors. `db` must outlive the scrubber.
  RocksScrubber(rocksdb::DB& db, std::shared_ptr<rocksdb::FileSystem> files)
      : db_(db), files_(std::move(files)) {}
  ~RocksScrubber();
  RocksScrubber(const RocksScrubber&) = delete;
  RocksScrubber& operator=(const RocksScrubber&) = delete;

  // Blocks until about `max_bytes` are verified, damage is found or the pass ends.
  ScrubStep Step(std::size_t max_bytes);
  // Verifies one file at once, on the calling thread, and drops it from the page cache. OK also if it is no longer in use.
  // `is_stopping` may be nullptr.
  absl::Status VerifyFile(const std::string& name, const std::atomic<bool>* is_stopping);

 private:
  // These run on the thread of the pass.
  void RunPass();
  absl::Status CheckManifest(rocksdb::Env& env);
  absl::Status CheckTable(rocksdb::Env& env, const std::string& name, std::uint64_t size);
  // Waits for a step that has bytes left. false: the scrubber is stopping.
  bool Spend(std::size_t bytes);
  // Ends the step if `found` is an error. false: the scrubber is stopping.
  bool Report(absl::Status found);
  void EndStepAndWait(std::unique_lock<std::mutex>& lock);

  rocksdb::DB& db_;
  const std::shared_ptr<rocksdb::FileSystem> files_;

  std::mutex mutex_;  // guards the next four
  ScrubStep step_;
  std::size_t max_bytes_ = 0;
  bool is_in_step_ = false;
  bool is_stopping_ = false;
  std::condition_variable changed_;

  std::thread pass_;
};

}  // namespace quorate
