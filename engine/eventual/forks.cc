#include "engine/eventual/forks.h"

#include <algorithm>

namespace quorate {

// Timestamps ascend within a log, so a longer log that ends earlier is another one.
Forks::Relation Forks::Compare(const OriginLog& log, const OriginPlace& tip) {
  if (const std::optional<OriginPlace> here = log.PlaceAt(tip.seq))
    return *here == tip ? Relation::kSame : Relation::kForked;
  // The last entry says nothing of a shorter and older branch, but a checkpoint after the fork does.
  const OriginPlace known = log.KnownPlaceUpTo(tip.seq);
  if (known.seq <= tip.seq && known.stamp > tip.stamp) return Relation::kForked;
  const OriginPlace& last = log.last();
  const bool is_ordered = tip.seq < last.seq ? tip.stamp < last.stamp : tip.stamp > last.stamp;
  return is_ordered ? Relation::kUnknown : Relation::kForked;
}

bool Forks::Add(NodeId peer, OriginId origin, MonoTime now) {
  const auto [at, is_new] = table_.try_emplace({peer, origin});
  at->second.found_at = now;
  return is_new;
}

void Forks::SetTip(NodeId peer, const OriginTip& tip) {
  const auto found = table_.find({peer, tip.origin});
  if (found != table_.end()) found->second.peers_tip = tip;
}

void Forks::SetBeyondRepair(NodeId peer, OriginId origin) {
  const auto found = table_.find({peer, origin});
  if (found != table_.end()) found->second.is_beyond_repair = true;
}

void Forks::SetCommon(NodeId peer, OriginId origin, OriginSeq upto) {
  const auto found = table_.find({peer, origin});
  if (found != table_.end()) found->second.common = std::max(found->second.common, upto);
}

void Forks::RemovePeer(NodeId peer) {
  std::erase_if(table_, [&](const auto& one) { return one.first.first == peer; });
}

void Forks::RemoveOrigin(OriginId origin) {
  std::erase_if(table_, [&](const auto& one) { return one.first.second == origin; });
}

void Forks::RemoveFoundBefore(MonoTime time) {
  std::erase_if(table_, [&](const auto& one) { return one.second.found_at < time; });
}

bool Forks::Has(OriginId origin) const {
  return std::ranges::any_of(table_, [&](const auto& one) { return one.first.second == origin; });
}

}  // namespace quorate
