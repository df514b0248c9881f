#include "storage/log/threaded_log.h"

#include <unistd.h>

#include <utility>

#include "engine/base/match.h"

namespace quorate {
namespace {

constexpr std::chrono::milliseconds kMirrorSyncDelay{1000};
// Until then, the mirror's sync waits for a moment when no write is queued.
constexpr std::chrono::milliseconds kMaxMirrorSyncDelay{1250};

}  // namespace

ThreadedLog::ThreadedLog(LogStore store, int wake_fd)
    : store_(std::move(store)), wake_fd_(wake_fd) {
  thread_ = std::thread([this] { Run(); });
}

ThreadedLog::~ThreadedLog() {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    ending_ = true;
  }
  orders_came_.notify_one();
  thread_.join();
}

void ThreadedLog::Append(PersistSeq seq, std::span<const LogRecord> records) {
  written_ = true;
  Enqueue(QueuedWrite{seq, std::vector<LogRecord>(records.begin(), records.end())});
}

// A turn that wrote nothing wakes nobody.
void ThreadedLog::Sync() {
  if (std::exchange(written_, false)) Enqueue(QueuedSync{});
}

void ThreadedLog::Read(const ReadLog& request) { Enqueue(request); }
void ThreadedLog::Read(const ReadOrigin& request) { Enqueue(request); }

void ThreadedLog::Enqueue(Order order) {
  // A write waits for the end of its turn, so that the thread is woken once for all of it.
  const bool wake = !std::holds_alternative<QueuedWrite>(order);
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    orders_.push_back(std::move(order));
  }
  if (wake) orders_came_.notify_one();
}

void ThreadedLog::RequestScrub(std::size_t max_bytes) {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (std::exchange(is_scrubbing_, true)) return;
    scrub_request_ = max_bytes;
  }
  orders_came_.notify_one();
}

std::optional<ScrubStep> ThreadedLog::TakeScrubStep() {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (scrub_step_) is_scrubbing_ = false;
  return std::exchange(scrub_step_, std::nullopt);
}

std::vector<Input> ThreadedLog::Poll() {
  const std::lock_guard<std::mutex> lock(mutex_);
  return std::exchange(answers_, {});
}

bool ThreadedLog::Wait(std::chrono::nanoseconds timeout) {
  std::unique_lock<std::mutex> lock(mutex_);
  return answers_came_.wait_for(lock, timeout, [this] { return !answers_.empty(); });
}

void ThreadedLog::Run() {
  std::unique_lock<std::mutex> lock(mutex_);
  for (;;) {
    WaitForWork(lock);
    if (ending_ && orders_.empty()) return;
    const bool syncs_mirror = IsMirrorSyncDue();
    const std::optional<std::size_t> scrub_bytes = std::exchange(scrub_request_, std::nullopt);
    std::vector<Order> orders = std::exchange(orders_, {});
    lock.unlock();
    CarryOut(std::move(orders));
    if (syncs_mirror) {
      mirror_dirty_since_.reset();
      store_.SyncMirror().IgnoreError();  // the store repeats the error for the next write
    }
    if (scrub_bytes) RunScrubStep(*scrub_bytes);
    lock.lock();
  }
}

void ThreadedLog::WaitForWork(std::unique_lock<std::mutex>& lock) {
  const auto has_work = [this] {
    return ending_ || !orders_.empty() || scrub_request_.has_value();
  };
  if (mirror_dirty_since_) {
    orders_came_.wait_until(lock, *mirror_dirty_since_ + kMirrorSyncDelay, has_work);
  } else {
    orders_came_.wait(lock, has_work);
  }
}

// Requires: `mutex_` is held.
bool ThreadedLog::IsMirrorSyncDue() const {
  if (!mirror_dirty_since_) return false;
  return std::chrono::steady_clock::now() - *mirror_dirty_since_ >=
         (orders_.empty() ? kMirrorSyncDelay : kMaxMirrorSyncDelay);
}

void ThreadedLog::RunScrubStep(std::size_t max_bytes) {
  ScrubStep step = failed_ ? ScrubStep() : store_.Scrub(max_bytes);
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    scrub_step_ = std::move(step);
  }
  WakeLoop();
}

// Writes are staged until something needs them in the store; one sync at the end serves every turn.
void ThreadedLog::CarryOut(std::vector<Order> orders) {
  bool sync = false;
  for (Order& order : orders) {
    std::visit(Match{[this](const QueuedWrite& write) {
                       if (failed_) return;
                       absl::Status staged = store_.Stage(write.seq, write.records);
                       if (!staged.ok()) FailAt(write.seq, std::move(staged));
                     },
                     [&sync](const QueuedSync&) { sync = true; },
                     [this](const ReadLog& request) { CarryOutRead(request); },
                     [this](const ReadOrigin& request) { CarryOutRead(request); }},
               order);
  }
  if (!sync || failed_) return;
  const absl::StatusOr<Duration> took = SyncStore();
  if (!took.ok()) return FailAt(Next(synced_), took.status());
  if (store_.last_staged() == synced_) return;
  synced_ = store_.last_staged();
  Answer(Persisted{synced_, *took});
}

absl::StatusOr<Duration> ThreadedLog::SyncStore() {
  const auto since = [](std::chrono::steady_clock::time_point begun) {
    return Duration{std::chrono::nanoseconds(std::chrono::steady_clock::now() - begun).count()};
  };
  const auto write_begun = std::chrono::steady_clock::now();
  if (absl::Status committed = store_.Commit(); !committed.ok()) return committed;
  const auto sync_begun = std::chrono::steady_clock::now();
  absl::Status synced = store_.Sync();
  if (!mirror_dirty_since_) mirror_dirty_since_ = sync_begun;
  const std::lock_guard<std::mutex> lock(mutex_);
  ++figures_.syncs;
  figures_.time = figures_.time + since(sync_begun);
  if (!synced.ok()) return synced;
  return since(write_begun);
}

ThreadedLog::SyncFigures ThreadedLog::sync_figures() {
  const std::lock_guard<std::mutex> lock(mutex_);
  return figures_;
}

absl::Status ThreadedLog::failure() {
  const std::lock_guard<std::mutex> lock(mutex_);
  return failure_;
}

// What was appended before is to be seen. false: the store has failed.
bool ThreadedLog::CommitBeforeRead() {
  if (failed_) return false;
  absl::Status committed = store_.Commit();
  if (!committed.ok()) FailAt(Next(synced_), std::move(committed));
  return !failed_;
}

void ThreadedLog::CarryOutRead(const ReadOrigin& request) {
  const bool committed = CommitBeforeRead();
  OriginRead answer = store_.Read(request);
  answer.ok = answer.ok && committed;
  Answer(std::move(answer));
}

void ThreadedLog::CarryOutRead(const ReadLog& request) {
  LogRead answer;
  answer.id = request.id;
  answer.group = request.group;
  answer.first = request.first;
  answer.ok = false;
  if (CommitBeforeRead()) {
    absl::StatusOr<EntryList> entries =
        store_.ReadEntries(request.group, request.first, request.last, request.max_bytes);
    answer.ok = entries.ok();
    if (entries.ok()) answer.entries = *std::move(entries);
  }
  Answer(std::move(answer));
}

void ThreadedLog::FailAt(PersistSeq seq, absl::Status why) {
  failed_ = true;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    failure_ = std::move(why);
  }
  Answer(PersistFailed{seq});
}

void ThreadedLog::Answer(Input input) {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    answers_.push_back(std::move(input));
  }
  answers_came_.notify_one();
  WakeLoop();
}

void ThreadedLog::WakeLoop() const {
  if (wake_fd_ < 0) return;
  // Fails only when the eventfd's counter is full, and then it is readable already.
  const std::uint64_t one = 1;
  [[maybe_unused]] const ssize_t size = write(wake_fd_, &one, sizeof(one));
}

}  // namespace quorate
