#include "engine/service/procedure_lanes.h"

#include <algorithm>

namespace quorate::service {
namespace {

bool HaveCommonKey(const Footprint& a, const Footprint& b) {
  constexpr std::size_t kMaxComparisons = 4096;
  if (a.covers_all_keys || b.covers_all_keys || a.keys.size() * b.keys.size() > kMaxComparisons)
    return false;
  return std::ranges::find_first_of(a.keys, b.keys) != a.keys.end();
}

// The procedures of a round fail together. After a second conflict, only those on the same keys take that risk.
bool MayShareRound(const PendingProcedure& first, const PendingProcedure& other) {
  if (other.runs_alone || other.pace == Pace::kSlow || first.is_reader != other.is_reader)
    return false;
  return first.is_reader || std::max(first.conflicts, other.conflicts) < 2 ||
         HaveCommonKey(first.footprint, other.footprint);
}

}  // namespace

void ProcedureLanes::Add(PendingProcedure pending) {
  const auto place =
      places_.try_emplace(pending.ticket.connection, Pace::kQuick, ++last_place_).first;
  lanes_[place->second].push_back(std::move(pending));
}

ProcedureLanes::Members ProcedureLanes::Select(
    Pace pace, std::size_t max_count, absl::FunctionRef<bool(PendingProcedure&)> is_ready) {
  Members members;
  for (auto lane = lanes_.lower_bound({pace, 0}); lane != lanes_.end() && lane->first.first == pace;
       ++lane) {
    for (PendingProcedure& one : lane->second) {
      if ((!members.empty() && !MayShareRound(*members.front(), one)) || !is_ready(one)) break;
      members.push_back(&one);
      if (members.size() == max_count || one.runs_alone || pace == Pace::kSlow) return members;
    }
  }
  return members;
}

void ProcedureLanes::MoveToBack(ConnectionId connection) {
  Place& place = places_.at(connection);
  auto lane = lanes_.extract(place);
  lane.key() = place = {lane.mapped().front().pace, ++last_place_};
  lanes_.insert(std::move(lane));
}

PendingProcedure* ProcedureLanes::Pop(ConnectionId connection) {
  std::list<PendingProcedure>& lane = lanes_.at(places_.at(connection));
  if (lane.size() == 1) {
    Erase(connection);
    return nullptr;
  }
  lane.pop_front();
  PendingProcedure* const next = &lane.front();
  MoveToBack(connection);
  return next;
}

void ProcedureLanes::PopWhile(absl::FunctionRef<bool(const PendingProcedure&)> removes) {
  std::vector<const PendingProcedure*> firsts;
  firsts.reserve(lanes_.size());
  for (const auto& lane : lanes_) firsts.push_back(&lane.second.front());
  for (const PendingProcedure* first : firsts) {
    while (first != nullptr && removes(*first)) first = Pop(first->ticket.connection);
  }
}

void ProcedureLanes::Erase(ConnectionId connection) {
  if (const auto place = places_.extract(connection)) lanes_.erase(place.mapped());
}

const PendingProcedure* ProcedureLanes::FirstSlow() const {
  const auto lane = lanes_.lower_bound({Pace::kSlow, 0});
  return lane == lanes_.end() ? nullptr : &lane->second.front();
}

}  // namespace quorate::service
