#include "engine/eventual/era_figures.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "engine/eventual/divergence.h"

namespace quorate {
namespace {

// A peer with a later seal that omits the log may have sealed it. Its reports then say nothing of it, also for other members.
bool MayBeSealedAtPeer(const EraCore& core, WriterId writer) {
  return writer != core.logs.own() &&
         std::ranges::any_of(core.reports.peers(), [&](const PeerReport& peer) {
           const VersionVector& have = peer.last.have;
           return have.seal() > core.logs.have().seal() &&
                  have.Of(writer) == have.SealedEndOf(writer).seq;
         });
}

// Otherwise the vector may hold any sealed log, whatever it lists.
bool IsTableKnown(const VersionVector& reported) {
  return reported.seal() == (reported.sealed() ? reported.sealed()->index : Index());
}

MemberLag LagOfMember(const EraCore& core, NodeId member, const VersionVector& reported,
                      WallTime date) {
  MemberLag lag{.member = member, .reachable = true, .time = {}};
  const VersionVector known = core.fence.HeldByParticipants(core.logs, core.reports);
  for (const auto& [origin, last] : known.origins()) {
    const std::optional<OriginSeq> held =
        member == core.self ? reported.Of(origin)
                            : core.lag.Held(member, {origin, reported.Of(origin)});
    // Peers relay nothing about the sealed part of a log that has continued.
    const OriginSeq upto = held.value_or(known.SealedEndOf(origin).seq);
    if (upto >= last || MayBeSealedAtPeer(core, origin)) continue;
    lag.entries += last.value() - upto.value();
    if (const std::optional<Stamp> oldest = core.lag.OldestMissing(member, origin, held))
      lag.time = std::max(lag.time, Duration{date.ns - DateOf(*oldest).ns});
    if (core.logs.all().contains(origin)) lag.bytes += core.logs.at(origin).BytesAfter(upto);
  }
  // Of a sealed log only the end is known, so its time counts from the last entry.
  if (reported.seal() >= known.seal() || !known.sealed() || !IsTableKnown(reported) ||
      !core.lag.HasHeard(member))
    return lag;
  for (const OriginEnd& end : known.sealed()->ends.ends()) {
    const OriginSeq held = reported.Of(end.origin);
    if (held >= end.place.seq || known.Of(end.origin) != end.place.seq) continue;
    lag.entries += end.place.seq.value() - held.value();
    lag.time = std::max(lag.time, Duration{date.ns - DateOf(end.place.stamp).ns});
  }
  return lag;
}

}  // namespace

EraFigures MeasureLag(const EraCore& core, WallTime date, NodeId rows_of) {
  VersionVector own = core.logs.durable();
  own.Join(core.logs.merged());  // of a log that has skipped entries
  EraFigures figures;
  figures.members.push_back(LagOfMember(core, core.self, own, date));
  for (const PeerReport& peer : core.reports.peers()) {
    figures.members.push_back(LagOfMember(core, peer.node, peer.have, date));
    figures.members.back().reachable = peer.is_up;
  }
  std::sort(figures.members.begin(), figures.members.end(),
            [](const MemberLag& a, const MemberLag& b) { return a.member < b.member; });
  for (const MemberLag& lag : figures.members)
    figures.convergence_lag = std::max(figures.convergence_lag, lag.time);
  const auto worst = std::max_element(
      figures.members.begin(), figures.members.end(), [](const MemberLag& a, const MemberLag& b) {
        return std::pair(!a.reachable, a.entries) < std::pair(!b.reachable, b.entries);
      });
  if (!worst->reachable || worst->entries > 0) figures.keeps_waste = worst->member;
  figures.damaged = DivergedMembers(core, rows_of);
  return figures;
}

std::vector<MemberProgress> ProgressOfPeers(const EraCore& core) {
  std::vector<MemberProgress> progress;
  for (const PeerReport& peer : core.reports.peers()) {
    for (const auto& [origin, last] : core.logs.have().origins()) {
      const std::optional<OriginSeq> held =
          core.lag.Held(peer.node, {origin, peer.have.Of(origin)});
      const OriginSeq upto = held.value_or(OriginSeq());
      const std::optional<Stamp> oldest =
          upto < last ? core.lag.OldestMissing(peer.node, origin, held) : std::nullopt;
      if (upto > OriginSeq() || oldest)
        progress.push_back({peer.node, origin, upto, oldest.value_or(Stamp())});
    }
  }
  return progress;
}

}  // namespace quorate
