#include "net/api/management.h"

namespace quorate::api {

Expected<GroupId> FindNamespace(const NodeContext& node, std::string_view name) {
  GroupId group;
  if (node.replica().catalogue().Find(name, &group) != nullptr) return group;
  return CatalogueLoadingError(node).value_or(NoNamespaceError());
}

// The catalogue has only the mode that the namespace was created in.
Namespace NamespaceOf(const NodeContext& node, GroupId group) {
  const NamespaceInfo& info = node.replica().catalogue().namespaces().at(group);
  const Raft* const raft = node.replica().group(group);
  return {group, info.name, raft == nullptr ? info.mode : raft->mode().mode};
}

std::vector<Namespace> ListNamespaces(const NodeContext& node) {
  std::vector<Namespace> all;
  for (const auto& one : node.replica().catalogue().namespaces())
    all.push_back(NamespaceOf(node, one.first));
  return all;
}

Operation<Inspection> Inspect(GroupId group) {
  return {service::InspectNamespace{group}, BodyOf<Inspection>};
}

Operation<SwitchReply> SwitchMode(GroupId group, Mode mode, std::optional<std::uint32_t> epoch) {
  return {service::SwitchNamespace{group, mode, epoch}, BodyOf<SwitchReply>};
}

Operation<QuotaReply> SetQuota(GroupId group, Quota quota) {
  return {service::LimitNamespace{group, quota}, BodyOf<QuotaReply>};
}

Expected<const StateMachine*> FindReplica(const NodeContext& node, GroupId group) {
  const Raft* const raft = node.replica().group(group);
  if (raft != nullptr && raft->state_fault() != StateFault::kNone)
    return RefusalError(node, group, Refusal::kLoading);
  if (const StateMachine* const machine = node.host.machine(group)) return machine;
  return Error(ErrorCode::kNoReplica,
               "this node has no replica of the namespace; try another node");
}

}  // namespace quorate::api
