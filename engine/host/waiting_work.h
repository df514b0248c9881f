// engine/host/waiting_work.h — work of the state machines that waits for a load, or leaves the event loop a break.
//
// Invariants: the pieces of one group are released in order. Groups do not wait for each other.
// Limits: a hung load is not waited for (`LoadTimer`).
#pragma once
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <iterator>
#include <utility>

#include <map>
#include "engine/base/check.h"
#include "engine/row_loader.h"

namespace quorate {

template <class Work>
class WaitingWork {
 public:
  // `loader` may be nullptr if there are no loads. Pieces are released to the end of `released`. Both must outlive it.
  WaitingWork(const RowLoader* loader, Duration timeout, std::deque<Work>& released)
      : loader_(loader), timer_(timeout), released_(released) {}

  void Add(GroupId group, std::uint64_t load, Work work) {
    const bool is_loading = load != RowLoader::kNoLoad && load > loader_->last_finished();
    if (!is_loading && !groups_.contains(group)) return released_.push_back(std::move(work));
    SOMETIMES(is_loading, "host.write_waited_for_load");
    groups_[group].push_back({.work = std::move(work), .load = load});
  }
  // Makes it the group's next piece. The break begins at the next `Release`.
  void AddAfterBreak(GroupId group, Work work) {
    groups_[group].push_front({.work = std::move(work), .break_ends = kNever});
  }

  void Release(MonoTime now) {
    wakeup_ = kNever;
    for (auto group = groups_.begin(); group != groups_.end();) {
      std::deque<Piece>& pieces = group->second;
      for (; !pieces.empty() && !MustWait(pieces.front(), now); pieces.pop_front())
        released_.push_back(std::move(pieces.front().work));
      group = pieces.empty() ? groups_.erase(group) : std::next(group);
    }
  }
  void Clear() {
    groups_.clear();
    wakeup_ = kNever;
  }

  // `Release` is due now if this is true, and otherwise at `NextWakeup`.
  bool IsDue() const {
    return std::ranges::any_of(groups_, [this](const auto& group) {
      const Piece& first = group.second.front();
      if (first.break_ends != MonoTime()) return first.break_ends == kNever;
      return first.load == RowLoader::kNoLoad || first.load <= loader_->last_finished();
    });
  }
  MonoTime NextWakeup() const { return wakeup_; }
  std::size_t size() const {
    std::size_t pieces = 0;
    for (const auto& group : groups_) pieces += group.second.size();
    return pieces;
  }

 private:
  static constexpr Duration kBreak = Milliseconds(1);

  struct Piece {
    Work work;
    std::uint64_t load = RowLoader::kNoLoad;
    MonoTime break_ends = {};  // {}: it has none; kNever: it has not begun
  };

  bool MustWait(Piece& piece, MonoTime now) {
    if (piece.break_ends == kNever) piece.break_ends = now + kBreak;
    MonoTime until = piece.break_ends;
    if (piece.load != RowLoader::kNoLoad && timer_.MustWait(*loader_, piece.load, now))
      until = timer_.hung_at();
    if (until == MonoTime() || until <= now) return false;
    wakeup_ = std::min(wakeup_, until);
    return true;
  }

  const RowLoader* const loader_;
  LoadTimer timer_;
  std::deque<Work>& released_;
  std::map<GroupId, std::deque<Piece>> groups_;
  MonoTime wakeup_ = kNever;
};

}  // namespace quorate
