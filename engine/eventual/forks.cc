#include "engine/eventual/forks.h"

#include <algorithm>
#include <optional>

namespace quorate {
namespace {

// Timestamps ascend within a log, so a longer log that ends earlier is another one.
bool ContradictsTip(const OriginLog& log, const OriginPlace& tip) {
  if (const std::optional<OriginPlace> here = log.PlaceAt(tip.seq)) return *here != tip;
  const OriginPlace known = log.KnownPlaceUpTo(tip.seq);
  if (known.seq <= tip.seq && known.stamp > tip.stamp) return true;
  const OriginPlace& last = log.last();
  return tip.seq < last.seq ? tip.stamp >= last.stamp : tip.stamp <= last.stamp;
}

}  // namespace

void Forks::SetPeers(const NodeSet& peers) {
  std::erase_if(forks_, [&](const auto& fork) { return !Contains(peers, fork.first); });
}

void Forks::Add(EraContext& context, NodeId peer, WriterId writer) {
  context.out.forked.push_back(writer);
  forks_.emplace(peer, writer);
}

void Forks::Compare(EraContext& context, NodeId peer, const OriginTip& tip, const OriginLog& log) {
  if (ContradictsTip(log, tip.last)) return Add(context, peer, tip.origin);
  if (log.PlaceAt(tip.last.seq)) forks_.erase({peer, tip.origin});
}

bool Forks::Has(WriterId writer) const {
  return std::ranges::any_of(forks_, [&](const auto& fork) { return fork.second == writer; });
}

bool Forks::HasPeer(NodeId peer) const {
  return std::ranges::any_of(forks_, [&](const auto& fork) { return fork.first == peer; });
}

}  // namespace quorate
