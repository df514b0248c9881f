#include "net/api/management.h"

namespace quorate::api {

std::expected<GroupId, Error> FindNamespace(const NodeContext& node, std::string_view name) {
  if (const std::optional<GroupId> group = node.view.FindNamespace(name)) return *group;
  return std::unexpected(CatalogueLoadingError(node).value_or(NoNamespaceError(name)));
}

Namespace NamespaceOf(const NodeContext& node, GroupId group) {
  return {group, node.view.NameOf(group), node.view.ModeOf(group).value()};
}

std::vector<Namespace> ListNamespaces(const NodeContext& node) {
  std::vector<Namespace> all;
  for (const NamespaceName& one : node.view.Namespaces()) all.push_back(NamespaceOf(node, one.id));
  return all;
}

Operation<Inspection> Inspect(GroupId group) {
  return {service::InspectNamespace{group}, BodyOf<Inspection>};
}

Operation<QuotaReply> SetQuota(GroupId group, Quota quota) {
  return {service::LimitNamespace{group, quota}, BodyOf<QuotaReply>};
}

std::expected<StateSummary, Error> FindReplica(const NodeContext& node, GroupId group) {
  const std::optional<GroupStatus> raft = node.view.StatusOf(group);
  if (raft && raft->is_being_repaired)
    return std::unexpected(RefusalError(node, group, Refusal::kLoading));
  if (const std::optional<StateSummary> state = node.view.StateOf(group)) return *state;
  return std::unexpected(RefusalError(node, group, Refusal::kNoReplica));
}

}  // namespace quorate::api
