#include <algorithm>

#include "absl/strings/str_cat.h"
#include "node/api/management.h"

namespace quorate::api {
namespace {

// After a forced new cluster, the catalogue's members are outdated until the next change.
bool HasForcedMembers(const Replica& replica) {
  return replica.group(kSystemGroup)->configuration().ordered_at > replica.catalogue().members_at();
}

// By the system group, which a member joins first and leaves last.
MemberState StateOfMember(const Replica& replica, NodeId node) {
  const MemberMap& wanted = replica.catalogue().members();
  if (!HasForcedMembers(replica) && !wanted.empty() && !wanted.contains(node))
    return MemberState::kLeaving;
  const bool votes = Contains(replica.group(kSystemGroup)->configuration().incoming, node);
  return votes ? MemberState::kMember : MemberState::kJoining;
}

}  // namespace

Expected<Membership> ListMembers(const NodeContext& node) {
  const Replica& replica = node.replica();
  const Raft* const system = replica.group(kSystemGroup);
  if (system == nullptr || !system->configuration().IsValid())
    return Error(ErrorCode::kLoading,
                 "this node has not been added to the cluster yet; run CLUSTER.ADD on a member");
  if (StateOfMember(replica, replica.self()) == MemberState::kLeaving &&
      system->leader() == NodeId())
    return Error(ErrorCode::kLeft,
                 "this node was removed from the cluster and has no leader; check "
                 "CLUSTER.MEMBERS on a member, then stop this node");
  NodeSet known = system->configuration().Members();
  for (const auto& wanted : replica.catalogue().members()) {
    if (!HasForcedMembers(replica)) Insert(known, wanted.first);
  }
  Membership membership;
  for (const NodeId id : known) {
    const auto address = node.members.find(id);
    membership.members.push_back({id, address == node.members.end() ? "?" : Render(address->second),
                                  StateOfMember(replica, id)});
  }
  for (const auto& [group, raft] : replica.groups()) {
    if (!replica.HasWantedMembers(raft)) membership.behind.push_back(group);
  }
  return membership;
}

Operation<GroupId> ChangeCatalogue(const CatalogueCommand& command) {
  return {service::ChangeCatalogue{command},
          [command](const NodeContext& node, const service::Result& result) -> Expected<GroupId> {
            Expected<CatalogueReply> reply = BodyOf<CatalogueReply>(node, result);
            if (!reply.ok()) return reply.error();
            if (const auto error = CatalogueError(reply->status, command)) return *error;
            return reply->number;
          }};
}

Expected<ClockReset> PlanClockReset(const NodeContext& node) {
  const Replica& replica = node.replica();
  const Now now = node.now;
  if (replica.cluster_version() < kClusterVersion2) {
    return GenericError(
        "CLUSTER.RESETCLOCK requires cluster version 2, and the cluster is at version 1; "
        "upgrade and start every member");
  }
  const std::optional<Duration> median = replica.clock().MedianError(now);
  if (!median)
    return Error(ErrorCode::kClusterDown,
                 "NOQUORUM: not applied: no majority has sent its clock lately");
  const Duration apart = replica.clock().OwnError(now) - *median;
  if (std::max(apart, Duration() - apart) > ClusterClock::kMaxSkew) {
    return Error(ErrorCode::kClockSkewed,
                 absl::StrCat("not applied: this node's wall clock differs from the majority's by ",
                              apart.ns / 1'000'000, " ms; correct the wall clocks first"));
  }
  const SetCalendar calendar = replica.CalendarFromWallClock(now);
  return ClockReset{calendar, replica.catalogue().calendar().offset_ms - calendar.offset_ms};
}

std::optional<Error> TransferLeader(NodeContext& node, GroupId group, NodeId target) {
  const Raft* const raft = node.replica().group(group);
  if (raft == nullptr || raft->leader() == NodeId()) {
    return Error(ErrorCode::kTryAgain,
                 absl::StrCat("ns=", NameOfSpace(node, group),
                              ": the namespace has no leader; retry after the election"));
  }
  if (target == NodeId() && !raft->leads()) target = node.replica().self();
  node.inputs.emplace_back(TransferLeadership{group, target});
  return std::nullopt;
}

std::vector<GroupStatus> ListGroups(const NodeContext& node) {
  std::vector<GroupStatus> groups;
  for (const auto& [group, raft] : node.replica().groups()) {
    groups.push_back({NameOfSpace(node, group), raft.leader(), raft.term(), raft.commit(),
                      raft.applied(), HealthOf(node.replica(), raft)});
  }
  return groups;
}

std::vector<const char*> ListActiveAlarms(const NodeContext& node) {
  std::vector<const char*> names;
  for (const Alarm& alarm : node.alarms()) {
    if (alarm.is_active) names.push_back(alarm.name);
  }
  return names;
}

}  // namespace quorate::api
