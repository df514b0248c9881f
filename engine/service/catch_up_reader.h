// engine/service/catch_up_reader.h — reads old changes for watches without waiting for the disk on the event loop.
//
// Model: a page ends where it needs the disk, and what it lacks is loaded (row_loader.h). Until then all pages are empty.
// Limits: all namespaces share one `history::IndexCache` of 32 MiB, which is emptied 30 s after its first use.
#pragma once
#include <cstdint>
#include <memory>

#include "engine/history/changes.h"
#include "engine/options.h"
#include "engine/row_loader.h"

namespace quorate::service {

class CatchUpReader {
 public:
  explicit CatchUpReader(const Options& options);
  ~CatchUpReader();

  // Before the reads of an event-loop iteration. `loader` may be nullptr. Returns whether a wait has ended.
  bool Resume(RowLoader* loader, MonoTime now, Duration timeout);
  // As `history::ReadChanges`, but the page may end at `query.from`.
  absl::StatusOr<history::ChangePage> Read(const history::StoredState& stored,
                                           const history::ChangeQuery& query);

  bool is_waiting() const { return load_ != RowLoader::kNoLoad; }
  bool HasWork() const { return is_waiting() && load_ <= loader_->last_finished(); }
  MonoTime NextWakeup() const { return is_waiting() ? timer_.hung_at() : kNever; }

 private:
  struct Progress;

  std::size_t max_tries_;  // one change can need two pages of each span's index in turn
  RowLoader* loader_ = nullptr;
  LoadTimer timer_{Duration()};
  MonoTime now_;
  std::uint64_t load_ = RowLoader::kNoLoad;
  std::unique_ptr<Progress> progress_;
};

}  // namespace quorate::service
