// sim/machine/background_reads.h — runs the jobs of the cache's loader and warmer in simulated time.
//
// Model: a job reads the disk when it begins or when it ends. Most are quick, and some take long enough for their rows to be
//   overwritten, flushed and evicted. A disk that stalls delays them further, and so does `disk.tail`. Others race with a flush and with evictions on purpose. What a job leaves in the cache
//   is checked at once.
#pragma once
#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <limits>
#include <optional>
#include <string>
#include <utility>

#include "sim/shared/shared.h"
#include "storage/state/cache_loader.h"
#include "storage/state/cache_warmer.h"

namespace quorate::sim {

class SimBackgroundReads {
 public:
  struct Store {
    BufferedKv& buffer;
    GapCache& gaps;
    const Kv& checked;                  // compares each read of the buffer with the reference store
    std::function<void()> begin_flush;  // finishes the previous one
    std::function<std::int64_t()> load_end;  // when the disk lets a read that begins now end
  };

  // The references must outlive it.
  SimBackgroundReads(Shared& shared, Choice& choices, Store store)
      : shared_(shared),
        choices_(choices),
        store_(std::move(store)),
        loader_(store_.buffer, &store_.gaps),
        warmer_(std::in_place, store_.buffer, kWarming) {}

  RowLoader& loader() { return loader_; }

  // Finishes the jobs that are due, and begins others.
  void Advance() {
    Advance(loader_, loads_, kSlowLoadNs);
    if (Advance(*warmer_, pages_, kSlowPageNs)) Mark(shared_, "buffer.warmed");
    if (!pages_.empty() || shared_.now() < next_warmer_at_) return;
    // A warmer scans each table only once.
    warmer_.emplace(store_.buffer, kWarming);
    next_warmer_at_ = shared_.now() + kWarmerLastsNs;
  }
  std::int64_t NextDue() const { return std::min(DueOf(loads_), DueOf(pages_)); }

 private:
  static constexpr WarmingOptions kWarming{
      .misses_to_start = 2, .misses_per_page = 1, .page = {.rows = 3, .bytes = 512}};
  static constexpr std::uint64_t kQuickNs = 500'000;
  static constexpr std::uint64_t kSlowLoadNs = 30'000'000;
  static constexpr std::uint64_t kSlowPageNs = 400'000'000;  // no request waits for a page
  static constexpr std::int64_t kWarmerLastsNs = 200'000'000;

  template <class Source>
  struct InFlight {
    typename Source::Job job;
    std::int64_t due = 0;
    bool has_read = false;
  };

  static std::int64_t DueOf(const auto& jobs) {
    return jobs.empty() ? std::numeric_limits<std::int64_t>::max() : jobs.front().due;
  }

  // Reads of keys that no table has push the oldest rows out of a small cache.
  void FlushAndEvict() {
    for (std::uint64_t flushes = 1 + choices_.Below(2); flushes > 0; --flushes)
      store_.begin_flush();
    store_.buffer.FirstUnsyncedLayer();  // hands the flushed rows to the cache
    for (std::uint64_t reads = choices_.Below(12); reads > 0; --reads) {
      store_.buffer.cache().AddRead(std::string(200, '\xff') + std::to_string(++absent_keys_),
                                    std::nullopt);
      store_.buffer.cache().Evict();
    }
  }

  void CheckCached(const auto& rows) const {
    const RowCache& cache = store_.buffer.cache();
    std::string copy;
    for (const auto& [key, value] : rows) {
      if (cache.Peek(key, HashOfKey(key)) != nullptr || cache.FindSummary(key))
        store_.checked.Lend(key, ReadNeed::kSummary, copy).IgnoreError();
    }
  }

  // Returns whether a job has added to the cache.
  template <class Source>
  bool Advance(Source& source, std::deque<InFlight<Source>>& jobs, std::uint64_t slow_ns) {
    bool has_added = false;
    for (; DueOf(jobs) <= shared_.now(); jobs.pop_front()) {
      if (!jobs.front().has_read) source.Read(jobs.front().job);
      if (choices_.Below(4) == 0) FlushAndEvict();
      const bool is_current = source.Finish(jobs.front().job);
      CheckCached(jobs.front().job.rows);
      if (!is_current) Mark(shared_, "buffer.read_outdated");
      has_added |= is_current;
    }
    while (auto job = source.Begin()) {
      const bool reads_now = choices_.Below(4) != 0;
      if (reads_now) source.Read(*job);
      const std::uint64_t max_ns = choices_.Below(4) == 0 ? slow_ns : kQuickNs;
      const auto takes_ns = static_cast<std::int64_t>(1 + choices_.Below(max_ns));
      jobs.push_back({*std::move(job), store_.load_end() + takes_ns, reads_now});
    }
    return has_added;
  }

  Shared& shared_;
  Choice& choices_;
  Store store_;
  CacheLoader loader_;
  std::optional<CacheWarmer> warmer_;
  std::int64_t next_warmer_at_ = 0;
  std::uint64_t absent_keys_ = 0;
  std::deque<InFlight<CacheLoader>> loads_;
  std::deque<InFlight<CacheWarmer>> pages_;
};

}  // namespace quorate::sim
