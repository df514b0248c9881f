// storage/state/cache_loader.h — reads the rows that requests wait for into memory, off the event loop.
//
// Model: uncached keys and ranges gather in a queue of loads. The driver takes each as a job with `Begin`, runs `Read` on another
//   thread, and hands the job to `Finish`, in the same order. Keys go to the row cache, and ranges become pages (read_ahead.h).
//   While the cache has space, the load of a short range also caches the *segment* after it (known_ranges.h).
//   A job whose rows may have been overwritten meanwhile is discarded.
// Limits: 16 MiB of queued keys, and four jobs of about 4 MiB each.
// Errors: none. What cannot be read is left out, so its reader meets the error.
// Threads: the buffer's owner; `Read` on any.
#pragma once
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "engine/row_loader.h"
#include "storage/state/buffered_kv.h"
#include "storage/state/gap_cache.h"
#include "storage/state/prefixed_keys.h"

namespace quorate {

class CacheLoader final : public RowLoader {
 public:
  struct Job {
    std::vector<std::string> keys = {};
    ReadNeed need = ReadNeed::kValue;
    std::vector<ReadAhead::Request> ranges = {};
    std::optional<ReadAhead::Request> segment = {};  // it starts where one of the ranges ends
    std::size_t expected_rows = 0;
    std::uint32_t first_unsynced_layer = 0;
    std::size_t max_row_bytes = 0;  // depends on the cache's size, which `Read` must not look at
    std::vector<std::pair<std::string, std::optional<std::string>>> rows = {};
    std::vector<ReadAhead::Page> pages = {};
    std::vector<std::string> slow_scans = {};  // where they began
  };

  // `gaps`: over `buffer`, or nullptr. Both must outlive it.
  explicit CacheLoader(BufferedKv& buffer, GapCache* gaps = nullptr)
      : buffer_(buffer), read_ahead_(buffer.read_ahead()), gaps_(gaps) {}

  std::uint64_t Load(const MapSpace& space, std::span<const std::string_view> keys,
                     ReadNeed need) override;
  std::uint64_t LoadRange(const MapSpace& space, const RangeToLoad& range) override;
  std::uint64_t last_finished() const override { return finished_; }
  bool is_idle() const { return queued_.empty() && begun_ == finished_; }
  bool TryWithoutDisk(absl::FunctionRef<void()> read) override {
    return read_ahead_.TryWithoutDisk(read);
  }
  std::uint64_t LoadMissing() override;
  std::unique_ptr<DirectLoad> TakeMissing() override;
  std::uint64_t cache_misses() const override { return rows_found_ + read_ahead_.rows_found(); }
  std::size_t cache_bytes() const override { return buffer_.cache().max_bytes(); }

  // nullopt: no load is queued, or enough are in flight.
  std::optional<Job> Begin();
  void Read(Job& job) const;
  // false: the job's keys were discarded.
  bool Finish(Job& job);

 private:
  class DirectJob;

  // The last queued job, or a new one if that is full.
  Job& OpenJob();
  std::uint64_t Queue(ReadAhead::Request range);
  void AddPages(Job& job);
  void QueueSegment(const std::string& from, const std::string& end_of_table);
  void ReadSegment(Job& job) const;
  void CacheSegment(const ReadAhead::Request& segment);

  BufferedKv& buffer_;
  ReadAhead& read_ahead_;
  GapCache* const gaps_;
  PrefixedKeys stored_keys_;
  std::deque<Job> queued_;
  std::size_t queued_bytes_ = 0;
  std::size_t typical_value_bytes_ = 0;  // in the last job
  std::uint64_t begun_ = 0;
  std::uint64_t finished_ = 0;
  std::uint64_t rows_found_ = 0;
};

}  // namespace quorate
