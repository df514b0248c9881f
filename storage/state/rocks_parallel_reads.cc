#include "storage/state/rocks_parallel_reads.h"

#include <pthread.h>
#include <rocksdb/db.h>

#include <algorithm>
#include <atomic>

#include "storage/state/rocks_reads.h"

namespace quorate {
namespace {

constexpr std::size_t kSliceKeys = 16;
// More than a small machine has cores: a read that misses the page cache only waits.
constexpr std::size_t kReadWorkers = 7;

}  // namespace

class ParallelReads::Batch {
 public:
  Batch(rocksdb::DB& db, std::span<const std::string_view> keys, std::size_t max_bytes)
      : db_(db),
        keys_(keys.begin(), keys.end()),
        values_(keys.size()),
        statuses_(keys.size(), rocksdb::Status::Aborted()),
        max_bytes_(max_bytes) {}

  // Reads slices until none is left, or the values are too large.
  void Read() {
    for (std::size_t bytes = bytes_; bytes < max_bytes_; bytes = bytes_) {
      const std::size_t first = next_.fetch_add(kSliceKeys);
      if (first >= keys_.size()) return;
      const std::size_t count = std::min(kSliceKeys, keys_.size() - first);
      // The row cache keeps the result, and caching blocks too makes a lookup a third slower. It pays only for a client that
      // reads neighbouring keys one by one.
      rocksdb::ReadOptions options =
          keys_.size() < kSliceKeys ? rocksdb::ReadOptions() : OneTimeReadOptions();
      options.value_size_soft_limit = max_bytes_ - bytes;
      db_.MultiGet(options, db_.DefaultColumnFamily(), count, &keys_[first], &values_[first],
                   &statuses_[first], /*sorted_input=*/true);
      for (std::size_t i = first; i < first + count; ++i) bytes_ += values_[i].size();
    }
  }

  void Report(TakeRow take) const {
    for (std::size_t i = 0; i < keys_.size(); ++i) {
      if (statuses_[i].ok()) take(keys_[i].ToStringView(), values_[i].ToStringView());
      if (statuses_[i].IsNotFound()) take(keys_[i].ToStringView(), std::nullopt);
    }
  }

 private:
  rocksdb::DB& db_;
  const std::vector<rocksdb::Slice> keys_;
  std::vector<rocksdb::PinnableSlice> values_;
  std::vector<rocksdb::Status> statuses_;
  const std::size_t max_bytes_;
  std::atomic<std::size_t> next_ = 0;
  std::atomic<std::size_t> bytes_ = 0;
};

ParallelReads::~ParallelReads() {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    is_stopping_ = true;
  }
  has_work_.notify_all();
  for (std::thread& worker : workers_) worker.join();
}

void ParallelReads::GetMany(std::span<const std::string_view> keys, std::size_t max_bytes,
                            TakeRow take) {
  // Before release 9.0, RocksDB's MultiGet can return a wrong result for a key that is given twice.
  std::vector<std::string_view> unique(keys.begin(), keys.end());
  std::sort(unique.begin(), unique.end());
  unique.erase(std::unique(unique.begin(), unique.end()), unique.end());
  Batch batch(db_, unique, max_bytes);
  if (unique.size() >= 2 * kSliceKeys) {
    Share(batch);
  } else {
    batch.Read();
  }
  batch.Report(take);
}

void ParallelReads::Share(Batch& batch) {
  while (workers_.size() < kReadWorkers) workers_.emplace_back([this] { Work(); });
  std::unique_lock<std::mutex> lock(mutex_);
  batch_ = &batch;
  lock.unlock();
  has_work_.notify_one();
  batch.Read();
  lock.lock();
  batch_ = nullptr;
  is_idle_.wait(lock, [this] { return busy_workers_ == 0; });
}

void ParallelReads::Work() {
  pthread_setname_np(pthread_self(), "state-reader");
  std::unique_lock<std::mutex> lock(mutex_);
  for (;;) {
    has_work_.wait(lock, [this] { return is_stopping_ || batch_ != nullptr; });
    if (is_stopping_) return;
    Batch& batch = *batch_;
    ++busy_workers_;
    lock.unlock();
    // Each worker wakes the next once it runs, so none is woken while all cores are busy.
    has_work_.notify_one();
    batch.Read();
    lock.lock();
    batch_ = nullptr;  // it has no slice left, and no other batch starts while a worker is busy
    if (--busy_workers_ == 0) is_idle_.notify_one();
  }
}

}  // namespace quorate
