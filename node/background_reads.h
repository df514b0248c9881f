// node/background_reads.h — runs the disk reads of the cache's loader and warmer, each on a thread of its own.
//
// Threads: the event loop's.
#pragma once
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "node/background_worker.h"
#include "storage/state/cache_loader.h"
#include "storage/state/cache_warmer.h"

namespace quorate {

class BackgroundReads {
 public:
  // `buffer` and `gaps` must outlive it. `wake_fd`: the event loop's eventfd.
  BackgroundReads(BufferedKv& buffer, GapCache& gaps, int wake_fd)
      : loader_(buffer, &gaps), warmer_(buffer), loading_(wake_fd), warming_(wake_fd) {}

  RowLoader& loader() { return loader_; }

  // Caches what has been read, and starts the reads that are due.
  void Advance() {
    Advance(loader_, loading_);
    Advance(warmer_, warming_);
  }

 private:
  template <class Source>
  void Advance(Source& source, BackgroundWorker& worker) {
    worker.RunCompletions();
    while (auto begun = source.Begin()) {
      const auto job = std::make_shared<typename Source::Job>(*std::move(begun));
      worker.Post(std::to_string(++jobs_), [&source, job]() -> BackgroundWorker::Completion {
        source.Read(*job);
        return [&source, job] { source.Finish(*job); };
      });
    }
  }

  CacheLoader loader_;
  CacheWarmer warmer_;
  std::uint64_t jobs_ = 0;
  // Last, so that their threads end first.
  BackgroundWorker loading_;
  BackgroundWorker warming_;
};

}  // namespace quorate
