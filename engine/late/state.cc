#include "engine/late/state.h"

#include <algorithm>

namespace quorate {

OriginPlace LateEra::CursorOf(OriginId origin) const {
  const auto found = std::ranges::find(cursors, origin, &LateCursor::origin);
  return found == cursors.end() ? OriginPlace() : found->place;
}

void LateEra::SetCursor(OriginId origin, const OriginPlace& place) {
  std::erase_if(cursors, [origin](const LateCursor& cursor) { return cursor.origin == origin; });
  cursors.insert(std::ranges::lower_bound(cursors, origin, {}, &LateCursor::origin),
                 {origin, place});
}

const LateEra* LateState::Find(std::uint32_t era) const {
  const auto found = std::ranges::find(eras, era, &LateEra::era);
  return found == eras.end() ? nullptr : &*found;
}

LateEra* LateState::Find(std::uint32_t era) {
  const auto found = std::ranges::find(eras, era, &LateEra::era);
  return found == eras.end() ? nullptr : &*found;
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
