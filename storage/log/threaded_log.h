// storage/log/threaded_log.h — the log port with a disk thread of its own.
//
// Model: calls queue up; the disk thread takes what is queued, writes the batches of all turns it finds as one
//   batch, syncs once, and hands answers back through a queue that the driver empties. A read is done in its
//   place in the queue, so that it sees what was appended before it and nothing later.
//   Between batches it also runs scrub steps, and syncs the store's mirror about a second after a write.
// Invariants: `Persisted{upto}` only after a sync that covers `upto`; after a failure there is exactly one
//   `PersistFailed` and never a `Persisted` again.
// Errors: as inputs for the engine.
// Threads: the public functions belong to the driver's thread; the store belongs to the disk thread from
//   construction on.
#pragma once
#include <chrono>
#include <condition_variable>
#include <mutex>
#include <optional>
#include <thread>
#include <vector>

#include "engine/input.h"
#include "engine/ports.h"
#include "storage/log/log_store.h"

namespace quorate {

class ThreadedLog final : public LogPort {
 public:
  // `wake_fd`: an eventfd of the driver's loop that is written to whenever an answer has come; -1 = none.
  explicit ThreadedLog(LogStore store, int wake_fd = -1);
  // Finishes what is queued, then ends the thread.
  ~ThreadedLog() override;
  ThreadedLog(const ThreadedLog&) = delete;
  ThreadedLog& operator=(const ThreadedLog&) = delete;

  void Append(PersistSeq seq, std::span<const LogRecord> records) override;
  void Sync() override;
  void Read(const ReadLog& request) override;
  void Read(const ReadOrigin& request) override;

  // Runs one scrub step between writes, and wakes the loop when it is done. Does nothing while an earlier step is
  // in flight or has not been taken.
  void RequestScrub(std::size_t max_bytes);
  std::optional<ScrubStep> TakeScrubStep();

  // Answers that have come in, in order: Persisted, PersistFailed, LogRead, OriginRead.
  std::vector<Input> Poll();
  struct SyncFigures {
    std::uint64_t syncs = 0;
    Duration time;  // of all of them
  };
  SyncFigures sync_figures();
  // Why `PersistFailed` was said; OK: it was not.
  absl::Status failure();
  // Waits until there is an answer, at most `timeout`. Returns whether there is one.
  bool Wait(std::chrono::nanoseconds timeout);

 private:
  struct QueuedWrite {
    PersistSeq seq;
    std::vector<LogRecord> records;
  };
  struct QueuedSync {};
  using Order = std::variant<QueuedWrite, QueuedSync, ReadLog, ReadOrigin>;

  void Enqueue(Order order);
  void Run();
  void WaitForWork(std::unique_lock<std::mutex>& lock);
  bool IsMirrorSyncDue() const;
  void RunScrubStep(std::size_t max_bytes);
  void WakeLoop() const;
  void CarryOut(std::vector<Order> orders);
  void CarryOutRead(const ReadLog& request);
  void CarryOutRead(const ReadOrigin& request);
  bool CommitBeforeRead();
  // Returns how long the disk took.
  absl::StatusOr<Duration> SyncStore();
  void Answer(Input input);
  void FailAt(PersistSeq seq, absl::Status why);

  LogStore store_;       // the disk thread's
  bool failed_ = false;  // the disk thread's
  PersistSeq synced_;    // the disk thread's
  // The disk thread's: since when the mirror has been dirty.
  std::optional<std::chrono::steady_clock::time_point> mirror_dirty_since_;
  const int wake_fd_;

  std::mutex mutex_;  // over what follows
  std::condition_variable orders_came_;
  std::condition_variable answers_came_;
  std::vector<Order> orders_;
  std::vector<Input> answers_;
  SyncFigures figures_;
  absl::Status failure_;
  std::optional<std::size_t> scrub_request_;
  std::optional<ScrubStep> scrub_step_;
  bool is_scrubbing_ = false;  // from the request until its step is taken
  bool ending_ = false;

  bool written_ = false;  // the driver's: something was appended since the last sync was asked for

  std::thread thread_;
};

}  // namespace quorate
