// storage/state/rocks_reclaimer.h — compacts the key ranges of the state store that deletions have filled with garbage.
//
// Model: RocksDB compacts when files accumulate, so an idle store keeps deleted rows and their tombstones for ever. The
//   reclaimer estimates the garbage that each batch leaves in each table, and compacts a range once that is worth the
//   rewriting. Estimates only decide when to compact: a wrong one costs time or space, never data. They are kept in
//   memory; after a restart, dropped namespaces and the deleted beginnings of tables are found again.
//   It also tidies the files that hold the changes of histories (rocks_change_files.h).
//   RocksDB's own compactions cannot be cancelled, so they are disabled while the disk may be too small for one. The
//   reclaimer then suspects that every write leaves garbage.
// Errors: none. A compaction that fails makes RocksDB refuse the next flush. One that would fill the disk is cancelled
//   and retried later.
// Threads: its own for compactions. `BeforeWrite` and `AfterSync` belong to the store's writer, and do not
//   run concurrently.
#pragma once
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <thread>

#include "storage/state/batch_view.h"

namespace rocksdb {
class DB;
}

namespace quorate {

class Reclaimer {
 public:
  // `db` must outlive the reclaimer.
  explicit Reclaimer(rocksdb::DB& db);
  // Cancels the compaction in flight.
  ~Reclaimer();
  Reclaimer(const Reclaimer&) = delete;
  Reclaimer& operator=(const Reclaimer&) = delete;

  // Reads a sample of the rows that the batch replaces. The estimate is best if the batch is sorted.
  void BeforeWrite(const BatchView& batch);
  // The batches written so far are in SST files.
  void AfterSync();

  struct Garbage {
    std::string from;
    std::string to;  // exclusive
    std::uint64_t bytes = 0;
    std::uint64_t sequence = 0;  // RocksDB keeps the rows for any snapshot older than this
    bool is_routine =
        false;  // old spans of a history, which no scan steps over; it is compacted only if that is profitable

    void Add(const Garbage& other);
  };

 private:
  using Clock = std::chrono::steady_clock;
  using GarbageByTable = std::map<std::string, Garbage>;  // by key prefix

  // Returns whether the disk has room for any automatic compaction, and enables them accordingly.
  bool GateAutoCompactions(std::uint64_t incoming_bytes);
  void Run();
  void Survey();
  void Absorb(const GarbageByTable& added);
  void TidyChangeFiles();
  // Runs at most one compaction. false: nothing is due until more garbage is added.
  bool CompactNext();
  void Compact(const Garbage& garbage);
  // Both are included. false: it failed or was cancelled.
  bool CompactKeys(const std::string& first, const std::string& last);

  rocksdb::DB& db_;
  // The writer's.
  GarbageByTable written_;
  bool has_written_changes_ = false;
  bool compacts_automatically_ = true;

  std::mutex mutex_;  // guards the next three
  GarbageByTable synced_;
  bool has_synced_changes_ = false;
  bool is_stopping_ = false;
  std::condition_variable wakeup_;

  // The reclaimer thread's.
  GarbageByTable known_;
  Clock::time_point retry_at_;         // after a failure
  Clock::time_point low_priority_at_;  // no low-priority compaction starts earlier

  std::thread thread_;
};

}  // namespace quorate
