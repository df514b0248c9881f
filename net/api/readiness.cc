#include "net/api/readiness.h"

#include <algorithm>

namespace quorate {

std::vector<ReadinessCheck> CheckReadiness(const NodeContext& node) {
  std::vector<ReadinessCheck> checks = {{"disk", node.view.WhyNodeNotReady()},
                                        {"catalogue", node.view.WhyNotReady(kSystemGroup)}};
  for (const auto& [group, name] : node.view.Namespaces())
    checks.push_back({"namespace " + name, node.view.WhyNotReady(group)});
  return checks;
}

bool IsReady(const NodeContext& node) {
  const std::vector<ReadinessCheck> checks = CheckReadiness(node);
  return std::all_of(checks.begin(), checks.end(),
                     [](const ReadinessCheck& check) { return check.problem == nullptr; });
}

}  // namespace quorate
