#include "net/api/readiness.h"

#include <algorithm>

#include "engine/raft/quorum.h"

namespace quorate {

// A follower that needs a snapshot or has no disk space acknowledges no entry.
bool HasPathToCommit(const Replica& replica, const Raft& raft) {
  if (!raft.leads()) {
    if (raft.leader() == NodeId() || !replica.IsLinkedWith(raft.leader())) return false;
    if (!raft.incoming() || raft.needs_state()) return true;
    return IsQuorum(raft.configuration(),
                    [&](NodeId voter) { return replica.IsLinkedWith(voter); });
  }
  return IsQuorum(raft.configuration(), [&](NodeId voter) {
    const Progress* const peer = raft.progress(voter);
    return voter == raft.self() || (peer != nullptr && replica.IsLinkedWith(voter) &&
                                    peer->state != ProgressState::kSnapshot && !peer->paused_until);
  });
}

bool HasWorkingQuorum(const Replica& replica, const Raft& raft, MonoTime now) {
  return HasPathToCommit(replica, raft) &&
         replica.VotersInReach(raft, now) >= MajorityOf(raft.configuration().incoming.size());
}

std::string NameOfGroup(const Replica& replica, GroupId group) {
  if (group == kSystemGroup) return "(catalogue)";
  const auto& known = replica.catalogue().namespaces();
  const auto at = known.find(group);
  return at == known.end() ? std::to_string(group.value()) : at->second.name;
}

const char* WhyNotReady(const NodeContext& node, GroupId group) {
  return node.host.health().WhyNotReady(node.replica(), group, node.now.mono);
}

Duration LagOfReplica(const NodeContext& node, GroupId group) {
  return node.host.health().catch_up().LagOf(group, node.now.mono);
}

std::vector<ReadinessCheck> CheckReadiness(const NodeContext& node) {
  const Replica& replica = node.replica();
  std::vector<ReadinessCheck> checks = {
      {"disk", HealthMonitor::WhyNodeNotReady(replica, node.now.mono)},
      {"catalogue", WhyNotReady(node, kSystemGroup)}};
  for (const auto& [group, info] : replica.catalogue().namespaces())
    checks.push_back({"namespace " + info.name, WhyNotReady(node, group)});
  return checks;
}

bool IsReady(const NodeContext& node) {
  const std::vector<ReadinessCheck> checks = CheckReadiness(node);
  return std::all_of(checks.begin(), checks.end(),
                     [](const ReadinessCheck& check) { return check.problem == nullptr; });
}

}  // namespace quorate
