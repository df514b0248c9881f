// quorate.v1.Namespaces and quorate.v1.Cluster.
#include <quorate/v1/admin.pb.h>

#include <utility>

#include "absl/strings/str_cat.h"
#include "net/api/conflicts.h"
#include "net/api/management.h"
#include "net/api/outages.h"
#include "net/api/readiness.h"
#include "net/grpc/native_values.h"
#include "net/grpc/requests.h"

namespace quorate::rpc {
namespace {

constexpr Duration kSwitchPollEvery = Milliseconds(20);
constexpr int kMaxAbortAttempts = 4;

// Fails the call with the operation's error, or calls `then(value)`.
template <class T, class Then>
void RunOperation(Rpc& rpc, api::Operation<T> operation, const Then& then) {
  if (auto action = operation.Describe(rpc.node())) rpc.Audit(*std::move(action));
  AskOrFail(rpc, {}, std::move(operation.request),
            [&rpc, finish = std::move(operation.finish), then](const service::Result& result) {
              std::expected<T, Error> value = finish(rpc.node(), result);
              if (!value) return rpc.Fail(value.error());
              then(*value);
            });
}

// ---- namespaces ----------------------------------------------------------------------------------------

v1::Namespace NamespaceMessage(const api::Namespace& from) {
  v1::Namespace out;
  out.set_id(from.id.value());
  out.set_name(from.name);
  out.set_mode(ToMessage(from.mode));
  return out;
}

// Its errors have the texts of this port's other requests to a history.
void RunSetHistory(Rpc& rpc, const history::Configure& retention,
                   std::function<void(const service::Result&)> then) {
  const std::optional<GroupId> group = FindGroup(rpc);
  if (!group) return;
  auto write = api::SetHistory(rpc.node(), *group, retention);
  if (auto action = write.Describe(rpc.node())) rpc.Audit(*std::move(action));
  rpc.Ask({*group, Mode::kStrong}, std::move(write.request),
          [&rpc, finish = write.finish, then = std::move(then)](const service::Result& result) {
            std::expected<service::Result, Error> done = finish(rpc.node(), result);
            if (done) return then(*done);
            const ErrorCode code = done.error().code;
            const bool is_eventual =
                code == ErrorCode::kWrongMode || code == ErrorCode::kWrongEpoch;
            rpc.Fail(is_eventual ? HistoryNeedsStrongMode() : done.error());
          });
}

void HandleCreate(Rpc& rpc, const v1::CreateNamespaceRequest& request) {
  if (!v1::Mode_IsValid(request.mode()))
    return rpc.Fail(GenericError("mode must be STRONG or EVENTUAL"));
  const Mode mode = ModeOf(request.mode()).value_or(Mode::kStrong);
  if (request.history() && mode != Mode::kStrong)
    return rpc.Fail(GenericError("only a strong namespace can keep a history"));
  RunOperation(rpc, api::ChangeCatalogue(CreateNamespace{rpc.name_space(), mode}),
               [&rpc, mode, with_history = request.history()](GroupId group) {
                 const v1::Namespace created = NamespaceMessage({group, rpc.name_space(), mode});
                 if (!with_history) return rpc.Reply(created);
                 rpc.NoteWritten();
                 RunSetHistory(rpc, {},
                               [&rpc, created](const service::Result&) { rpc.Reply(created); });
               });
}

void HandleList(Rpc& rpc, const v1::ListNamespacesRequest& /*request*/) {
  v1::ListNamespacesResponse response;
  for (const api::Namespace& one : api::ListNamespaces(rpc.node()))
    *response.add_namespaces() = NamespaceMessage(one);
  rpc.Reply(response);
}

void HandleDrop(Rpc& rpc, const v1::NamespaceRequest& /*request*/) {
  const std::optional<GroupId> group = FindGroup(rpc);
  if (!group) return;
  const v1::Namespace dropped = NamespaceMessage(api::NamespaceOf(rpc.node(), *group));
  RunOperation(rpc, api::ChangeCatalogue(DropNamespace{*group}),
               [&rpc, dropped](GroupId) { rpc.Reply(dropped); });
}

void HandleSetQuota(Rpc& rpc, const v1::SetQuotaRequest& request) {
  const std::optional<GroupId> group = FindGroup(rpc);
  if (!group) return;
  const Quota quota{request.quota().max_keys(), request.quota().max_bytes()};
  if (!std::in_range<std::int64_t>(quota.rows | quota.bytes))
    return rpc.Fail(GenericError("a limit must be below 2^63"));
  RunOperation(rpc, api::SetQuota(*group, quota),
               [&rpc, set = request.quota()](const QuotaReply& reply) {
                 if (reply.set) return rpc.Reply(set);
                 rpc.Fail({ErrorCode::kTryAgain,
                           "not applied: the quota was changed concurrently; check it and retry"});
               });
}

void HandleSetHistory(Rpc& rpc, const v1::SetHistoryRequest& request) {
  if (!std::in_range<std::int64_t>(request.max_revisions() | request.max_bytes()))
    return rpc.Fail(GenericError("a limit must be below 2^63"));
  history::Configure configure;
  if (request.has_max_revisions())
    configure.max_revisions = static_cast<std::int64_t>(request.max_revisions());
  if (request.has_max_bytes()) configure.max_bytes = static_cast<std::int64_t>(request.max_bytes());
  RunSetHistory(rpc, configure, [&rpc](const service::Result& result) {
    v1::Header header;
    Fill(result, header);
    rpc.Reply(header);
  });
}

// ---- switches ------------------------------------------------------------------------------------------

// The contract lists phases and reasons in the engine's order, from 0.
void FillBlocker(GivenUp why, NodeId node, v1::SwitchStatus::Blocker& out) {
  static_assert(static_cast<int>(kLastGivenUp) == v1::SwitchStatus::Reason_MAX + 1);
  out.set_reason(static_cast<v1::SwitchStatus::Reason>(static_cast<int>(why) - 1));
  out.set_node(node.value());
}

v1::SwitchStatus SwitchStatusOf(const Inspection& seen) {
  const ModeState& now = seen.outlook.now;
  v1::SwitchStatus status;
  status.set_mode(ToMessage(now.mode));
  status.set_epoch(now.epoch);
  status.set_phase(static_cast<v1::SwitchStatus::Phase>(static_cast<int>(now.phase) - 1));
  status.set_leader(seen.leader.value());
  for (const SwitchBlocker& blocker : seen.outlook.blockers)
    FillBlocker(blocker.why, blocker.member, *status.add_blockers());
  if (now.given_up != GivenUp::kNot)
    FillBlocker(now.given_up, now.blocked_by, *status.mutable_last_abort());
  status.set_entries_to_fetch(seen.outlook.to_fetch);
  for (const NodeId node : now.absent) status.add_without(node.value());
  return status;
}

void Inspect(Rpc& rpc, std::function<void(GroupId, const Inspection&)> then) {
  if (const std::optional<GroupId> group = FindGroup(rpc))
    RunOperation(rpc, api::Inspect(*group), std::bind_front(std::move(then), *group));
}

void FillReplica(const StateSummary& summary, v1::NamespaceStatus& out) {
  out.set_revision(history::Signed(summary.revision));
  out.set_keys(summary.size.rows);
  out.set_bytes(summary.size.bytes);
  out.mutable_quota()->set_max_keys(summary.quota.rows);
  out.mutable_quota()->set_max_bytes(summary.quota.bytes);
  const std::optional<history::State>& state = summary.stored_history;
  if (!state) return;
  v1::History& history = *out.mutable_history();
  history.set_max_revisions(state->max_revisions);
  history.set_max_bytes(state->max_bytes);
  history.set_compacted_revision(std::max<std::int64_t>(state->floor, 0));
  history.set_bytes(state->bytes);
  history.set_leases(state->leases);
}

void FillLate(const LateSummary& late, v1::NamespaceStatus& out) {
  if (!late.is_used) return;
  v1::LateWrites& writes = *out.mutable_late_writes();
  for (const NodeId node : late.owed_by) writes.add_owed_by(node.value());
  writes.set_pending_entries(late.pending_entries);
  writes.set_pending_bytes(late.pending_bytes);
  writes.set_list_records(late.list_records);
  writes.set_list_bytes(late.list_bytes);
  writes.set_applied_total(late.applied_total);
  writes.set_listed_total(late.listed_total);
  writes.set_unreadable_entries(late.unreadable_total);
  if (!late.involves_fallback()) return;
  v1::FallbackStatus& fallback = *out.mutable_fallback();
  fallback.set_allowed(late.allows_fallback);
  fallback.set_after_ms(late.fallback_after_ms);
  fallback.set_state(FallbackPhaseName(late.fallback.phase));
  fallback.set_keys(late.fallback.overlay_keys);
  fallback.set_bytes(late.fallback.overlay_bytes);
}

void HandleInspect(Rpc& rpc, const v1::NamespaceRequest& /*request*/) {
  Inspect(rpc, [&rpc](GroupId group, const Inspection& seen) {
    v1::NamespaceStatus status;
    *status.mutable_namespace_() =
        NamespaceMessage({group, rpc.name_space(), seen.outlook.now.mode});
    *status.mutable_switch_status() = SwitchStatusOf(seen);
    if (const std::optional<StateSummary> summary = rpc.node().view.StateOf(group))
      FillReplica(*summary, status);
    FillLate(api::LateSummaryOf(rpc.node(), group, seen), status);
    rpc.Reply(status);
  });
}

void ReplyToCheck(Rpc& rpc, const Inspection& seen) {
  v1::SwitchStatus status = SwitchStatusOf(seen);
  status.set_advice(api::SwitchAdvice(seen));
  rpc.Reply(status);
}

void HandleCheckSwitch(Rpc& rpc, const v1::NamespaceRequest& /*request*/) {
  Inspect(rpc, [&rpc](GroupId, const Inspection& seen) { ReplyToCheck(rpc, seen); });
}

v1::ConflictsResponse ConflictsMessage(const api::Conflicts& conflicts) {
  const auto fill = [&conflicts](const ConflictWrite& write, v1::ConflictsResponse::Write& out) {
    out.set_time_ms(conflicts.TimeOf(write));
    out.set_node(write.node.value());
    out.set_origin(write.is_strong ? 0 : write.version.origin);
    out.set_is_delete(write.is_delete);
  };
  v1::ConflictsResponse response;
  for (const Conflict& record : conflicts.report.records) {
    v1::ConflictsResponse::Record& out = *response.add_records();
    out.set_key(record.key);
    fill(record.loser, *out.mutable_loser());
    if (record.winner.version != Version{}) fill(record.winner, *out.mutable_winner());
    if (record.value) out.set_value(*record.value);
    if (record.late != LateReason::kNotLate) out.set_late(NameOf(record.late));
    out.set_expires_at_ms(conflicts.clock.ToCalendar(record.expiry_ms));
    out.set_refresh(record.is_refresh);
  }
  response.set_late_listed(conflicts.report.late_listed);
  response.set_late_cleared(conflicts.report.late_cleared);
  response.set_next(conflicts.report.next.value_or(""));
  for (const ConflictReport::Member& member : conflicts.report.members) {
    v1::ConflictsResponse::Totals& out = *response.add_members();
    out.set_member(member.node.value());
    out.set_kept(member.kept);
    out.set_dropped(member.dropped);
  }
  for (const NodeId node : conflicts.report.missing) response.add_missing(node.value());
  return response;
}

void HandleConflicts(Rpc& rpc, const v1::ConflictsRequest& request) {
  const std::optional<GroupId> group = FindGroup(rpc);
  if (!group) return;
  auto list = api::ListConflicts(
      *group, request.cursor(),
      request.late_only() ? api::ConflictKinds::kLateOnly : api::ConflictKinds::kAll);
  if (!list) return rpc.Fail(list.error());
  RunOperation(rpc, std::move(*list),
               [&rpc](const api::Conflicts& conflicts) { rpc.Reply(ConflictsMessage(conflicts)); });
}

void HandleClearLateWrites(Rpc& rpc, const v1::ClearLateWritesRequest& request) {
  const std::optional<GroupId> group = FindGroup(rpc);
  if (!group) return;
  const auto run = request.check() ? api::RunKind::kDry : api::RunKind::kReal;
  RunOperation(rpc, api::ClearLateWrites(*group, request.listed(), run),
               [&rpc](std::uint64_t records) {
                 v1::ClearLateWritesResponse response;
                 response.set_records(records);
                 rpc.Reply(response);
               });
}

void HandleFallback(Rpc& rpc, const v1::FallbackRequest& request) {
  api::FallbackOrder order;
  if (request.action() == v1::FallbackRequest::ALLOW) {
    order.action = api::FallbackAction::kAllow;
  } else if (request.action() == v1::FallbackRequest::START) {
    order.action = api::FallbackAction::kStart;
  } else if (request.action() != v1::FallbackRequest::DENY) {
    return rpc.Fail(GenericError("action must be ALLOW, DENY or START"));
  }
  const std::optional<GroupId> group = FindGroup(rpc);
  if (!group) return;
  order.group = *group;
  if (request.has_after_ms()) order.after_ms = request.after_ms();
  const auto run = request.check() ? api::RunKind::kDry : api::RunKind::kReal;
  auto change = api::ChangeFallback(order, run);
  if (!change) return rpc.Fail(change.error());
  RunOperation(rpc, std::move(*change), [&rpc](const std::string& warning) {
    v1::FallbackResponse response;
    response.set_warning(warning);
    rpc.Reply(response);
  });
}

void ReplyToSwitch(Rpc& rpc, GroupId group, const SwitchReply& reply) {
  if (reply.status == SwitchStatus::kOtherEpoch) {
    return rpc.Fail({ErrorCode::kWrongEpoch,
                     absl::StrCat("not applied: the namespace is at epoch ", reply.now.epoch,
                                  ", in mode ", NameOf(reply.now.mode))});
  }
  const std::optional<GroupStatus> raft = rpc.node().view.StatusOf(group);
  rpc.Reply(SwitchStatusOf({raft ? raft->leader : NodeId(), {reply.now}}));
}

// nullopt: as for `FindGroup`.
std::optional<service::SwitchNamespace> SwitchOf(Rpc& rpc, const v1::StartSwitchRequest& request) {
  const std::optional<Mode> mode = ModeOf(request.mode());
  service::SwitchNamespace wanted{{}, mode.value_or(Mode::kStrong), {}, {}, request.force()};
  if (request.has_epoch()) wanted.epoch = request.epoch();
  for (const std::uint32_t node : request.without()) {
    if (wanted.absent.size() <= api::kMaxAbsentees) Insert(wanted.absent, NodeId(node));
  }
  if (const std::optional<Error> error = mode ? api::SwitchOptionsError(wanted)
                                              : GenericError("mode must be STRONG or EVENTUAL")) {
    rpc.Fail(*error);
    return std::nullopt;
  }
  const std::optional<GroupId> group = FindGroup(rpc);
  if (!group) return std::nullopt;
  wanted.group = *group;
  return wanted;
}

void HandlePlanSwitch(Rpc& rpc, const v1::StartSwitchRequest& request) {
  if (const auto wanted = SwitchOf(rpc, request))
    RunOperation(rpc, api::CheckSwitch(*wanted), std::bind_front(ReplyToCheck, std::ref(rpc)));
}

void HandleStartSwitch(Rpc& rpc, const v1::StartSwitchRequest& request) {
  if (const auto wanted = SwitchOf(rpc, request))
    RunOperation(rpc, api::SwitchMode(*wanted),
                 std::bind_front(ReplyToSwitch, std::ref(rpc), wanted->group));
}

// It names the epoch of the switch, so it cannot turn a namespace that has just become strong back.
void AbortSwitch(Rpc& rpc, int attempts) {
  Inspect(rpc, [&rpc, attempts](GroupId group, const Inspection& seen) {
    const ModeState& now = seen.outlook.now;
    if (now.mode == Mode::kStrong)
      return rpc.Fail(
          {ErrorCode::kWrongMode, "the namespace is strong; there is no switch to abort"});
    if (now.phase == Phase::kSteady) return rpc.Reply(SwitchStatusOf(seen));
    RunOperation(rpc, api::SwitchMode({group, Mode::kEventual, now.epoch}),
                 [&rpc, group, attempts](const SwitchReply& reply) {
                   if (reply.status == SwitchStatus::kOtherEpoch && attempts > 1)
                     return AbortSwitch(rpc, attempts - 1);
                   ReplyToSwitch(rpc, group, reply);
                 });
  });
}

void HandleAbortSwitch(Rpc& rpc, const v1::NamespaceRequest& /*request*/) {
  AbortSwitch(rpc, kMaxAbortAttempts);
}

void FollowSwitch(Rpc& rpc) {
  Inspect(rpc, [&rpc](GroupId, const Inspection& seen) {
    const v1::SwitchStatus status = SwitchStatusOf(seen);
    // Without a leader this node's own view may be out of date.
    if (seen.leader == NodeId() && status.phase() == v1::SwitchStatus::STEADY)
      return rpc.Fail({ErrorCode::kClusterDown, "this node has no leader; try another node"});
    auto& last = rpc.state<std::string>();
    if (std::exchange(last, status.SerializeAsString()) != last) rpc.Reply(status);
    if (status.phase() != v1::SwitchStatus::STEADY)
      rpc.After(kSwitchPollEvery, [&rpc] { FollowSwitch(rpc); });
  });
}

void HandleFollowSwitch(Rpc& rpc, const v1::NamespaceRequest& /*request*/) { FollowSwitch(rpc); }

// ---- the cluster ---------------------------------------------------------------------------------------

void ReplyWithMembers(Rpc& rpc) {
  std::expected<MembershipStatus, Error> membership = api::ListMembers(rpc.node());
  if (!membership) return rpc.Fail(membership.error());
  v1::MembersResponse response;
  for (const MembershipStatus::Member& one : membership->members) {
    v1::Member& member = *response.add_members();
    member.set_id(one.id.value());
    member.set_peer_address(api::PeerAddressOf(rpc.node(), one.id));
    member.set_grpc_address(GrpcAddressOf(rpc, one.id));
    if (one.state == MemberState::kJoining) member.set_state(v1::Member::JOINING);
    if (one.state == MemberState::kLeaving) member.set_state(v1::Member::LEAVING);
  }
  response.set_namespaces_behind(static_cast<std::uint32_t>(membership->behind.size()));
  const PendingChange pending = membership->pending.value_or(PendingChange{});
  for (const NodeId node : pending.blocked_by) response.add_blocked_by(node.value());
  response.set_waits_for_mode_switch(pending.waits_for_mode_switch);
  rpc.Reply(response);
}

void HandleMembers(Rpc& rpc, const v1::ClusterRequest& /*request*/) { ReplyWithMembers(rpc); }

void HandleChangeMembers(Rpc& rpc, const v1::ChangeMembersRequest& request) {
  ChangeMembers change{NodeId(request.add()), "", NodeId(request.remove()), request.lost()};
  if (request.add() == 0 && request.remove() == 0)
    return rpc.Fail(GenericError("set add, remove or both"));
  if (request.lost() && request.remove() == 0)
    return rpc.Fail(GenericError("only a member that is removed can be lost"));
  if (request.add() != 0) {
    const absl::StatusOr<std::string> address = api::ParsePeerAddress(request.peer_address());
    if (!address.ok())
      return rpc.Fail(
          GenericError(absl::StrCat("invalid peer_address: ", address.status().message())));
    change.place = *address;
  }
  RunOperation(rpc, api::ChangeCatalogue(change), [&rpc](GroupId) { ReplyWithMembers(rpc); });
}

void HandleStatus(Rpc& rpc, const v1::ClusterRequest& /*request*/) {
  const NodeContext& node = rpc.node();
  v1::StatusResponse response;
  response.set_node(node.view.self().value());
  response.set_release(QUORATE_VERSION);
  response.set_cluster_version(node.view.cluster_version().value());
  response.set_ready(IsReady(node));
  for (const char* const alarm : api::ListActiveAlarms(node)) response.add_alarms(alarm);
  for (const GroupId id : node.view.Groups()) {
    const GroupDetails one = node.view.DetailsOf(id).value();
    v1::StatusResponse::Group& group = *response.add_groups();
    group.set_name(node.view.NameOf(id));
    group.set_leader(one.leader.value());
    group.set_term(one.term.value());
    group.set_commit_index(one.commit.value());
    group.set_applied_index(one.applied.value());
    group.set_state(NameOf(one.health));
  }
  rpc.Reply(response);
}

void HandleConfiguration(Rpc& rpc, const v1::ClusterRequest& /*request*/) {
  v1::ConfigurationResponse response;
  if (rpc.node().process == nullptr) return rpc.Reply(response);
  for (auto& [name, value] : rpc.node().process->ListSettings())
    (*response.mutable_settings())[name] = std::move(value);
  rpc.Reply(response);
}

}  // namespace

std::vector<Method> NativeAdminMethods() {
  return {MethodOf<HandleCreate>("quorate.v1.Namespaces.Create", Access::kAdmin),
          MethodOf<HandleList>("quorate.v1.Namespaces.List", Access::kOpen),
          MethodOf<HandleInspect>("quorate.v1.Namespaces.Inspect", Access::kRead),
          MethodOf<HandleConflicts>("quorate.v1.Namespaces.Conflicts", Access::kRead),
          MethodOf<HandleDrop>("quorate.v1.Namespaces.Drop", Access::kAdmin),
          MethodOf<HandleCheckSwitch>("quorate.v1.Namespaces.CheckSwitch", Access::kAdmin),
          MethodOf<HandleClearLateWrites>("quorate.v1.Namespaces.ClearLateWrites", Access::kAdmin),
          MethodOf<HandleFallback>("quorate.v1.Namespaces.Fallback", Access::kAdmin),
          MethodOf<HandlePlanSwitch>("quorate.v1.Namespaces.PlanSwitch", Access::kAdmin),
          MethodOf<HandleStartSwitch>("quorate.v1.Namespaces.StartSwitch", Access::kAdmin),
          MethodOf<HandleFollowSwitch>("quorate.v1.Namespaces.FollowSwitch", Access::kAdmin),
          MethodOf<HandleAbortSwitch>("quorate.v1.Namespaces.AbortSwitch", Access::kAdmin),
          MethodOf<HandleSetQuota>("quorate.v1.Namespaces.SetQuota", Access::kAdmin),
          MethodOf<HandleSetHistory>("quorate.v1.Namespaces.SetHistory", Access::kAdmin),
          MethodOf<HandleMembers>("quorate.v1.Cluster.Members", Access::kOpen),
          MethodOf<HandleChangeMembers>("quorate.v1.Cluster.ChangeMembers", Access::kAdmin),
          MethodOf<HandleStatus>("quorate.v1.Cluster.Status", Access::kOpen),
          MethodOf<HandleConfiguration>("quorate.v1.Cluster.Configuration", Access::kAdmin)};
}

}  // namespace quorate::rpc
