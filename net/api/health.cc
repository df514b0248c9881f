// CLUSTER.HEALTH and /api/health: what this node knows about quorums and about its own replicas.
#include <algorithm>
#include <bit>
#include <utility>

#include "net/api/readiness.h"
#include "net/api/text_commands.h"

namespace quorate::text {
namespace {

// Whether every other member lacks more of this replica's eventual writes than those in flight, or it holds late writes.
bool HoldsUnreplicatedWrites(const NodeContext& node, GroupId group) {
  if (node.view.LateOf(group).pending_entries > 0) return true;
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
  out.Map(13);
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
  WriteField("waiting", details.is_waiting, out);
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

void WriteAlarmEffects(unsigned effects, ValueWriter& out) {
  constexpr std::pair<AlarmEffect, const char*> kNames[] = {{kStallsNode, "stalls_node"},
                                                            {kWeakensQuorum, "weakens_quorum"},
                                                            {kStopsServing, "stops_serving"},
                                                            {kBlocksRestart, "blocks_restart"},
                                                            {kBlocksNewLinks, "blocks_new_links"}};
  out.Bulk("effects");
  out.Array(static_cast<std::size_t>(std::popcount(effects)));
  for (const auto& [effect, name] : kNames) {
    if ((effects & effect) != 0) out.Bulk(name);
  }
}

void WriteAlarmDetails(const NodeContext& node, const std::vector<Alarm>& alarms,
                       ValueWriter& out) {
  std::size_t count = 0;
  for (const Alarm& alarm : alarms) count += alarm.cases.size();
  out.Bulk("alarm_details");
  out.Array(count);
  for (const Alarm& alarm : alarms) {
    for (const AlarmCase& one : alarm.cases) {
      const AlarmReport report = ReportOf(node, alarm, one);
      out.Map(7);
      WriteField("alarm", report.name, out);
      WriteField("namespace", report.name_space, out);
      WriteField("detail", report.detail, out);
      WriteField("since_ms", report.since_ms, out);
      WriteField("duration_ms", report.duration_ms, out);
      WriteField("next_step", report.next_step, out);
      WriteAlarmEffects(one.effects, out);
    }
  }
}

}  // namespace

void DescribeHealth(Call& call, Arguments /*arguments*/) {
  const NodeContext& node = call.node();
  std::vector<Alarm> alarms = node.alarms();
  std::erase_if(alarms, [](const Alarm& alarm) { return !alarm.is_active; });
  ValueWriter& out = call.reply();
  out.Map(7);
  WriteField("cluster", node.settings.cluster, out);
  WriteField("node", node.view.self().value(), out);
  WriteField("ready", IsReady(node), out);
  out.Bulk("alarms");
  out.Array(alarms.size());
  for (const Alarm& alarm : alarms) out.Bulk(alarm.name);
  out.Bulk("members");
  out.Array(node.members.size());
  for (const auto& [member, address] : node.members) WriteMemberHealth(node, member, address, out);
  out.Bulk("groups");
  const std::vector<GroupId> groups = node.view.Groups();
  out.Array(groups.size());
  for (const GroupId group : groups) WriteGroupHealth(node, group, out);
  WriteAlarmDetails(node, alarms, out);
}

}  // namespace quorate::text
