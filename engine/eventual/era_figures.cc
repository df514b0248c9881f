// Figures of an eventual era: they are asked for now and then, and cost nothing until then.
#include <algorithm>

#include <map>
#include "engine/eventual/era.h"
#include "engine/eventual/figures.h"
#include "engine/eventual/unproven_tip.h"

namespace quorate {

MemberLag Era::LagOf(NodeId member, const VersionVector& reported, WallTime date) const {
  MemberLag lag{.member = member, .reachable = true, .time = {}};
  const VersionVector known = Cut();
  for (const auto& [origin, last] : known.origins()) {
    const std::optional<OriginSeq> held =
        member == self_ ? reported.Of(origin) : lag_.Held(member, {origin, reported.Of(origin)});
    const OriginSeq upto = held.value_or(OriginSeq());
    if (upto >= last) continue;
    lag.entries += last.value() - upto.value();
    if (const std::optional<Stamp> oldest = lag_.OldestMissing(member, origin, held))
      lag.time = std::max(lag.time, Duration{date.ns - DateOf(*oldest).ns});
    if (const auto log = logs_.find(origin); log != logs_.end())
      lag.bytes += log->second.BytesAfter(upto);
  }
  return lag;
}

std::vector<MemberProgress> Era::ProgressOfPeers() const {
  std::vector<MemberProgress> progress;
  for (const Peer& peer : peers_) {
    for (const auto& [origin, last] : have_.origins()) {
      const std::optional<OriginSeq> held = lag_.Held(peer.node, {origin, peer.have.Of(origin)});
      const OriginSeq upto = held.value_or(OriginSeq());
      const std::optional<Stamp> oldest =
          upto < last ? lag_.OldestMissing(peer.node, origin, held) : std::nullopt;
      if (upto > OriginSeq() || oldest)
        progress.push_back({peer.node, origin, upto, oldest.value_or(Stamp())});
    }
  }
  return progress;
}

std::size_t Era::HoldersOf(const VersionVector& seen) const {
  // After a restore, a peer may hold other entries with the same sequence numbers.
  const auto holds_own_branch = [&](const Peer& peer) {
    if (!peer.has_reported || EndsAtUnprovenTip(peer.tips, peer.have, own_, logs_.at(own_)))
      return false;
    if (restored_origin_ == OriginId() || seen.Of(restored_origin_) == OriginSeq()) return true;
    return IsAdopted(restored_origin_)
               ? peer.have.Holds(republished_)
               : EndsAt(peer, restored_origin_, logs_.at(restored_origin_).last());
  };
  return static_cast<std::size_t>(std::ranges::count_if(peers_, [&](const Peer& peer) {
    return peer.applied > Index() && peer.have.Covers(seen) && holds_own_branch(peer);
  }));
}

EraFigures Era::Figures(WallTime date, NodeId rows_of) const {
  VersionVector own = durable();
  own.Join(merged());  // of a log that has skipped entries
  EraFigures figures;
  figures.members.push_back(LagOf(self_, own, date));
  for (const Peer& peer : peers_)
    figures.members.emplace_back(LagOf(peer.node, peer.have, date)).reachable = peer.up;
  std::sort(figures.members.begin(), figures.members.end(),
            [](const MemberLag& a, const MemberLag& b) { return a.member < b.member; });
  for (const MemberLag& lag : figures.members)
    figures.convergence_lag = std::max(figures.convergence_lag, lag.time);
  const auto worst = std::max_element(
      figures.members.begin(), figures.members.end(), [](const MemberLag& a, const MemberLag& b) {
        return std::pair(!a.reachable, a.entries) < std::pair(!b.reachable, b.entries);
      });
  if (!worst->reachable || worst->entries > 0) figures.keeps_waste = worst->member;
  figures.damaged = Damaged(rows_of);
  return figures;
}

}  // namespace quorate
