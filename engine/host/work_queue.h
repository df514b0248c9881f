// engine/host/work_queue.h — decides which piece of work runs next.
//
// Model: a piece is in one of three conditions.
//     ready    it runs when those before it have
//     blocked  it waits for its rows to be loaded, for the end of a break, or for an earlier blocked piece of its group
//     parked   it waits for its group's state to open
// Invariants: the pieces that `PushInOrder` gets for one group run in that order. Groups do not wait for each other.
// Limits: a hung load is not waited for (`LoadTimer`). The replica limits its pending work, except for queries (`TrimQueries`).
#pragma once
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <vector>

#include "engine/host/work.h"
#include "engine/row_loader.h"

namespace quorate::host {

class WorkQueue {
 public:
  // `loader` must outlive it; nullptr if there are no loads.
  WorkQueue(const RowLoader* loader, Duration load_timeout);
  ~WorkQueue();

  // These two make it ready at once, so it overtakes blocked pieces.
  void PushBack(Work&& work);
  void PushFront(Work&& work);
  // Blocks it until `load` has finished and the group's earlier pieces are ready.
  void PushInOrder(GroupId group, std::uint64_t load, Work&& work);
  // Makes it the group's first blocked piece, for a break in which the event loop can run. That begins at the next `Advance`.
  void PushAfterBreak(GroupId group, Work&& work);

  void Park(GroupId group, Work&& work);
  // The group's parked pieces run next, in order.
  void Unpark(GroupId group);
  void DropParked(GroupId group);
  // Replaces each parked `Prepare` of the group by its refusal.
  void RefuseParkedWrites(GroupId group);
  bool HasParked(GroupId group) const { return parked_.contains(group); }

  // Makes ready what is no longer blocked.
  void Advance(MonoTime now);
  // Whether a piece is ready, or `Advance` is due. Otherwise that is due at `NextWakeup`.
  bool HasWork() const { return !ready_.empty() || (!blocked_.empty() && IsAdvanceDue()); }
  MonoTime NextWakeup() const { return wakeup_; }
  // nullptr: none is ready.
  const Work* next() const { return ready_.empty() ? nullptr : &ready_.front(); }
  // Requires: one is ready.
  Work Pop();

  // To be called after each new query while no work runs. Now and then it drops the oldest queries, down to `max_reads` reads.
  void TrimQueries(std::size_t max_reads, std::size_t every);
  void Clear();

  bool AreOnlyQueriesReady() const;
  std::size_t blocked() const;

 private:
  struct Blocked {
    Work work;
    std::uint64_t load = RowLoader::kNoLoad;
    MonoTime break_ends = {};  // {}: it has none; kNever: it has not begun
  };

  bool IsLoading(std::uint64_t load) const;
  bool IsAdvanceDue() const;
  bool MustWait(Blocked& piece, MonoTime now);

  const RowLoader* const loader_;
  LoadTimer timer_;
  std::deque<Work> ready_;
  std::map<GroupId, std::deque<Blocked>> blocked_;
  std::map<GroupId, std::vector<Work>> parked_;
  MonoTime wakeup_ = kNever;
};

}  // namespace quorate::host
