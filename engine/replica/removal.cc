#include "engine/replica/removal.h"

#include <algorithm>
#include <map>
#include <utility>

namespace quorate {

void Removal::NotifyIfRemoved(ReplicaContext& context, const EraTable& eras, NodeId peer) {
  const Catalogue& catalogue = context.catalogue;
  if (catalogue.version() < kClusterVersion4 || catalogue.members().empty() ||
      catalogue.members().contains(peer))
    return;
  const OriginId origin = catalogue.OriginOf(peer, kFirstIncarnation);
  // A node leaves the system group last, and can be added again until then.
  const Raft& system = context.groups.at(kSystemGroup);
  if (origin == OriginId() || system.ConfigurationAt(system.applied()).configuration.IsMember(peer))
    return;
  RemovalNotice notice;
  for (const auto& [key, slot] : eras.slots())
    notice.held.push_back({key.first, key.second, slot.era.logs().have().Of(origin)});
  StepContext& step = context.step;
  step.out.Emit(Send{.to = peer,
                     .session = step.peers.SessionOf(peer),
                     .after = step.boot_write,
                     .message = {kEveryGroup, std::move(notice)}});
}

bool Removal::OnNotice(ReplicaContext& context, const EraTable& eras, const RemovalNotice& notice) {
  std::map<EraKey, OriginSeq> held;
  for (const RemovalNotice::Held& one : notice.held) held[{one.group, one.era}] = one.writes;
  unreplicated_.clear();
  for (const auto& [key, slot] : eras.slots()) {
    const auto own = slot.era.logs().all().find(slot.era.logs().own());
    if (own == slot.era.logs().all().end()) continue;
    // The member may be in a later era. Then every write that is still in this node's log may have been left out.
    const auto known = held.find(key);
    const OriginSeq replicated = known == held.end() ? own->second.dropped().seq : known->second;
    const OriginSeq last = own->second.last().seq;
    if (replicated < last) unreplicated_[key.first] += last.value() - replicated.value();
  }
  if (std::exchange(is_removed_, true)) return false;
  SOMETIMES(true, "members.told_of_removal");
  context.step.out.Record(MarkRemoved{});
  return true;
}

}  // namespace quorate
