#include "engine/replica/status.h"

#include <algorithm>

#include "engine/eventual/era_figures.h"
#include "engine/eventual/era_members.h"
#include "engine/eventual/token.h"

namespace quorate {

EraFigures MeasureEra(const ReplicaView& view, Now now, const Raft& raft, const Era& era) {
  EraFigures figures = MeasureLag(era.core(), view.clock.DateAt(now), raft.rows_of());
  // A silent member may have accepted writes ever since it was last heard, even if its link is still up.
  for (const MemberLag& lag : figures.members) {
    if (lag.member == view.self()) continue;
    const MonoTime heard = view.peers.HeardAt(lag.member);
    const Duration silence = now.mono - (heard == kNever ? view.clock.started_at() : heard);
    if (silence > view.options.election_timeout_max)
      figures.convergence_lag = std::max(figures.convergence_lag, silence);
  }
  return figures;
}

std::size_t CountHolders(const Raft& raft, const Era* era, const Payload& token, Index commit) {
  Token seen;
  // The state that an era begins with contains all writes of earlier eras.
  if (raft.mode().mode == Mode::kEventual && Decode(token.bytes(), seen)) {
    if (era == nullptr) return 0;  // the state was discarded
    if (seen.era != era->era()) seen.seen = {};
    const std::size_t holders = CountPeersHolding(era->core(), seen.seen);
    const LateState& late = raft.late();
    if (late.list.count == 0 && late.lost == late.lost_cleared) return holders;
    // Late writes are the exception: only the Raft log replicates their records, and the count of the unreadable ones.
    NodeSet current = raft.configuration().Members();
    Remove(current, raft.self());
    for (const NodeId node : PeersBehind(era->core(), ~std::uint64_t{0}, commit))
      Remove(current, node);
    return std::min(holders, current.size() - NodesLacking(era->core(), current, seen.seen).size());
  }
  // The voters may have changed since the write was committed.
  const Index decided = std::max(commit, raft.log().start().entry.index);
  const std::size_t majority =
      std::min(raft.configuration().incoming.size(),
               raft.ConfigurationAt(decided).configuration.incoming.size()) /
      2;
  const Leader* const leader = raft.leadership();
  if (leader == nullptr) return majority;
  // A new leader may not know what was committed until its own first entry is.
  const Index wanted = std::max(commit, leader->barrier);
  const auto known = std::count_if(leader->peers.begin(), leader->peers.end(),
                                   [wanted](const Progress& peer) { return peer.match >= wanted; });
  return std::max(majority, static_cast<std::size_t>(known));
}

std::size_t CountReachableVoters(const ReplicaView& view, const Raft& raft, MonoTime now) {
  const NodeSet& voters = raft.configuration().incoming;
  // A link can stay up although nothing arrives. A reachable voter replies to a vote request at once.
  MonoTime since = now - view.options.election_timeout_max * 2;
  if (raft.asks_since() <= now - view.options.heartbeat) since = std::max(since, raft.asks_since());
  return static_cast<std::size_t>(std::count_if(voters.begin(), voters.end(), [&](NodeId voter) {
    return voter == view.self() ||
           (view.peers.SessionOf(voter) != LinkSession() && view.peers.HeardSince(voter, since));
  }));
}

NodeSet WantedMembers(const ReplicaView& view) {
  const Configuration& system = view.groups.at(kSystemGroup).configuration();
  // After a forced new cluster, the catalogue's members are outdated until the next change.
  if (view.catalogue.members().empty() || system.ordered_at > view.catalogue.members_at())
    return system.Members();
  NodeSet wanted;
  for (const auto& member : view.catalogue.members()) wanted.push_back(member.first);
  return wanted;
}

bool IsAvailable(const ReplicaView& view, NodeId member, MonoTime now) {
  // Followers hear each other only through their clock notices.
  const MonoTime since = now - ClusterClock::kNoticeEvery - view.options.election_timeout_max;
  return member == view.self() ||
         (view.peers.SessionOf(member) != LinkSession() && view.peers.HeardSince(member, since) &&
          view.peers.DiskOf(member) != DiskCondition::kStalled);
}

NodeSet UnavailableMembers(const ReplicaView& view, MonoTime now) {
  NodeSet unavailable;
  for (const NodeId member : WantedMembers(view)) {
    if (!IsAvailable(view, member, now)) unavailable.push_back(member);
  }
  return unavailable;
}

}  // namespace quorate
