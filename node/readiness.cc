#include "node/readiness.h"

#include <algorithm>

#include "node/monitor/catch_up.h"

namespace quorate {

const char* WhyNotReady(const NodeContext& node, GroupId group) {
  const Raft* const raft = node.replica().group(group);
  if (raft == nullptr || !raft->configuration().IsValid()) return "no replica yet";
  const Freshness freshness =
      node.catch_up == nullptr ? Freshness::kCaughtUp : node.catch_up->FreshnessOf(group);
  if (freshness == Freshness::kNeedsSnapshot) return NameOf(freshness);
  const bool needs_leader = group != kSystemGroup && raft->mode().mode == Mode::kStrong;
  // A leadership transfer leaves the namespace without a leader for a round trip.
  const bool may_be_transfer =
      freshness == Freshness::kCaughtUp && raft->asks_since() == kNever &&
      node.now.mono - raft->leader_changed_at() < node.settings.engine.election_timeout_min;
  if (needs_leader && raft->leader() == NodeId() && !may_be_transfer) return "no leader";
  if (raft->replays()) return "replaying the log";
  return freshness == Freshness::kCaughtUp ? nullptr : NameOf(freshness);
}

Duration LagOfReplica(const NodeContext& node, GroupId group) {
  return node.catch_up == nullptr ? Duration() : node.catch_up->LagOf(group, node.now.mono);
}

std::vector<ReadinessCheck> CheckReadiness(const NodeContext& node) {
  const Replica& replica = node.replica();
  std::vector<ReadinessCheck> checks = {
      {"disk", replica.disk_stalled(node.now.mono) ? "stalled" : nullptr},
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
