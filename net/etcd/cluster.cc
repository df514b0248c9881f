// What Quorate serves of etcd's Cluster, Maintenance and Auth services.
#include <algorithm>
#include <limits>
#include <utility>

#include "absl/strings/str_cat.h"
#include "net/api/errors.h"
#include "net/etcd/requests.h"

namespace quorate::rpc {
namespace etcd {
namespace {

void ListMember(const Rpc& rpc, NodeId id, const std::optional<GroupDetails>& raft,
                pb::MemberListResponse& out) {
  const NodeContext& node = rpc.node();
  pb::Member& member = *out.add_members();
  member.set_id(id.value());
  member.set_name(absl::StrCat("node", id.value()));
  if (const std::string address = GrpcAddressOf(rpc, id); !address.empty())
    member.add_clienturls(absl::StrCat(rpc.peer().is_tls ? "https://" : "http://", address));
  if (!raft) return;
  member.set_islearner(!Contains(raft->configuration.incoming, id));
  if (const auto address = node.members.find(id); address != node.members.end())
    member.add_peerurls("http://" + Render(address->second));
}

void ReplyWithMemberList(Rpc& rpc, GroupId group) {
  const std::optional<GroupDetails> raft = rpc.node().view.DetailsOf(group);
  if (!raft) return rpc.Fail({ErrorCode::kNoReplica, "this node has no replica; try another node"});
  pb::MemberListResponse response;
  FillLocalHeader(rpc, *response.mutable_header());
  for (const NodeId id : raft->configuration.Members()) ListMember(rpc, id, raft, response);
  rpc.Reply(response);
}

// Patroni lists the members before it logs in. Without a login, a client is told only of the node that it has reached.
void ServeMemberList(Rpc& rpc, const pb::MemberListRequest& request) {
  if (!rpc.Has(Access::kOpen)) {
    pb::MemberListResponse response;
    ListMember(rpc, rpc.node().settings.node, std::nullopt, response);
    response.mutable_header()->set_member_id(rpc.node().settings.node.value());
    return rpc.Reply(response);
  }
  const std::optional<GroupId> group =
      rpc.Require(Access::kOpen) ? FindBoundGroup(rpc) : std::nullopt;
  if (!group) return;
  if (!request.linearizable()) return ReplyWithMemberList(rpc, *group);
  // Any linearizable read confirms the quorum.
  const history::Step step = history::Read{.keys = {"members"}, .count_only = true};
  Ask(rpc, {&step, 1}, false, [&rpc](history::Result& /*result*/, const service::Result& whole) {
    ReplyWithMemberList(rpc, whole.group);
  });
}

std::vector<pb::AlarmType> AlarmsOfNode(const NodeContext& node, GroupId group) {
  std::vector<pb::AlarmType> alarms;
  for (const Alarm& alarm : node.alarms()) {
    if (alarm.is_active && std::string_view(alarm.name) == "disk_low")
      alarms.push_back(pb::NOSPACE);
  }
  const std::optional<GroupDetails> raft = node.view.DetailsOf(group);
  if (raft && raft->health != ReplicaHealth::kOk) alarms.push_back(pb::CORRUPT);
  return alarms;
}

void ServeAlarm(Rpc& rpc, const pb::AlarmRequest& request) {
  if (request.action() != pb::AlarmRequest::GET) {
    if (!rpc.Require(Access::kRead)) return;
    return rpc.Fail(Code::kUnimplemented,
                    GenericError("alarms can only be listed; they clear by themselves"));
  }
  const std::optional<GroupId> group = FindBoundGroup(rpc);
  if (!group) return;
  pb::AlarmResponse response;
  FillLocalHeader(rpc, *response.mutable_header());
  for (const pb::AlarmType type : AlarmsOfNode(rpc.node(), *group)) {
    if (request.alarm() != pb::NONE && request.alarm() != type) continue;
    pb::AlarmMember& alarm = *response.add_alarms();
    alarm.set_memberid(rpc.node().settings.node.value());
    alarm.set_alarm(type);
  }
  rpc.Reply(response);
}

// `etcdctl endpoint health` takes a denied read as proof of a quorum, because etcd confirms the quorum before it checks the grant.
void DenyRange(Rpc& rpc, const pb::RangeRequest& request) {
  if (request.serializable()) return rpc.Finish(PermissionDenied());
  const history::Step step = history::Read{.keys = {"health"}, .count_only = true};
  Ask(rpc, {&step, 1}, false, [&rpc](history::Result& result, const service::Result& /*whole*/) {
    rpc.Finish(result.status == history::Status::kOk ? PermissionDenied()
                                                     : StatusOf(rpc, result.status));
  });
}

// The size is never 0, because etcdctl 3.6 divides by it.
pb::StatusResponse StatusWithSize(std::uint64_t bytes) {
  pb::StatusResponse response;
  response.set_version(kServerVersion);
  response.set_storageversion(kStorageVersion);
  response.mutable_downgradeinfo();
  response.set_dbsize(static_cast<std::int64_t>(std::max<std::uint64_t>(bytes, 1)));
  response.set_dbsizeinuse(response.dbsize());
  return response;
}

std::int64_t ReportedQuota(const Quota& quota) {
  constexpr std::uint64_t kUnlimited = std::numeric_limits<std::int64_t>::max();
  return static_cast<std::int64_t>(quota.bytes == 0 ? kUnlimited
                                                    : std::min(quota.bytes, kUnlimited));
}

// RabbitMQ's client asks for the leader before it logs in.
void ServeStatusWithoutLogin(Rpc& rpc) {
  if (!rpc.metadata().credentials.empty()) return rpc.Finish(InvalidToken());
  const std::optional<GroupId> group = GroupOf(rpc);
  const std::optional<GroupStatus> raft = group ? rpc.node().view.StatusOf(*group) : std::nullopt;
  pb::StatusResponse response = StatusWithSize(0);
  response.mutable_header()->set_member_id(rpc.node().settings.node.value());
  response.set_leader(raft ? raft->leader.value() : 0);
  if (response.leader() == 0) response.add_errors(NoLeader().message);
  rpc.Reply(response);
}

void ServeStatus(Rpc& rpc, const pb::StatusRequest& /*request*/) {
  if (!rpc.Has(Access::kOpen)) return ServeStatusWithoutLogin(rpc);
  const std::optional<GroupId> group =
      rpc.Require(Access::kRead) ? FindBoundGroup(rpc) : std::nullopt;
  if (!group) return;
  const NodeContext& node = rpc.node();
  const std::optional<GroupDetails> raft = node.view.DetailsOf(*group);
  const std::optional<StateSummary> state = node.view.StateOf(*group);
  if (!raft || !state)
    return rpc.Fail({ErrorCode::kNoReplica, "this node has no replica; try another node"});
  const history::State* const history = state->history();
  pb::StatusResponse response =
      StatusWithSize(state->size.bytes + (history == nullptr ? 0 : history->bytes));
  FillLocalHeader(rpc, *response.mutable_header());
  response.set_dbsizequota(ReportedQuota(state->quota));
  response.set_leader(raft->leader.value());
  response.set_raftindex(raft->commit.value());
  response.set_raftterm(response.header().raft_term());
  response.set_raftappliedindex(raft->applied.value());
  response.set_islearner(!Contains(raft->configuration.incoming, node.settings.node));
  if (raft->leader == NodeId()) response.add_errors(NoLeader().message);
  if (history == nullptr) response.add_errors(NoHistory(rpc).message);
  if (node.view.IsRestoring(*group)) response.add_errors(RestoringError().message());
  for (const pb::AlarmType type : AlarmsOfNode(node, *group))
    response.add_errors("alarm:" + pb::AlarmType_Name(type));
  rpc.Reply(response);
}

void ServeAuthenticate(Rpc& rpc, const pb::AuthenticateRequest& request) {
  if (rpc.node().users == nullptr)
    return rpc.Finish(ServerError(Code::kFailedPrecondition, "authentication is not enabled"));
  rpc.Await(BeginLogin(rpc.node(), request.name(), request.password(), rpc.peer().address),
            [&rpc](const Login& login) {
              if (login.state == Login::State::kThrottled) return rpc.Finish(TooManyRequests());
              if (login.state != Login::State::kAccepted) {
                return rpc.Finish(ServerError(
                    Code::kInvalidArgument, "authentication failed, invalid user ID or password"));
              }
              pb::AuthenticateResponse response;
              FillHeader(rpc, 0, *response.mutable_header());
              response.set_token(rpc.credentials().IssueToken(*login.user));
              rpc.Reply(response);
            });
}

}  // namespace
}  // namespace etcd

std::vector<Method> EtcdClusterMethods() {
  return {MethodOf<etcd::ServeMemberList>("etcdserverpb.Cluster.MemberList", Access::kStranger),
          MethodOf<etcd::ServeAlarm>("etcdserverpb.Maintenance.Alarm", Access::kOpen),
          MethodOf<etcd::ServeStatus>("etcdserverpb.Maintenance.Status", Access::kStranger),
          MethodOf<etcd::ServeAuthenticate>("etcdserverpb.Auth.Authenticate", Access::kStranger)};
}

Method EtcdRangeWithoutGrant() {
  return MethodOf<etcd::DenyRange>("etcdserverpb.KV.Range", Access::kOpen);
}

}  // namespace quorate::rpc
