// storage/state/cache_warmer.h — fills a cold row cache by scanning the namespaces whose rows miss it.
//
// Model: a scan reads a row for a small part of the cost of a lookup. So once a namespace has had many misses, a *pass* scans
//   it: for rows if reads have missed, and for summaries if writes have. Further misses pay for each page, so the pass pauses once
//   the rows in use are cached. It ends at the last key, or when the cache has no space, and is not repeated.
//   The driver runs jobs as for `CacheLoader`.
// Limits: one page in flight. Errors: a failed scan ends its pass. Threads: the buffer's owner; `Read` on any.
#pragma once
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "storage/state/buffered_kv.h"

namespace quorate {

struct WarmingOptions {
  std::int64_t misses_to_start = 2048;
  std::int64_t misses_per_page = 32;
  KvLimit page = {.rows = 1024, .bytes = std::size_t{256} << 10};
};

class CacheWarmer {
 public:
  using PassId = std::pair<std::string, ReadNeed>;  // the prefix of its table, and what it caches
  struct Job {
    PassId pass;
    std::string from;
    std::uint32_t first_unsynced_layer = 0;
    Summarizer summarizer;
    std::vector<KvRow> rows = {};          // or summaries
    std::optional<std::string> next = {};  // nullopt: the pass ends
  };

  // `buffer` must outlive it.
  explicit CacheWarmer(BufferedKv& buffer, const WarmingOptions& options = {});
  ~CacheWarmer() { buffer_.SetMissListener(nullptr); }
  CacheWarmer(const CacheWarmer&) = delete;
  CacheWarmer& operator=(const CacheWarmer&) = delete;

  // nullopt: no page is due, or one is in flight.
  std::optional<Job> Begin();
  void Read(Job& job) const;
  // false: the job was discarded, and its page is read again.
  bool Finish(const Job& job);

 private:
  struct Pass {
    std::optional<std::string> next;  // nullopt: it has ended
    std::int64_t credit = 0;          // in misses
    bool is_due = false;              // or in flight
  };

  void OnMiss(std::string_view key, ReadNeed need);
  void QueueIfDue(const PassId& id, Pass& pass);

  BufferedKv& buffer_;
  const WarmingOptions options_;
  std::map<PassId, Pass> passes_;
  std::deque<PassId> due_;
  bool is_reading_ = false;
};

}  // namespace quorate
