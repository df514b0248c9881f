// The cluster: its status, and its members.
#include <algorithm>
#include <charconv>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/api/errors.h"
#include "node/api/management.h"
#include "node/readiness.h"
#include "node/replica_health.h"

namespace quorate {
namespace {

constexpr std::size_t kMaxExamples = 10;  // of namespaces that lag

// 0: it is not a node ID.
NodeId NodeOf(std::string_view word) {
  std::uint32_t number = 0;
  const auto parsed = std::from_chars(word.data(), word.data() + word.size(), number);
  const bool good = parsed.ec == std::errc() && parsed.ptr == word.data() + word.size();
  return good ? NodeId(number) : NodeId();
}

// By the system group, which a member joins first and leaves last.
const char* StandingOf(const Replica& replica, NodeId node) {
  const Configuration& now = replica.group(kSystemGroup)->configuration();
  const MemberMap& wanted = replica.catalogue().members();
  const bool is_alone = now.ordered_at > replica.catalogue().members_at();
  if (!is_alone && !wanted.empty() && !wanted.contains(node)) return "goes";
  return Contains(now.incoming, node) ? "member" : "comes";
}

}  // namespace

void AskCatalogue(Call& call, const CatalogueCommand& command, Formatter format) {
  call.Ask(service::ChangeCatalogue{command},
           [command, format = std::move(format)](const service::Result& result, ValueWriter& out) {
             const CatalogueStatus status = std::get<CatalogueReply>(result.body).status;
             if (const auto error = CatalogueError(status, command))
               return out.Error(error->message());
             format(result, out);
           });
}

void ChangeMembership(Call& call, const MemberArguments& arguments) {
  ChangeMembers change;
  change.remove = NodeOf(arguments.remove.value_or("0"));
  change.add = NodeOf(arguments.add.value_or("0"));
  if ((arguments.remove && change.remove == NodeId()) || (arguments.add && change.add == NodeId()))
    return call.Error("ERR invalid node ID: expected a number from 1 to 4294967295");
  if (arguments.add) {
    const absl::StatusOr<Endpoint> address = ParseEndpoint(arguments.address);
    if (!address.ok())
      return call.Error(
          absl::StrCat("ERR invalid peer address: ", std::string(address.status().message())));
    change.place = Render(*address);
  }
  if (arguments.lost && !arguments.remove)
    return call.Error("ERR syntax error: only a member that is removed can be lost");
  change.lost = arguments.lost;
  AskCatalogue(call, change, FormatOk);
}

void ListMembers(Call& call) {
  const Replica& replica = call.node().replica();
  const Raft* const system = replica.group(kSystemGroup);
  if (system == nullptr || !system->configuration().IsValid())
    return call.Fail(
        {ErrorCode::kLoading,
         "this node has not been added to the cluster yet; run CLUSTER.ADD on a member"});
  const bool goes = StandingOf(replica, replica.self()) == std::string_view("goes");
  if (goes && system->leader() == NodeId())
    return call.Fail({ErrorCode::kLeft,
                      "this node was removed from the cluster and has no leader; check "
                      "CLUSTER.MEMBERS on a member, then stop this node"});
  NodeSet known = system->configuration().Members();
  const bool is_alone = system->configuration().ordered_at > replica.catalogue().members_at();
  for (const auto& [node, info] : replica.catalogue().members()) {
    if (!is_alone) Insert(known, node);
  }
  std::vector<GroupId> behind;
  for (const auto& [group, raft] : replica.groups()) {
    if (!replica.HasWantedMembers(raft)) behind.push_back(group);
  }
  ValueWriter& out = call.reply();
  out.Map(3);
  out.Bulk("members");
  out.Array(known.size());
  for (const NodeId node : known) {
    const auto place = call.node().members.find(node);
    out.Map(3);
    out.Bulk("node");
    out.Integer(node.value());
    out.Bulk("at");
    out.Bulk(place == call.node().members.end() ? "?" : Render(place->second));
    out.Bulk("standing");
    out.Bulk(StandingOf(replica, node));
  }
  out.Bulk("namespaces_behind");
  out.Integer(static_cast<std::int64_t>(behind.size()));
  out.Bulk("for_example");
  out.Array(std::min(behind.size(), kMaxExamples));
  for (std::size_t i = 0; i < std::min(behind.size(), kMaxExamples); ++i)
    out.Bulk(NameOfSpace(call.node(), behind[i]));
}

void DescribeCluster(Call& call) {
  const NodeContext& node = call.node();
  const Replica& replica = node.replica();
  ValueWriter& out = call.reply();
  out.Map(4);
  out.Bulk("node");
  out.Integer(replica.self().value());
  out.Bulk("ready");
  out.Integer(IsReady(node) ? 1 : 0);
  out.Bulk("members");
  const auto& members = node.members;
  out.Array(members.size());
  for (const auto& [id, at] : members) {
    out.Map(2);
    out.Bulk("node");
    out.Integer(id.value());
    out.Bulk("at");
    out.Bulk(Render(at));
  }
  out.Bulk("groups");
  out.Array(replica.groups().size());
  for (const auto& [group, raft] : replica.groups()) {
    out.Map(6);
    out.Bulk("name");
    out.Bulk(NameOfSpace(node, group));
    out.Bulk("leader");
    out.Integer(raft.leader().value());
    out.Bulk("term");
    out.Integer(static_cast<std::int64_t>(raft.term().value()));
    out.Bulk("commit");
    out.Integer(static_cast<std::int64_t>(raft.commit().value()));
    out.Bulk("applied");
    out.Integer(static_cast<std::int64_t>(raft.applied().value()));
    out.Bulk("state");
    out.Bulk(NameOf(HealthOf(replica, raft)));
  }
}

}  // namespace quorate
