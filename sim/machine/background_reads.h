// sim/machine/background_reads.h — runs the jobs of the cache's loader and warmer in simulated time.
//
// Model: a job reads the disk when it begins or when it ends. Most are quick, and some take long enough for their rows to be
//   overwritten, flushed and evicted.
#pragma once
#include <algorithm>
#include <cstdint>
#include <deque>
#include <limits>
#include <utility>

#include "sim/shared/shared.h"
#include "storage/state/cache_loader.h"
#include "storage/state/cache_warmer.h"

namespace quorate::sim {

class SimBackgroundReads {
 public:
  // The arguments must outlive it.
  SimBackgroundReads(Shared& shared, Choice& choices, BufferedKv& buffer)
      : shared_(shared), choices_(choices), loader_(buffer), warmer_(buffer, kWarming) {}

  service::RowLoader& loader() { return loader_; }

  // Finishes the jobs that are due, and begins others.
  void Advance() {
    Advance(loader_, loads_);
    if (Advance(warmer_, pages_)) Mark(shared_, "buffer.warmed");
  }
  std::int64_t NextDue() const { return std::min(DueOf(loads_), DueOf(pages_)); }

 private:
  static constexpr WarmingOptions kWarming{
      .misses_to_start = 2, .misses_per_page = 1, .page = {.rows = 3, .bytes = 512}};
  static constexpr std::uint64_t kQuickNs = 500'000;
  static constexpr std::uint64_t kSlowNs = 30'000'000;

  template <class Source>
  struct InFlight {
    typename Source::Job job;
    std::int64_t due = 0;
    bool has_read = false;
  };

  static std::int64_t DueOf(const auto& jobs) {
    return jobs.empty() ? std::numeric_limits<std::int64_t>::max() : jobs.front().due;
  }

  // Returns whether a job has added to the cache.
  template <class Source>
  bool Advance(Source& source, std::deque<InFlight<Source>>& jobs) {
    bool has_added = false;
    for (; DueOf(jobs) <= shared_.now(); jobs.pop_front()) {
      if (!jobs.front().has_read) source.Read(jobs.front().job);
      const bool is_current = source.Finish(jobs.front().job);
      if (!is_current) Mark(shared_, "buffer.read_outdated");
      has_added |= is_current;
    }
    while (auto job = source.Begin()) {
      const bool reads_now = choices_.Below(4) != 0;
      if (reads_now) source.Read(*job);
      const std::uint64_t max_ns = choices_.Below(4) == 0 ? kSlowNs : kQuickNs;
      const auto takes_ns = static_cast<std::int64_t>(1 + choices_.Below(max_ns));
      jobs.push_back({*std::move(job), shared_.now() + takes_ns, reads_now});
    }
    return has_added;
  }

  Shared& shared_;
  Choice& choices_;
  CacheLoader loader_;
  CacheWarmer warmer_;
  std::deque<InFlight<CacheLoader>> loads_;
  std::deque<InFlight<CacheWarmer>> pages_;
};

}  // namespace quorate::sim
