#include "net/grpc/health_pages.h"

#include <algorithm>
#include <vector>

#include "net/api/readiness.h"

namespace quorate::rpc {
namespace {

struct HealthCheck {
  std::string name;
  const char* problem = nullptr;  // nullptr: none
};

// These pages need no login, so they name no namespace.
std::vector<HealthCheck> ChecksOfReadyz(const NodeContext& node) {
  const std::optional<GroupId> group = node.view.FindNamespace(node.settings.etcd_namespace);
  const std::optional<GroupDetails> raft = node.view.DetailsOf(group.value_or(kSystemGroup));
  const bool is_damaged =
      raft && (raft->health == ReplicaHealth::kLost || raft->health == ReplicaHealth::kDiverged);
  const bool is_learner = raft && Contains(raft->configuration.Members(), node.view.self()) &&
                          !raft->configuration.IsVoter(node.view.self());
  const std::vector<ReadinessCheck> readiness = CheckReadiness(node);
  const auto failed = std::ranges::find_if(readiness, &ReadinessCheck::problem);
  const char* const unserved = WhyEtcdIsNotServed(node);
  return {
      {"data_corruption", is_damaged ? "the replica is being repaired" : nullptr},
      {"serializable_read", !raft || raft->is_loading ? "the replica is loading" : unserved},
      {"linearizable_read", failed == readiness.end() ? WhyEtcdIsNotReady(node) : failed->problem},
      {"non_learner", is_learner ? "this node does not vote yet" : nullptr}};
}

bool HasParameter(std::string_view query, const std::string& start) {
  return ("&" + std::string(query) + "&").contains("&" + start);
}

}  // namespace

const char* WhyEtcdIsNotServed(const NodeContext& node) {
  if (node.settings.etcd_namespace.empty()) return nullptr;
  const std::optional<GroupId> group = node.view.FindNamespace(node.settings.etcd_namespace);
  if (!group) return "the etcd namespace does not exist";
  if (node.view.IsRestoring(*group)) return "the etcd namespace is being imported or restored";
  if (node.view.ModeOf(*group) != Mode::kStrong) return "the etcd namespace is eventual";
  const std::optional<StateSummary> state = node.view.StateOf(*group);
  if (!state) return "this node has no replica of the etcd namespace";
  return state->history() == nullptr ? "the etcd namespace has no history" : nullptr;
}

const char* WhyEtcdIsNotReady(const NodeContext& node) {
  if (const char* const unserved = WhyEtcdIsNotServed(node)) return unserved;
  const std::optional<GroupId> group = node.view.FindNamespace(node.settings.etcd_namespace);
  return group ? node.view.WhyNotReady(*group) : nullptr;
}

bool IsHealthPath(std::string_view path) {
  const std::string_view root = path.substr(0, path.find('/', 1));
  return path == "/health" || root == "/livez" || root == "/readyz";
}

std::optional<HealthPage> HealthPageAt(const NodeContext& node, std::string_view path,
                                       std::string_view query) {
  if (!IsHealthPath(path)) return std::nullopt;
  if (path == "/health") {
    const bool is_healthy = HasParameter(query, "serializable=true&") ||
                            (IsReady(node) && WhyEtcdIsNotReady(node) == nullptr);
    return HealthPage{is_healthy, is_healthy ? R"({"health":"true"})" : R"({"health":"false"})",
                      true};
  }
  std::vector<HealthCheck> checks = path.starts_with("/livez")
                                        ? std::vector<HealthCheck>{{"serializable_read"}}
                                        : ChecksOfReadyz(node);
  const std::size_t slash = path.find('/', 1);
  std::erase_if(checks, [&](const HealthCheck& check) {
    return slash == path.npos ? HasParameter(query, "exclude=" + check.name + "&")
                              : path.substr(slash + 1) != check.name;
  });
  if (slash != path.npos && checks.empty()) return std::nullopt;
  std::string lines;
  for (const auto& [name, problem] : checks)
    lines +=
        problem == nullptr ? "[+]" + name + " ok\n" : "[-]" + name + " failed: " + problem + "\n";
  if (std::ranges::any_of(checks, &HealthCheck::problem)) return HealthPage{false, lines};
  const bool is_verbose = HasParameter(query, "verbose&") || HasParameter(query, "verbose=");
  return HealthPage{true, (is_verbose ? lines : "") + "ok\n"};
}

}  // namespace quorate::rpc
