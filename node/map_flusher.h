// node/map_flusher.h — makes the map durable beside everything else that the node does.
//
// Model: at most one flush is under way, on a thread of its own; what was asked for meanwhile goes with the next one. One
//   begins, too, when much has gathered in memory.
// Threads: the public functions belong to the driver's; the map's store allows a flush beside its readers and its writer.
#pragma once
#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>
#include <vector>

#include "storage/state/map_store.h"

namespace quorate {

class MapFlusher {
 public:
  // `buffer_bytes`: so much in memory is due to be flushed. `wake_fd`: an eventfd of the driver's loop that is written to when
  // a flush has ended.
  MapFlusher(MapStore& map, std::size_t buffer_bytes, int wake_fd)
      : map_(map),
        max_buffer_bytes_(buffer_bytes),
        buffer_bytes_(buffer_bytes),
        wake_fd_(wake_fd) {}
  // Waits for the one that is under way.
  ~MapFlusher();
  MapFlusher(const MapFlusher&) = delete;
  MapFlusher& operator=(const MapFlusher&) = delete;

  // A large buffer shrinks with the free space of the state store's disk, so that its flush fits. nullopt: unknown.
  void SetFreeBytes(std::optional<std::uint64_t> free_bytes);
  // Begins one if the map was asked for any, or holds so much that is not on the disk. Returns whether it did.
  bool StartIfDue();
  // Makes a flush due, however little is in memory.
  void Request() { is_requested_ = true; }
  // The disk does not keep up: nothing is to be written to the map until a flush has ended.
  bool IsBehind() const;
  // What has ended since the last call.
  std::vector<MapStore::FinishedFlush> Poll();
  // Of the flush that failed, after which there is no other one; OK: none has.
  const absl::Status& failure() const { return failure_; }

 private:
  void FlushWhileBusy();

  MapStore& map_;
  const std::size_t max_buffer_bytes_;
  std::size_t buffer_bytes_;
  const int wake_fd_;
  bool is_requested_ = false;
  std::vector<PortRequest> under_way_;
  bool is_flushing_ = false;
  std::mutex mutex_;  // guards the next three
  bool has_job_ = false;
  bool is_stopping_ = false;
  bool is_thread_available_ = false;
  std::condition_variable wakeup_;
  std::thread thread_;
  std::atomic<bool> ended_ = false;
  absl::Status flushed_;  // the thread's until it has ended
  absl::Status failure_;
};

}  // namespace quorate
