#include "engine/service/procedure_lanes.h"

#include <algorithm>
#include <bit>

namespace quorate::service {
namespace {

// The procedures of a round fail together. After a turn of conflicts, each further one halves those that share that risk.
bool MayShareRound(const PendingProcedure& first, const PendingProcedure& other) {
  if (other.runs_alone || other.pace == Pace::kSlow || first.is_reader != other.is_reader)
    return false;
  const std::uint32_t conflicts = std::max(first.conflicts, other.conflicts);
  if (first.is_reader || conflicts < kAttemptsPerTurn) return true;
  const Footprint& a = first.footprint;
  const Footprint& b = other.footprint;
  if (a.covers_all_keys || b.covers_all_keys || a.keys.empty() || b.keys.empty()) return false;
  const auto equal_bits = static_cast<std::uint32_t>(std::countr_zero(a.keys[0] ^ b.keys[0]));
  return equal_bits > std::min(conflicts - kAttemptsPerTurn, 31U);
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
    const ConnectionId connection = first->ticket.connection;
    while (first != nullptr && !first->passed && removes(*first)) first = Pop(connection);
    if (first != nullptr && first->passed) Erase(connection);
  }
}

void ProcedureLanes::Erase(ConnectionId connection) {
  if (const auto place = places_.extract(connection)) lanes_.erase(place.mapped());
}

const PendingProcedure* ProcedureLanes::First(Pace pace) const {
  const auto lane = lanes_.lower_bound({pace, 0});
  return lane == lanes_.end() || lane->first.first != pace ? nullptr : &lane->second.front();
}

bool ProcedureLanes::Contains(Ticket ticket) const {
  const auto place = places_.find(ticket.connection);
  return place != places_.end() &&
         std::ranges::count(lanes_.at(place->second), ticket, &PendingProcedure::ticket) > 0;
}

}  // namespace quorate::service
