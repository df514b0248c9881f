// storage/state/cache_loader.h — reads the rows that clients wait for into the row cache, off the event loop.
//
// Model: uncached keys gather in a queue of loads. The driver takes each as a job with `Begin`, runs `Read` on another thread, and
//   hands the job to `Finish`, in the same order. A job whose rows may have been overwritten meanwhile is discarded.
// Limits: 16 MiB of queued keys, and four jobs of about `max_prefetch_bytes` each.
// Errors: none. A key that cannot be read is left out, so its reader meets the error.
// Threads: the buffer's owner; `Read` on any.
#pragma once
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "engine/service/row_loader.h"
#include "storage/state/buffered_kv.h"
#include "storage/state/prefixed_keys.h"

namespace quorate {

class CacheLoader final : public service::RowLoader {
 public:
  struct Job {
    std::vector<std::string> keys;
    std::uint32_t first_unsynced_layer = 0;
    std::vector<std::pair<std::string, std::optional<std::string>>> rows = {};
  };

  // `buffer` must outlive it.
  explicit CacheLoader(BufferedKv& buffer) : buffer_(buffer) {}

  std::uint64_t Load(const MapSpace& space, std::span<const std::string_view> keys) override;
  std::uint64_t last_finished() const override { return finished_; }

  // nullopt: no load is queued, or enough are in flight.
  std::optional<Job> Begin();
  void Read(Job& job) const;
  // false: the job was discarded.
  bool Finish(const Job& job);

 private:
  BufferedKv& buffer_;
  PrefixedKeys stored_keys_;
  std::deque<std::vector<std::string>> queued_;
  std::size_t queued_bytes_ = 0;
  std::size_t typical_value_bytes_ = 0;  // in the last job
  std::uint64_t begun_ = 0;
  std::uint64_t finished_ = 0;
};

}  // namespace quorate
