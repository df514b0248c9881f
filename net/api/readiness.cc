#include "net/api/readiness.h"

#include <algorithm>

namespace quorate {

std::vector<ReadinessCheck> CheckReadiness(const NodeContext& node) {
  std::vector<ReadinessCheck> checks = {{"disk", node.view.WhyNodeNotReady()}};
  std::vector<NamespaceName> namespaces = node.view.Namespaces();
  const auto needs_quorum = [&node](const NamespaceName& one) {
    return node.view.LateOf(one.id).fallback.phase != FallbackPhase::kActive;
  };
  // The other groups have no quorum either, and would keep clients away from a node in fallback.
  if (std::ranges::all_of(namespaces, needs_quorum)) {
    checks.push_back({"catalogue", node.view.WhyNotReady(kSystemGroup)});
  } else {
    std::erase_if(namespaces, needs_quorum);
  }
  for (const auto& [group, name] : namespaces)
    checks.push_back({"namespace " + name, node.view.WhyNotReady(group)});
  return checks;
}

std::vector<ReadinessCheck> CheckEventualReadiness(const NodeContext& node) {
  std::vector<ReadinessCheck> checks = {
      {"disk", node.view.WhyNodeNotReady()},
      {"catalogue", node.view.WhyNotReadyForEventual(kSystemGroup)}};
  for (const auto& [group, name] : node.view.Namespaces()) {
    if (node.view.ModeOf(group) == Mode::kEventual)
      checks.push_back({"namespace " + name, node.view.WhyNotReadyForEventual(group)});
  }
  return checks;
}

bool IsReady(const NodeContext& node) {
  const std::vector<ReadinessCheck> checks = CheckReadiness(node);
  return std::all_of(checks.begin(), checks.end(),
                     [](const ReadinessCheck& check) { return check.problem == nullptr; });
}

AlarmReport ReportOf(const NodeContext& node, const Alarm& alarm, const AlarmCase& one) {
  return {.name = alarm.name,
          .name_space = one.group ? node.view.NameOf(*one.group) : std::string(kWholeCluster),
          .detail = one.detail,
          .since_ms = (node.now.wall.ns - one.age.ns) / 1'000'000,
          .duration_ms = one.age.ns / 1'000'000,
          .next_step = alarm.next_step};
}

}  // namespace quorate
