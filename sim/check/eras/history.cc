#include "sim/check/eras/history.h"

#include <algorithm>
#include <iterator>

#include "engine/eventual/collect.h"

namespace quorate::sim {

void EraHistory::OnBegun(EraId id, const Configuration& members, Index at,
                         const std::vector<ReplyRow>& rows, std::uint64_t expired_ms) {
  RecordedEra& era = eras_[id];
  era.configurations = {members};
  era.began = at;
  era.expired_ms = era.latest_expired_ms = expired_ms;
  WritesByKey& writes = era.entries.writes;
  // The tombstones of earlier eras may still be stored. The previous era lists the keys of them all.
  if (const auto self = eras_.find(id); self != eras_.begin()) {
    const auto& [previous_id, previous] = *std::prev(self);
    if (previous_id.group == id.group) {
      for (const auto& of_key : previous.entries.writes) writes.try_emplace(of_key.first);
    }
  }
  for (const ReplyRow& row : rows) {
    writes[row.key].push_back({.dot = {},
                               .version = row.version,
                               .value = row.value,
                               .replaced = {},
                               .expiry_ms = row.expiry_ms});
  }
}

void EraHistory::OnStrip(GroupId group, std::string_view payload) {
  const Strip strip = DecodeStrip(payload).value_or(Strip());
  RecordedEra* const era = Find({group, strip.era});
  if (era == nullptr || era->ended) return;
  era->latest_expired_ms = std::max(era->latest_expired_ms, Decoder(strip.end).BigU64());
}

void EraHistory::OnActedUnaware(NodeId node) {
  for (auto& [id, era] : eras_) {
    if (era.WasRestored(node)) Insert(era.unaware, node);
  }
}

RecordedEra* EraHistory::Find(EraId id) {
  const auto found = eras_.find(id);
  return found == eras_.end() ? nullptr : &found->second;
}

const RecordedEra* EraHistory::Find(EraId id) const {
  const auto found = eras_.find(id);
  return found == eras_.end() ? nullptr : &found->second;
}

const RecordedEra* EraHistory::FindTracked(EraId id) const {
  const RecordedEra* const era = Find(id);
  return era != nullptr && !era->is_dropped ? era : nullptr;
}

const EraId* EraHistory::Latest(GroupId group) const {
  auto at = eras_.lower_bound({GroupId(group.value() + 1), 0});
  if (at == eras_.begin()) return nullptr;
  --at;
  return at->first.group == group ? &at->first : nullptr;
}

bool EraHistory::IsEventualAt(GroupId group, Index index) const {
  // Latest first: nearly all queries are about recent entries.
  for (auto at = std::make_reverse_iterator(eras_.lower_bound({GroupId(group.value() + 1), 0}));
       at != eras_.rend() && at->first.group == group; ++at) {
    if (index >= at->second.began) return !at->second.ended || index < *at->second.ended;
  }
  return false;
}

const WritesByKey* EraHistory::WritesOf(EraId id) const {
  const RecordedEra* const era = FindTracked(id);
  return era != nullptr ? &era->entries.writes : nullptr;
}

const CreatedLogs* EraHistory::LiveLogsOf(EraId id) const {
  const RecordedEra* const era = FindTracked(id);
  return era != nullptr && !era->ended ? &era->entries.logs : nullptr;
}

const VersionVector* EraHistory::CutOf(EraId id) const {
  const RecordedEra* const era = FindTracked(id);
  return era != nullptr && era->ended ? &era->cut : nullptr;
}

bool EraHistory::WasCreated(EraId id, OriginAt dot, const OriginEntry& entry) const {
  const RecordedEra* const era = FindTracked(id);
  if (era == nullptr) return IsKnown(id);
  const CreatedEntry* const created = era->entries.Find(dot);
  return created != nullptr && created->stamp == entry.stamp && created->payload == entry.payload;
}

std::size_t EraHistory::CountPuts(GroupId group, const std::string& key,
                                  const std::string& value) const {
  std::size_t count = 0;
  for (const auto& [id, era] : eras_) {
    if (id.group != group) continue;
    const auto of_key = era.entries.writes.find(key);
    if (of_key == era.entries.writes.end()) continue;
    for (const CreatedWrite& write : of_key->second)
      count += write.is_put() && write.value == value ? 1 : 0;
  }
  return count;
}

VersionVector EraHistory::Expand(EraId id, const VersionVector& vector) const {
  const RecordedEra* const era = Find(id);
  return era != nullptr ? era->coverage.Expand(vector) : vector;
}

VersionVector EraHistory::SealedAt(EraId id, Index index) const {
  const RecordedEra* const era = Find(id);
  return era != nullptr ? era->coverage.SealedAt(index) : VersionVector();
}

bool EraHistory::DecodeToken(GroupId group, std::string_view bytes, Token& token) const {
  if (!Decode(bytes, token)) return false;
  if (token.seen.seal() != Index()) token.seen = Expand({group, token.era}, token.seen);
  return true;
}

bool EraHistory::IsAbsent(NodeId node, EraId id) const {
  const RecordedEra* const era = Find(id);
  return era != nullptr && era->IsAbsent(node);
}

bool EraHistory::HasRestore(EraId id) const {
  const RecordedEra* const era = Find(id);
  return era != nullptr && !era->restored.empty();
}

bool EraHistory::WasRestored(NodeId node, EraId id) const {
  const RecordedEra* const era = Find(id);
  return era != nullptr && era->WasRestored(node);
}

bool EraHistory::HasActedUnaware(NodeId node, EraId id) const {
  const RecordedEra* const era = Find(id);
  return era != nullptr && Contains(era->unaware, node);
}

bool EraHistory::IsOfRestoredNode(EraId id, WriterId writer) const {
  if (!HasRestore(id)) return false;
  const RecordedEra& era = At(id);
  const auto creator = era.entries.creators.find(writer);
  return creator != era.entries.creators.end() && era.WasRestored(creator->second);
}

bool EraHistory::IsOfUnawareNode(EraId id, WriterId writer) const {
  return IsOfRestoredNode(id, writer) && HasActedUnaware(At(id).entries.creators.at(writer), id);
}

}  // namespace quorate::sim
