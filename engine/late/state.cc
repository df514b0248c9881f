#include "engine/late/state.h"

#include <algorithm>
#include <utility>

namespace quorate {

OriginPlace LateState::CursorOf(std::uint32_t era, WriterId writer, NodeId branch) const {
  if (const LateEra* const found = Find(era); found != nullptr && writer.boot == BootId()) {
    for (const LateCursor& cursor : found->cursors) {
      if (cursor.origin == writer.origin && cursor.branch == branch) return cursor.place;
    }
  }
  const LogEnds* const ends = table.Find(era, branch);
  return ends == nullptr ? OriginPlace() : ends->Of(writer);
}

void LateState::SetCursor(std::uint32_t era, const OriginEnd& end, NodeId branch,
                          std::size_t max_writers) {
  std::vector<LateCursor>& cursors = FindOrAdd(era).cursors;
  const WriterId writer = end.origin;
  if (writer.boot == BootId()) {
    std::erase_if(cursors, [&](const LateCursor& one) {
      return one.origin == writer.origin && one.branch == branch;
    });
    cursors.push_back({writer.origin, end.place, branch});
    return;
  }
  CursorTable::Map map = table.ToMap();
  LogEnds& ends = map[{era, branch}];
  ends.Set(writer, end.place);
  if (max_writers > 0) ends.KeepLatest(max_writers);
  table.Assign(std::move(map));
}

Stamp LateState::LastDecided(std::uint32_t era, OriginId origin) const {
  Stamp last = HasForgotten(era, origin) ? Stamp() : CursorOf(era, origin).stamp;
  if (const LogEnds* const ends = table.Find(era)) {
    for (const OriginEnd& end : ends->ends()) {
      if (end.origin.origin == origin) last = std::max(last, end.place.stamp);
    }
  }
  return last;
}

bool LateState::IsHeld(std::uint32_t era, OriginId origin) const {
  return std::ranges::any_of(holds, [&](const CursorHold& hold) {
    return hold.era == era && hold.writer.origin == origin;
  });
}

const LateEra* LateState::Find(std::uint32_t era) const {
  const auto found = std::ranges::find(eras, era, &LateEra::era);
  return found == eras.end() ? nullptr : &*found;
}

LateEra* LateState::Find(std::uint32_t era) {
  const auto found = std::ranges::find(eras, era, &LateEra::era);
  return found == eras.end() ? nullptr : &*found;
}

LateEra& LateState::FindOrAdd(std::uint32_t era) {
  const auto at = std::ranges::lower_bound(eras, era, {}, &LateEra::era);
  return at != eras.end() && at->era == era ? *at : *eras.insert(at, LateEra{era});
}

bool LateState::IsFull(const KvLimits& limits) const {
  const auto has_debt = [](const LateEra& era) { return !era.debtors.empty(); };
  return list.bytes > limits.max_late_list_bytes ||
         std::cmp_greater_equal(std::ranges::count_if(eras, has_debt), limits.max_late_eras);
}

bool LateState::IsOpen(std::uint32_t era) const {
  const LateEra* const found = Find(era);
  return found != nullptr &&
         (!found->debtors.empty() || (fallback.is_allowed && found == &eras.back()));
}

bool LateState::Owes(NodeId node, std::uint32_t era) const {
  const LateEra* const found = Find(era);
  return found != nullptr && Contains(found->debtors, node);
}

NodeSet LateState::Debtors() const {
  NodeSet all;
  for (const LateEra& era : eras) {
    for (const NodeId node : era.debtors) Insert(all, node);
  }
  return all;
}

}  // namespace quorate
