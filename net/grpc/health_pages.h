// net/grpc/health_pages.h — etcd's /health, /livez and /readyz, and the path of each of their checks.
//
// Model: they judge this node's own view, and send no request. The pages of liveness probes succeed while the node runs,
//   because a restart brings no quorum back and only delays a repair or an import.
#pragma once
#include <optional>
#include <string>
#include <string_view>

#include "net/api/call.h"

namespace quorate::rpc {

struct HealthPage {
  bool is_healthy = false;
  std::string text;
  bool is_json = false;
};

// Why even a ready node refuses etcd's calls. nullptr: it serves them, or has no etcd_namespace.
const char* WhyEtcdIsNotServed(const NodeContext& node);
// The same, or why its replica is not ready. A node in fallback is ready without that.
const char* WhyEtcdIsNotReady(const NodeContext& node);

bool IsHealthPath(std::string_view path);
// `query`: what follows the "?". nullopt: there is no such page.
std::optional<HealthPage> HealthPageAt(const NodeContext& node, std::string_view path,
                                       std::string_view query);

}  // namespace quorate::rpc
