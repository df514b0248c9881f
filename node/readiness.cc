#include "node/readiness.h"

#include <algorithm>

namespace quorate {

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
