#include "node/map_flusher.h"

#include <unistd.h>

#include <cstdint>

namespace quorate {
namespace {

constexpr std::size_t kMostBuffers = 4;  // in memory, while the disk is slow

}  // namespace

MapFlusher::~MapFlusher() {
  if (thread_.joinable()) thread_.join();
}

bool MapFlusher::StartIfDue() {
  if (thread_.joinable() || !failure_.ok()) return false;
  if (!is_requested_ && map_.pending_flushes().empty() && map_.unflushed_bytes() < buffer_bytes_)
    return false;
  is_requested_ = false;
  under_way_ = map_.TakePendingFlushes();
  ended_ = false;
  thread_ = std::thread([this] {
    flushed_ = map_.Flush();
    ended_ = true;
    const std::uint64_t one = 1;
    [[maybe_unused]] const ssize_t size = write(wake_fd_, &one, sizeof(one));
  });
  return true;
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
  if (!thread_.joinable() || !ended_) return finished;
  thread_.join();
  failure_ = flushed_;
  for (const PortRequest id : std::exchange(under_way_, {}))
    finished.push_back({id, flushed_.ok()});
  return finished;
}

}  // namespace quorate
