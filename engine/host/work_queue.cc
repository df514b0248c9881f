#include "engine/host/work_queue.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "engine/base/check.h"

namespace quorate::host {
namespace {

constexpr Duration kWorkBreak = Milliseconds(1);

}  // namespace

WorkQueue::WorkQueue(const RowLoader* loader, Duration load_timeout)
    : loader_(loader), timer_(load_timeout) {}

WorkQueue::~WorkQueue() = default;

void WorkQueue::PushBack(Work&& work) { ready_.push_back(std::move(work)); }

void WorkQueue::PushFront(Work&& work) { ready_.push_front(std::move(work)); }

void WorkQueue::PushInOrder(GroupId group, std::uint64_t load, Work&& work) {
  const bool is_loading = IsLoading(load);
  if (!is_loading && !blocked_.contains(group)) return PushBack(std::move(work));
  SOMETIMES(is_loading, "host.write_waited_for_load");
  blocked_[group].push_back({.work = std::move(work), .load = load});
}

void WorkQueue::PushAfterBreak(GroupId group, Work&& work) {
  blocked_[group].push_front({.work = std::move(work), .break_ends = kNever});
}

void WorkQueue::Park(GroupId group, Work&& work) { parked_[group].push_back(std::move(work)); }

void WorkQueue::Unpark(GroupId group) {
  for (std::vector<Work>& pieces = parked_[group]; !pieces.empty(); pieces.pop_back())
    PushFront(std::move(pieces.back()));
  parked_.erase(group);
}

void WorkQueue::DropParked(GroupId group) { parked_.erase(group); }

void WorkQueue::RefuseParkedWrites(GroupId group) {
  if (!HasParked(group)) return;
  for (Work& piece : parked_.at(group)) {
    if (const auto* const write = std::get_if<Prepare>(&piece))
      piece = RefuseWrite{group, write->version};
  }
}

void WorkQueue::Advance(MonoTime now) {
  wakeup_ = kNever;
  for (auto group = blocked_.begin(); group != blocked_.end();) {
    std::deque<Blocked>& pieces = group->second;
    for (; !pieces.empty() && !MustWait(pieces.front(), now); pieces.pop_front())
      PushBack(std::move(pieces.front().work));
    group = pieces.empty() ? blocked_.erase(group) : std::next(group);
  }
}

Work WorkQueue::Pop() {
  REQUIRE(!ready_.empty());
  Work work = std::move(ready_.front());
  ready_.pop_front();
  return work;
}

// While work is paused, clients time out and retry without end. A read whose query is dropped ends at its deadline.
void WorkQueue::TrimQueries(std::size_t max_reads, std::size_t every) {
  if (ready_.size() % every != 0) return;
  std::size_t reads = 0;
  for (const Work& piece : ready_) {
    if (const auto* const query = std::get_if<RunQuery>(&piece)) reads += query->items.size();
  }
  std::erase_if(ready_, [&](const Work& piece) {
    const auto* const query = std::get_if<RunQuery>(&piece);
    if (query == nullptr || reads - query->items.size() < max_reads) return false;
    reads -= query->items.size();
    return true;
  });
}

void WorkQueue::Clear() {
  ready_.clear();
  blocked_.clear();
  parked_.clear();
  wakeup_ = kNever;
}

bool WorkQueue::AreOnlyQueriesReady() const {
  return std::ranges::all_of(
      ready_, [](const Work& piece) { return std::holds_alternative<RunQuery>(piece); });
}

std::size_t WorkQueue::blocked() const {
  std::size_t pieces = 0;
  for (const auto& group : blocked_) pieces += group.second.size();
  return pieces;
}

bool WorkQueue::IsLoading(std::uint64_t load) const {
  return load != RowLoader::kNoLoad && load > loader_->last_finished();
}

bool WorkQueue::IsAdvanceDue() const {
  return std::ranges::any_of(blocked_, [this](const auto& group) {
    const Blocked& first = group.second.front();
    return first.break_ends == MonoTime() ? !IsLoading(first.load) : first.break_ends == kNever;
  });
}

bool WorkQueue::MustWait(Blocked& piece, MonoTime now) {
  if (piece.break_ends == kNever) piece.break_ends = now + kWorkBreak;
  MonoTime until = piece.break_ends;
  if (piece.load != RowLoader::kNoLoad && timer_.MustWait(*loader_, piece.load, now))
    until = timer_.hung_at();
  if (until == MonoTime() || until <= now) return false;
  wakeup_ = std::min(wakeup_, until);
  return true;
}

}  // namespace quorate::host
