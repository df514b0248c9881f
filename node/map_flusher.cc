#include "node/map_flusher.h"

#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdint>

namespace quorate {
namespace {

constexpr std::size_t kMostBuffers = 4;  // in memory, while the disk is slow
// A flush sorts and lists all rows. jemalloc releases that memory when the thread ends, and the next flush has to fault it in again.
constexpr std::chrono::seconds kFlushThreadLinger(3);

}  // namespace

MapFlusher::~MapFlusher() {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    is_stopping_ = true;
  }
  wakeup_.notify_one();
  if (thread_.joinable()) thread_.join();
}

void MapFlusher::SetFreeBytes(std::optional<std::uint64_t> free_bytes) {
  constexpr std::uint64_t kMinShrunkBytes = std::uint64_t{64}
                                            << 20;  // the default reserve holds four
  const std::uint64_t share = free_bytes.value_or(UINT64_MAX) / (4 * kMostBuffers);
  buffer_bytes_ = std::min(max_buffer_bytes_, std::max(share, kMinShrunkBytes));
}

bool MapFlusher::StartIfDue() {
  if (is_flushing_ || !failure_.ok()) return false;
  if (!is_requested_ && map_.pending_flushes().empty() && map_.unflushed_bytes() < buffer_bytes_)
    return false;
  is_requested_ = false;
  under_way_ = map_.TakePendingFlushes();
  ended_ = false;
  is_flushing_ = true;
  const std::lock_guard<std::mutex> lock(mutex_);
  has_job_ = true;
  if (!std::exchange(is_thread_available_, true)) {
    if (thread_.joinable()) thread_.join();
    thread_ = std::thread([this] { FlushWhileBusy(); });
  }
  wakeup_.notify_one();
  return true;
}

void MapFlusher::FlushWhileBusy() {
  for (;;) {
    std::unique_lock<std::mutex> lock(mutex_);
    wakeup_.wait_for(lock, kFlushThreadLinger, [this] { return has_job_ || is_stopping_; });
    is_thread_available_ = std::exchange(has_job_, false);
    if (!is_thread_available_) return;
    lock.unlock();
    flushed_ = map_.Flush();
    ended_ = true;
    const std::uint64_t one = 1;
    [[maybe_unused]] const ssize_t size = write(wake_fd_, &one, sizeof(one));
  }
}

// After a failure whoever writes is to hear of it.
bool MapFlusher::IsBehind() const {
  return failure_.ok() && map_.unflushed_bytes() >= kMostBuffers * buffer_bytes_;
}

std::vector<MapStore::FinishedFlush> MapFlusher::Poll() {
  std::vector<MapStore::FinishedFlush> finished;
  if (!failure_.ok()) {
    for (const PortRequest id : map_.TakePendingFlushes()) finished.push_back({id, false});
  }
  if (!is_flushing_ || !ended_) return finished;
  is_flushing_ = false;
  failure_ = flushed_;
  for (const PortRequest id : std::exchange(under_way_, {}))
    finished.push_back({id, flushed_.ok()});
  return finished;
}

}  // namespace quorate
