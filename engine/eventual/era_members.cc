#include "engine/eventual/era_members.h"

#include <algorithm>
#include <functional>
#include <utility>
#include <vector>

#include "absl/container/inlined_vector.h"

namespace quorate {

bool MayReportEpoch(const EraContext& context, const EraCore& core, const OwnWrites& writes) {
  // A node that no longer votes first finishes the writes that it has begun.
  if (writes.preparing() > 0 && !Contains(context.voters, core.self)) return false;
  // A report has only durable entries.
  return std::ranges::all_of(core.logs.all(), [&](const auto& one) {
    return MayWrite(context, one.first.origin) || one.second.durable() == one.second.last().seq;
  });
}

std::optional<VersionVector> HeldTogether(const EraCore& core, const NodeSet& nodes,
                                          std::uint64_t members_epoch) {
  VersionVector held;
  for (const NodeId node : nodes) {
    if (node == core.self) {
      if (core.members_epoch != members_epoch) return std::nullopt;
      held.Join(core.logs.durable());
      continue;
    }
    const PeerReport* const peer = core.reports.Find(node);
    // The epoch alone cannot tell a silent peer from one that has reported in epoch 0.
    if (peer == nullptr || !core.lag.HasHeard(node) || peer->members_epoch != members_epoch)
      return std::nullopt;
    held.Join(peer->have);
  }
  return held;
}

OriginSeq HeldEverywhere(const EraCore& core, WriterId origin) {
  const auto log = core.logs.all().find(origin);
  OriginSeq held =
      log == core.logs.all().end() ? core.logs.have().Of(origin) : log->second.durable();
  for (const PeerReport& peer : core.reports.peers()) held = std::min(held, peer.have.Of(origin));
  return held;
}

std::optional<VersionVector> HeldByOneMajority(const EraContext& context, const EraCore& core) {
  std::vector<const PeerReport*> peers;
  for (const PeerReport& peer : core.reports.peers()) {
    if (Contains(context.voters, peer.node) && !peer.last.spoiled &&
        peer.applied >= core.state.applied())
      peers.push_back(&peer);
  }
  const std::size_t needed = context.voters.size() / 2;
  if (peers.size() < needed) return std::nullopt;
  const VersionVector& have = core.logs.have();
  std::sort(peers.begin(), peers.end(), [&](const PeerReport* a, const PeerReport* b) {
    return std::pair(a->have.MissingOf(have), a->node) <
           std::pair(b->have.MissingOf(have), b->node);
  });
  VersionVector held = core.logs.durable();
  for (std::size_t i = 0; i < needed; ++i) held.Meet(peers[i]->have);
  return held;
}

WriterList CurrentWriters(const EraContext& context, const EraCore& core) {
  WriterList writers;
  for (const NodeId voter : context.voters) {
    const PeerReport* const peer = core.reports.Find(voter);
    WriterId writer = peer == nullptr ? WriterId() : peer->last.writer;
    if (voter == core.self) writer = core.logs.own();
    writers.push_back(writer.boot == BootId() ? WriterId() : writer);
  }
  return writers;
}

bool AreClosedLogsFinal(const EraContext& context, const EraCore& core, const WriterList& writers) {
  if (core.members_epoch != context.members_epoch || !core.forks.empty()) return false;
  const VersionVector own = core.logs.durable();
  const auto agrees = [&](const VersionVector& a, const VersionVector& b) {
    return std::all_of(a.origins().begin(), a.origins().end(), [&](const OriginAt& at) {
      return Contains(writers, at.origin) || b.Of(at.origin) == at.seq;
    });
  };
  return std::ranges::all_of(core.reports.peers(), [&](const PeerReport& peer) {
    // A later seal hides logs that this node may lack.
    return peer.members_epoch == context.members_epoch && peer.have.seal() <= own.seal() &&
           agrees(peer.have, own) && agrees(own, peer.have);
  });
}

NodeSet NodesLacking(const EraCore& core, const NodeSet& nodes, const VersionVector& entries) {
  NodeSet lacking;
  for (const NodeId node : nodes) {
    const PeerReport* const peer = core.reports.Find(node);
    const bool holds = node == core.self ? core.logs.durable().Covers(entries)
                                         : peer != nullptr && peer->have.Covers(entries);
    if (!holds) Insert(lacking, node);
  }
  return lacking;
}

NodeSet PeersBehind(const EraCore& core, std::uint64_t max_entries, Index applied) {
  const VersionVector& have = core.logs.have();
  NodeSet behind;
  for (const PeerReport& peer : core.reports.peers()) {
    if (peer.have.MissingOf(have) > max_entries || have.MissingOf(peer.have) > max_entries ||
        peer.applied < applied)
      Insert(behind, peer.node);
  }
  return behind;
}

NodeSet HoldersAfter(const EraCore& core, WallTime time) {
  NodeSet holders;
  if (DateOf(core.clock.last()) > time) Insert(holders, core.self);
  for (const PeerReport& peer : core.reports.peers()) {
    Stamp latest = peer.ahead;
    for (const auto& [origin, tip] : peer.tips) latest = std::max(latest, tip.last.stamp);
    if (DateOf(latest) > time) Insert(holders, peer.node);
  }
  return holders;
}

std::size_t CountPeersHolding(const EraCore& core, const VersionVector& seen) {
  const auto holds = [&](const PeerReport& peer) {
    return peer.applied > Index() && peer.has_reported && peer.have.Covers(seen) &&
           !core.forks.HasPeer(peer.node);
  };
  return static_cast<std::size_t>(std::ranges::count_if(core.reports.peers(), holds));
}

std::uint64_t BytesWithoutMajority(const EraCore& core, const NodeSet& voters) {
  REQUIRE(!voters.empty());
  std::uint64_t bytes = 0;
  for (const auto& [origin, log] : core.logs.all()) {
    absl::InlinedVector<OriginSeq, 8> held;
    if (Contains(voters, core.self)) held.push_back(log.last().seq);
    for (const PeerReport& peer : core.reports.peers()) {
      if (Contains(voters, peer.node)) held.push_back(peer.have.Of(origin));
    }
    held.resize(voters.size());
    std::sort(held.begin(), held.end(), std::greater<>());
    bytes += log.BytesAfter(
        std::max({held[held.size() / 2], core.gate.released().Of(origin), log.dropped().seq}));
  }
  return bytes;
}

}  // namespace quorate
