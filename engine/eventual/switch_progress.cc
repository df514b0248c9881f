#include "engine/eventual/switch_progress.h"

#include <algorithm>

namespace quorate {

SwitchFence::Drain SwitchProgress::OwnDrain() const {
  const SwitchFence& fence = core_.fence;
  const VersionVector& have = core_.logs.have();
  const bool is_closed = fence.is_fenced() && writes_.preparing() == 0 &&
                         core_.logs.durable() == have && core_.forks.empty();
  if (!is_closed) return SwitchFence::Drain::kWriting;
  const bool is_drained = IsSettled(core_) && (!fence.is_draining() || have == fence.cut());
  return is_drained ? SwitchFence::Drain::kDrained : SwitchFence::Drain::kClosed;
}

NodeSet SwitchProgress::Unreachable() const {
  NodeSet unreachable;
  for (const PeerReport& peer : core_.reports.peers()) {
    if (!peer.is_up) Insert(unreachable, peer.node);
  }
  return unreachable;
}

NodeSet SwitchProgress::Ahead(WallTime date, const ClockLimits& limits) const {
  NodeSet ahead;
  if (!Admits(core_.clock.last(), date, limits)) Insert(ahead, core_.self);
  for (const PeerReport& peer : core_.reports.peers()) {
    if (!Admits(peer.ahead, date, limits)) Insert(ahead, peer.node);
  }
  return ahead;
}

NodeSet SwitchProgress::NotClosed() const {
  NodeSet open;
  if (OwnDrain() == SwitchFence::Drain::kWriting) Insert(open, core_.self);
  for (const PeerReport& peer : core_.reports.peers()) {
    if (peer.fence != core_.fence.index()) Insert(open, peer.node);
  }
  return open;
}

NodeSet SwitchProgress::NotDrainedTo(const VersionVector& cut) const {
  NodeSet missing;
  if (OwnDrain() != SwitchFence::Drain::kDrained || core_.logs.have() != cut)
    Insert(missing, core_.self);
  for (const PeerReport& peer : core_.reports.peers()) {
    if (peer.fence != core_.fence.index() || peer.drained_at != cut) Insert(missing, peer.node);
  }
  return missing;
}

bool SwitchProgress::HoldTheSame() const {
  return std::ranges::all_of(core_.reports.peers(), [&](const PeerReport& peer) {
    return peer.have == core_.logs.have() || Contains(core_.fence.absent(), peer.node);
  });
}

std::uint64_t SwitchProgress::EntriesToFetch() const {
  const VersionVector all = core_.fence.HeldByParticipants(core_.logs, core_.reports);
  std::uint64_t entries = core_.logs.have().MissingOf(all);
  for (const PeerReport& peer : core_.reports.peers()) {
    if (!Contains(core_.fence.absent(), peer.node))
      entries = std::max(entries, peer.have.MissingOf(all));
  }
  return entries;
}

}  // namespace quorate
