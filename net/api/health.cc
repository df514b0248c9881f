// CLUSTER.HEALTH and /api/health: what this node knows about quorums and about its own replicas.
#include <algorithm>

#include "net/api/readiness.h"
#include "net/api/text_commands.h"

namespace quorate::text {
namespace {

void WriteNodesField(const char* name, const NodeSet& nodes, ValueWriter& out) {
  out.Bulk(name);
  out.Array(nodes.size());
  for (const NodeId node : nodes) out.Integer(node.value());
}

// Whether every other member lacks more of this replica's eventual writes than those in flight.
bool HoldsUnreplicatedWrites(const NodeContext& node, GroupId group) {
  const std::optional<EraFigures> figures = node.view.FiguresOf(group);
  return figures && figures->members.size() > 1 &&
         std::all_of(figures->members.begin(), figures->members.end(), [&](const MemberLag& lag) {
           return lag.member == node.view.self() ||
                  (lag.entries > 0 && (!lag.reachable || lag.time > kCaughtUpWithin));
         });
}

// The followers that the leader is sending a snapshot, which they may not know yet.
NodeSet SnapshotReceivers(const GroupDetails& group) {
  NodeSet receivers;
  for (const FollowerStatus& follower : group.followers) {
    if (follower.needs_snapshot) Insert(receivers, follower.node);
  }
  return receivers;
}

void WriteGroupHealth(const NodeContext& node, GroupId group, ValueWriter& out) {
  const GroupDetails details = node.view.DetailsOf(group).value();
  const char* const problem = node.view.WhyNotReady(group);
  out.Map(12);
  WriteField("id", group.value(), out);
  WriteField("name", node.view.NameOf(group), out);
  WriteField("leader", details.leader.value(), out);
  WriteField("term", details.term.value(), out);
  WriteField("quorum", details.has_quorum, out);
  WriteField("problem", problem == nullptr ? "" : problem, out);
  WriteField("lag_ms", details.lag.ns / 1'000'000, out);
  WriteField("switching", details.mode_state.phase != Phase::kSteady, out);
  WriteField("unreplicated_writes", HoldsUnreplicatedWrites(node, group), out);
  WriteNodesField("voters", details.configuration.incoming, out);
  WriteNodesField("outgoing_voters", details.configuration.outgoing, out);
  WriteNodesField("snapshot_receivers", SnapshotReceivers(details), out);
}

void WriteMemberHealth(const NodeContext& node, NodeId member, const Endpoint& address,
                       ValueWriter& out) {
  const auto client = node.settings.client_addresses.find(member);
  out.Map(4);
  WriteField("node", member.value(), out);
  WriteField("peer_address", Render(address), out);
  WriteField("client_address",
             client == node.settings.client_addresses.end() ? "" : Render(client->second), out);
  const bool responds =
      node.view.IsLinkedWith(member) && !Contains(node.view.UnavailableMembers(), member);
  WriteField("connected", member == node.view.self() || responds, out);
}

}  // namespace

void DescribeHealth(Call& call, Arguments /*arguments*/) {
  const NodeContext& node = call.node();
  const std::vector<const char*> alarms = api::ListActiveAlarms(node);
  ValueWriter& out = call.reply();
  out.Map(6);
  WriteField("cluster", node.settings.cluster, out);
  WriteField("node", node.view.self().value(), out);
  WriteField("ready", IsReady(node), out);
  out.Bulk("alarms");
  out.Array(alarms.size());
  for (const char* const alarm : alarms) out.Bulk(alarm);
  out.Bulk("members");
  out.Array(node.members.size());
  for (const auto& [member, address] : node.members) WriteMemberHealth(node, member, address, out);
  out.Bulk("groups");
  const std::vector<GroupId> groups = node.view.Groups();
  out.Array(groups.size());
  for (const GroupId group : groups) WriteGroupHealth(node, group, out);
}

}  // namespace quorate::text
