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
  const std::optional<EraFigures> figures = node.replica().Figures(node.now, group);
  return figures && figures->members.size() > 1 &&
         std::all_of(figures->members.begin(), figures->members.end(), [&](const MemberLag& lag) {
           return lag.member == node.replica().self() ||
                  (lag.entries > 0 && (!lag.reachable || lag.time > CatchUp::kCaughtUpWithin));
         });
}

// The followers that the leader is sending a snapshot, which they may not know yet.
NodeSet SnapshotReceivers(const Raft& raft) {
  NodeSet receivers;
  if (!raft.leads()) return receivers;
  for (const Progress& peer : raft.leadership()->peers) {
    if (peer.state == ProgressState::kSnapshot || peer.needs_state) Insert(receivers, peer.node);
  }
  return receivers;
}

void WriteGroupHealth(const NodeContext& node, const Raft& raft, ValueWriter& out) {
  const GroupId group = raft.group();
  const char* const problem = WhyNotReady(node, group);
  out.Map(12);
  WriteField("id", group.value(), out);
  WriteField("name", NameOfGroup(node.replica(), group), out);
  WriteField("leader", raft.leader().value(), out);
  WriteField("term", raft.term().value(), out);
  WriteField("quorum", HasWorkingQuorum(node.replica(), raft, node.now.mono), out);
  WriteField("problem", problem == nullptr ? "" : problem, out);
  WriteField("lag_ms", LagOfReplica(node, group).ns / 1'000'000, out);
  WriteField("switching", raft.mode().phase != Phase::kSteady, out);
  WriteField("unreplicated_writes", HoldsUnreplicatedWrites(node, group), out);
  WriteNodesField("voters", raft.configuration().incoming, out);
  WriteNodesField("outgoing_voters", raft.configuration().outgoing, out);
  WriteNodesField("snapshot_receivers", SnapshotReceivers(raft), out);
}

void WriteMemberHealth(const NodeContext& node, NodeId member, const Endpoint& address,
                       ValueWriter& out) {
  const auto client = node.settings.client_addresses.find(member);
  out.Map(4);
  WriteField("node", member.value(), out);
  WriteField("peer_address", Render(address), out);
  WriteField("client_address",
             client == node.settings.client_addresses.end() ? "" : Render(client->second), out);
  const Replica& replica = node.replica();
  const bool responds =
      replica.IsLinkedWith(member) && !Contains(replica.UnavailableMembers(node.now.mono), member);
  WriteField("connected", member == replica.self() || responds, out);
}

}  // namespace

void DescribeHealth(Call& call, Arguments /*arguments*/) {
  const NodeContext& node = call.node();
  const std::vector<const char*> alarms = api::ListActiveAlarms(node);
  ValueWriter& out = call.reply();
  out.Map(6);
  WriteField("cluster", node.settings.cluster, out);
  WriteField("node", node.replica().self().value(), out);
  WriteField("ready", IsReady(node), out);
  out.Bulk("alarms");
  out.Array(alarms.size());
  for (const char* const alarm : alarms) out.Bulk(alarm);
  out.Bulk("members");
  out.Array(node.members.size());
  for (const auto& [member, address] : node.members) WriteMemberHealth(node, member, address, out);
  out.Bulk("groups");
  out.Array(node.replica().groups().size());
  for (const auto& one : node.replica().groups()) WriteGroupHealth(node, one.second, out);
}

}  // namespace quorate::text
