// Figures of an eventual era: they are asked for now and then, and cost nothing until then.
#include <algorithm>

#include <map>
#include "engine/eventual/era.h"
#include "engine/eventual/figures.h"

namespace quorate {
namespace {

// The stamp of the first entry behind `seq`, or an earlier one.
Stamp StampBehind(const OriginLog& log, OriginSeq seq) {
  if (log.IsCached(Next(seq))) return log.At(Next(seq)).stamp;
  return seq < log.last().seq ? log.dropped().stamp : log.last().stamp;
}

Duration Between(Stamp from, Stamp to) {
  return std::max(Duration{DateOf(to).ns - DateOf(from).ns}, Duration());
}

MemberLag LagOf(NodeId member, bool reachable, const VersionVector& have,
                const VersionVector& known, const std::map<OriginId, OriginLog>& logs) {
  MemberLag lag{.member = member,
                .reachable = reachable,
                .entries = have.MissingOf(known),
                .bytes = 0,
                .time = {}};
  for (const auto& [origin, log] : logs) {
    const OriginSeq held = have.Of(origin);
    if (held >= log.last().seq) continue;
    lag.time = std::max(lag.time, Between(StampBehind(log, held), log.last().stamp));
    for (OriginSeq at = log.last().seq; at > held && log.IsCached(at);
         at = OriginSeq(at.value() - 1))
      lag.bytes += CostOf(log.At(at));
  }
  return lag;
}

}  // namespace

std::size_t Era::HoldersOf(const VersionVector& seen) const {
  return static_cast<std::size_t>(std::count_if(
      peers_.begin(), peers_.end(),
      [&seen](const Peer& peer) { return peer.applied > Index() && peer.have.Covers(seen); }));
}

EraFigures Era::Figures(WallTime date, NodeId rows_of) const {
  const VersionVector known = Cut();
  const VersionVector own = durable();
  EraFigures figures;
  figures.members.push_back(LagOf(self_, true, own, known, logs_));
  for (const Peer& peer : peers_)
    figures.members.push_back(LagOf(peer.node, peer.up, peer.have, known, logs_));
  std::sort(figures.members.begin(), figures.members.end(),
            [](const MemberLag& a, const MemberLag& b) { return a.member < b.member; });

  VersionVector everywhere = own;
  for (const Peer& peer : peers_) everywhere.Meet(peer.have);
  const Stamp now = FirstStampOf(date);
  for (const auto& [origin, log] : logs_) {
    if (everywhere.Of(origin) < known.Of(origin)) {
      const Stamp oldest = StampBehind(log, everywhere.Of(origin));
      figures.convergence_lag = std::max(figures.convergence_lag, Between(oldest, now));
    }
  }
  const auto worst = std::max_element(
      figures.members.begin(), figures.members.end(), [](const MemberLag& a, const MemberLag& b) {
        return std::pair(!a.reachable, a.entries) < std::pair(!b.reachable, b.entries);
      });
  if (!worst->reachable || worst->entries > 0) figures.keeps_waste = worst->member;
  figures.damaged = Damaged(rows_of);
  return figures;
}

}  // namespace quorate
