#include "engine/replica/removal.h"

#include <algorithm>
#include <map>
#include <utility>

#include "engine/late/late_logs.h"

namespace quorate {

bool Removal::IsFinal(const ReplicaContext& context, NodeId node) {
  const Catalogue& catalogue = context.catalogue;
  if (catalogue.members().empty() || catalogue.members().contains(node)) return false;
  // A node leaves the system group last, and can be added again until then.
  const Raft& system = context.groups.at(kSystemGroup);
  return catalogue.OriginOf(node, kFirstIncarnation) != OriginId() &&
         !system.ConfigurationAt(system.applied()).configuration.IsMember(node);
}

void Removal::NotifyIfRemoved(ReplicaContext& context, const EraTable& eras, NodeId peer) {
  if (!IsFinal(context, peer)) return;
  const OriginId origin = context.catalogue.OriginOf(peer, kFirstIncarnation);
  RemovalNotice notice;
  for (const auto& [key, slot] : eras.slots()) {
    const VersionVector& have = slot.era.logs().have();
    const std::size_t size_before = notice.held.size();
    for (const OriginAt& at : have.origins()) {
      if (at.origin.origin == origin)
        notice.held.push_back({key.first, key.second, at.seq, at.origin.boot});
    }
    if (notice.held.size() == size_before) notice.held.push_back({key.first, key.second, {}});
  }
  StepContext& step = context.step;
  step.out.Emit(Send{.to = peer,
                     .session = step.peers.SessionOf(peer),
                     .after = step.boot_write,
                     .message = {kEveryGroup, std::move(notice)}});
}

bool Removal::OnNotice(ReplicaContext& context, const EraTable& eras, const RemovalNotice& notice) {
  std::map<EraKey, std::map<BootId, OriginSeq>> held;
  for (const RemovalNotice::Held& one : notice.held)
    held[{one.group, one.era}][one.boot] = one.writes;
  unreplicated_.clear();
  const OriginId origin = context.view().writer().origin;
  for (const auto& [key, slot] : eras.slots()) {
    for (const auto& [writer, log] : slot.era.logs().all()) {
      if (writer.origin != origin || slot.era.logs().IsSealed(writer)) continue;
      // The member may be in a later era. Then every write that is still in this node's logs may have been left out.
      OriginSeq replicated = log.dropped().seq;
      if (const auto known = held.find(key); known != held.end()) {
        if (writer.boot < known->second.begin()->first) continue;  // the member has sealed it
        replicated =
            known->second.contains(writer.boot) ? known->second.at(writer.boot) : OriginSeq();
      }
      const OriginSeq last = log.last().seq;
      if (replicated < last) unreplicated_[key.first] += last.value() - replicated.value();
    }
  }
  // Writes of fallback, or that a switch has left out. The cluster may have decided some since this node last heard from it.
  for (const auto& [id, late] : context.late.logs()) {
    if (id.origin.origin == origin && late.pending() > 0) unreplicated_[id.group] += late.pending();
  }
  if (std::exchange(is_removed_, true)) return false;
  SOMETIMES(true, "members.told_of_removal");
  context.step.out.Record(MarkRemoved{});
  return true;
}

}  // namespace quorate
