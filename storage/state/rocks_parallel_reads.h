// storage/state/rocks_parallel_reads.h — looks up many keys in RocksDB, on several threads.
//
// Model: the keys are split into slices. The caller and the worker threads each take the next slice until none is left,
//   so the lookups use idle cores and overlap their waits for the disk.
// Errors: none. A key whose read fails is left out.
// Threads: one caller at a time; workers of its own from the first large batch on.
#pragma once
#include <condition_variable>
#include <cstddef>
#include <mutex>
#include <span>
#include <string_view>
#include <thread>
#include <vector>

#include "storage/kv.h"

namespace rocksdb {
class DB;
}

namespace quorate {

class ParallelReads {
 public:
  // `db` must outlive it.
  explicit ParallelReads(rocksdb::DB& db) : db_(db) {}
  ~ParallelReads();
  ParallelReads(const ParallelReads&) = delete;
  ParallelReads& operator=(const ParallelReads&) = delete;

  // As `Kv::GetMany`.
  void GetMany(std::span<const std::string_view> keys, std::size_t max_bytes, TakeRow take);

 private:
  class Batch;

  void Share(Batch& batch);
  void Work();

  rocksdb::DB& db_;
  std::vector<std::thread> workers_;

  std::mutex mutex_;  // guards what follows
  std::condition_variable has_work_;
  std::condition_variable is_idle_;
  Batch* batch_ = nullptr;  // that workers may join
  std::size_t busy_workers_ = 0;
  bool is_stopping_ = false;
};

}  // namespace quorate
