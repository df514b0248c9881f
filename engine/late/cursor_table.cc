#include "engine/late/cursor_table.h"

namespace quorate {

const LogEnds* CursorTable::Find(std::uint32_t era, NodeId branch) const {
  if (empty()) return nullptr;
  const auto found = map_->find({era, branch});
  return found == map_->end() ? nullptr : &found->second;
}

bool CursorTable::HasBranchIn(std::uint32_t era) const {
  if (empty()) return false;
  const auto found = map_->upper_bound({era, NodeId()});
  return found != map_->end() && found->first.first == era;
}

void CursorTable::Assign(Map map) {
  map_ = map.empty() ? nullptr : std::make_shared<const Map>(std::move(map));
}

void CursorTable::Erase(std::uint32_t era) {
  if (Find(era) == nullptr && !HasBranchIn(era)) return;
  Map rest = *map_;
  std::erase_if(rest, [era](const auto& one) { return one.first.first == era; });
  Assign(std::move(rest));
}

void CursorTable::Encode(Encoder& encoder) const {
  encoder.Varint(empty() ? 0 : map_->size());
  if (empty()) return;
  for (const auto& [key, ends] : *map_) {
    encoder.U32(key.first);
    encoder.U32(key.second.value());
    ends.Encode(encoder);
  }
}

CursorTable CursorTable::Decode(Decoder& decoder) {
  Map map;
  for (std::uint64_t left = decoder.CountOf(1); left > 0 && decoder.ok(); --left) {
    const Key key{decoder.U32(), NodeId(decoder.U32())};
    if (!map.empty() && map.rbegin()->first >= key) decoder.Fail();
    map[key] = LogEnds::Decode(decoder);
  }
  CursorTable table;
  table.Assign(std::move(map));
  return table;
}

}  // namespace quorate
