// engine/service/long_reads.h — reads of a history that are too long for one event-loop iteration.
//
// Model: the first page is an ordinary read, and fixes the revision. The others read this node's state at that revision,
//   a few in each iteration. The client gets one result. If the revision is trimmed meanwhile, the read is refused as kBehind.
//   While the rows of the next page are being loaded (row_loader.h), all long reads wait.
// Limits: `Limits::max_long_read_bytes`. The read that exceeds it is refused; a transaction may use half of it.
#pragma once
#include <cstddef>
#include <deque>
#include <map>

#include "engine/history/key_counts.h"
#include "engine/history/paged_read.h"
#include "engine/service/context.h"

namespace quorate::service {

class LongReads {
 public:
  explicit LongReads(Duration load_timeout) : timer_(load_timeout) {}

  // Whether it is the first page of such a read.
  static bool IsFirstPage(const Result& result);

  void Add(Ticket ticket, GroupId group, Result first_page);
  void Close(ConnectionId connection);
  void Advance(const Context& context);
  bool HasWork() const { return !reads_.empty() && !IsLoading(); }
  std::size_t bytes() const { return bytes_; }
  // When `Advance` is due at the latest.
  MonoTime NextWakeup() const { return !reads_.empty() && IsLoading() ? timer_.hung_at() : kNever; }

 private:
  struct LongRead {
    Ticket ticket;
    GroupId group;
    Result result;
    history::Result so_far = {};
    std::size_t step = 0;  // of `so_far`, which `pages` completes
    std::optional<history::PagedRead> pages = {};
    history::KeyCounts::Progress count = {};
    std::size_t other_bytes = 0;  // of the other steps
    std::size_t loads = 0;        // for the next page

    std::size_t bytes() const { return other_bytes + (pages ? pages->bytes() : 0); }
    // Moves on to the next step that has paused, if there is one.
    void TakePausedStep();
  };

  enum class PageOutcome : std::uint8_t { kRead, kLoading, kUnreadable };

  bool IsLoading() const { return load_ != RowLoader::kNoLoad && load_ > loader_->last_finished(); }
  bool MustWait(MonoTime now);
  PageOutcome TryPage(const Context& context, const StateMachine& machine, LongRead& read);
  // nullopt: it is not complete yet.
  std::optional<Result> Continue(const Context& context, LongRead& read);
  // false: the revision is not readable any more.
  bool ReadPage(const Context& context, const StateMachine& machine, history::PagedRead& pages,
                history::KeyCounts::Progress& count);
  void LimitCounts(const Context& context);

  RowLoader* loader_ = nullptr;
  std::uint64_t load_ = RowLoader::kNoLoad;
  LoadTimer timer_;
  std::deque<LongRead> reads_;
  std::size_t bytes_ = 0;
  std::map<GroupId, history::KeyCounts> counts_;
};

}  // namespace quorate::service
