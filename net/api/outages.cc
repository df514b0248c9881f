#include "net/api/outages.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace quorate::api {
namespace {

constexpr std::uint64_t kMaxFallbackDelayMs = 86'400'000;

Error NotAppliedError(const char* why) { return GenericError(absl::StrCat("not applied: ", why)); }

std::optional<Error> InNamespace(const NodeContext& node, GroupId group,
                                 std::optional<Error> error) {
  if (error) error->text = absl::StrCat("ns=", NameOfSpace(node, group), ": ", error->text);
  return error;
}

Error FallbackModeError() {
  return {ErrorCode::kWrongMode,
          "not applied: fallback is for strong namespaces; an eventual one needs no quorum"};
}

// One status stands for both limits of `LateState::IsFull`.
Error LateLimitError(const NodeContext& node, GroupId group) {
  const LateSummary late = node.view.LateOf(group);
  if (late.list_bytes > kDefaultKvLimits.max_late_list_bytes || late.owed_by.empty())
    return NotAppliedError(RefusalText(SwitchStatus::kLateListFull));
  return GenericError(absl::StrCat("not applied: late writes of ", kDefaultKvLimits.max_late_eras,
                                   " eras are still owed, which is the limit; bring back node ",
                                   NodeIdsText(late.owed_by), ", or remove it with --lost"));
}

Error SwitchRefusalError(const NodeContext& node, const service::SwitchNamespace& request,
                         SwitchStatus status) {
  Error error = status == SwitchStatus::kLateListFull ? LateLimitError(node, request.group)
                                                      : NotAppliedError(RefusalText(status));
  if (status == SwitchStatus::kNotAMember) {
    NodeSet unknown = request.absent;
    for (const auto& member : node.members) Remove(unknown, member.first);
    error.text += ": node " + NodeIdsText(unknown.empty() ? request.absent : unknown);
  }
  return InNamespace(node, request.group, std::move(error)).value();
}

std::optional<Error> PolicyError(const NodeContext& node, GroupId group, LateStatus status) {
  if (status == LateStatus::kDone) return std::nullopt;
  if (status == LateStatus::kNotStrong) return FallbackModeError();
  if (status == LateStatus::kFull) return LateLimitError(node, group);
  if (status == LateStatus::kHasHistory)
    return NotAppliedError("a namespace with a history cannot allow fallback");
  return Error(ErrorCode::kTryAgain,
               "CONTENTION: not applied: fallback was changed concurrently; check it and retry");
}

std::optional<Error> ObstacleError(const NodeContext& node, GroupId group,
                                   FallbackObstacle obstacle) {
  const std::string self = absl::StrCat("not applied: node ", node.view.self().value());
  switch (obstacle) {
    case FallbackObstacle::kNone:
      return std::nullopt;
    case FallbackObstacle::kNotStrong:
      return FallbackModeError();
    case FallbackObstacle::kNotAllowed:
      return NotAppliedError(
          "the namespace does not allow fallback; that must be done beforehand, with a quorum");
    case FallbackObstacle::kHasLeader:
      return GenericError(self + " has a leader; start fallback on a node without a quorum");
    case FallbackObstacle::kNotVoter:
      return GenericError(self + " is joining or leaving the cluster; use another node");
    case FallbackObstacle::kLoading:
      return Error(ErrorCode::kLoading, self + " is loading the namespace, or needs a snapshot");
    case FallbackObstacle::kEarlierWrites:
      return GenericError(self + " holds late writes of an earlier outage; restore the quorum");
    case FallbackObstacle::kListFull:
      return LateLimitError(node, group);
  }
  UNREACHABLE("an obstacle is in the list");
}

// Requires: the request is done, and an inspection has found a leader.
std::optional<Error> FallbackRefusal(const NodeContext& node, const FallbackOrder& order,
                                     const service::Result& result) {
  if (const auto* const obstacle = std::get_if<FallbackObstacle>(&result.body))
    return ObstacleError(node, order.group, *obstacle);
  if (const auto* const reply = std::get_if<LateReply>(&result.body))
    return PolicyError(node, order.group, reply->status);
  const auto& seen = std::get<Inspection>(result.body);
  if (order.action == FallbackAction::kDeny) return std::nullopt;
  if (seen.outlook.now.mode != Mode::kStrong) return FallbackModeError();
  if (seen.outlook.guards.has_history)
    return PolicyError(node, order.group, LateStatus::kHasHistory);
  return PolicyError(node, order.group,
                     seen.outlook.guards.is_late_list_full ? LateStatus::kFull : LateStatus::kDone);
}

std::optional<Error> FallbackError(const NodeContext& node, const FallbackOrder& order,
                                   const service::Result& result) {
  if (std::optional<Error> error = ResultError(node, result)) return error;
  const auto* const seen = std::get_if<Inspection>(&result.body);
  if (seen != nullptr && seen->leader == NodeId())
    return RefusalError(node, order.group, Refusal::kNoLeader);
  return InNamespace(node, order.group, FallbackRefusal(node, order, result));
}

std::string FallbackWarningOf(FallbackAction action) {
  if (action == FallbackAction::kAllow) return kFallbackWarning;
  if (action == FallbackAction::kDeny)
    return "a node without a quorum can use fallback until it learns of this";
  return absl::StrCat("writes stay on this node's disk alone until the quorum returns, and ",
                      kFallbackWarning);
}

}  // namespace

std::optional<Error> SwitchOptionsError(const service::SwitchNamespace& request) {
  if (request.force && request.mode == Mode::kStrong)
    return GenericError(
        "only a switch to eventual can be forced; one to strong can go without members");
  if (request.absent.empty()) return std::nullopt;
  if (request.mode != Mode::kStrong)
    return GenericError("only a switch to strong can leave out members");
  if (request.absent.size() > kMaxAbsentees) return GenericError("too many nodes to leave out");
  if (Contains(request.absent, NodeId()))
    return GenericError("invalid node ID: expected numbers from 1 to 4294967295, such as 3 or 4,5");
  return std::nullopt;
}

Operation<SwitchReply> SwitchMode(const service::SwitchNamespace& request) {
  return {request,
          [request](const NodeContext& node,
                    const service::Result& result) -> std::expected<SwitchReply, Error> {
            std::expected<SwitchReply, Error> reply = BodyOf<SwitchReply>(node, result);
            if (!reply || !IsRefusal(reply->status)) return reply;
            return std::unexpected(SwitchRefusalError(node, request, reply->status));
          }};
}

Operation<Inspection> CheckSwitch(const service::SwitchNamespace& request) {
  const auto finish = [request](const NodeContext& node,
                                const service::Result& result) -> std::expected<Inspection, Error> {
    std::expected<Inspection, Error> seen = BodyOf<Inspection>(node, result);
    if (!seen || seen->leader == NodeId()) return seen;
    if (const auto refusal =
            WhyRefused({request.mode, 0, request.absent, request.force}, seen->outlook))
      return std::unexpected(SwitchRefusalError(node, request, *refusal));
    return Without(*seen, request.absent);
  };
  return {service::InspectNamespace{request.group}, finish};
}

std::string SwitchAdvice(const Inspection& seen) {
  const SwitchOutlook& outlook = seen.outlook;
  const NodeSet& away = outlook.away;
  if (seen.leader == NodeId() || away.empty()) return "";
  const bool can_leave_out = !outlook.guards.has_history && !outlook.guards.is_late_list_full &&
                             !CheckAbsentees(away, outlook.voters, outlook.learners);
  const std::string nodes = NodeIdsText(away);
  if (outlook.now.mode == Mode::kStrong) {
    return absl::StrCat(
        "while node ", nodes, " is unreachable there is no plain way back: a switch to strong ",
        can_leave_out ? "would need --without " + nodes : "would need it to return or be removed");
  }
  const auto is_away = [&away](const SwitchBlocker& one) { return Contains(away, one.member); };
  if (!can_leave_out || std::ranges::none_of(outlook.blockers, is_away)) return "";
  return absl::StrCat("to switch now, add --without ", nodes,
                      "; its unsent writes are applied or listed when it returns");
}

RecentCommands::Refused RefusedAfterSwitch(const NodeContext& node, GroupId group, Mode mode) {
  const std::optional<GroupStatus> status = node.view.StatusOf(group);
  if (status && status->mode == mode) return {};
  return node.recent.RefusedIn(mode, group, node.view, node.now.mono);
}

std::string SwitchWarning(const NodeContext& node, GroupId group, Mode mode) {
  return RefusalWarning(RefusedAfterSwitch(node, group, mode), NameOfSpace(node, group), mode);
}

std::expected<Operation<GroupId>, Error> SetHashWrites(const NodeContext& node, SetLwwHashes set) {
  if (node.view.cluster_version() >= kClusterVersion8) return ChangeCatalogue(set);
  return std::unexpected(
      NotAppliedError("this needs cluster version 8; upgrade every member, and remove the setting "
                      "max_cluster_version"));
}

std::expected<Operation<std::string>, Error> ChangeFallback(const FallbackOrder& order,
                                                            RunKind run) {
  const bool allows = order.action == FallbackAction::kAllow;
  if (order.after_ms && !allows)
    return std::unexpected(GenericError("a delay applies only to allowing fallback"));
  if (order.after_ms == 0U || order.after_ms > kMaxFallbackDelayMs)
    return std::unexpected(GenericError("invalid delay: expected 1 to 86400000 milliseconds"));
  const auto finish = [order](const NodeContext& context,
                              const service::Result& result) -> std::expected<std::string, Error> {
    if (const std::optional<Error> error = FallbackError(context, order, result))
      return std::unexpected(*error);
    return FallbackWarningOf(order.action);
  };
  using Change = Operation<std::string>;
  if (order.action == FallbackAction::kStart)
    return Change{service::StartFallback{order.group, run == RunKind::kDry}, finish};
  if (run == RunKind::kDry) return Change{service::InspectNamespace{order.group}, finish};
  const Duration after = Milliseconds(static_cast<std::int64_t>(order.after_ms.value_or(0)));
  return Change{service::ChangeFallback{order.group, allows, after}, finish};
}

Operation<std::uint64_t> ClearLateWrites(GroupId group, std::uint64_t listed, RunKind run) {
  const auto finish = [group, listed](
                          const NodeContext& context,
                          const service::Result& result) -> std::expected<std::uint64_t, Error> {
    if (const std::optional<Error> error = ResultError(context, result))
      return std::unexpected(*error);
    if (const auto* const reply = std::get_if<LateReply>(&result.body)) {
      if (reply->status == LateStatus::kDone) return reply->cleared;
    } else if (const LateSummary late = context.view.LateOf(group); late.listed_total == listed) {
      return late.list_records;
    }
    return std::unexpected(
        NotAppliedError("the late list has changed since it was read; read it again"));
  };
  if (run == RunKind::kReal) return {service::ClearLateWrites{group, listed}, finish};
  // The read needs a quorum too, and brings this replica up to date.
  return {service::Execute{.txn = {GetOp{"late", false}},
                           .consistency = service::Consistency::kQuorum,
                           .scope = service::Scope{group}},
          finish};
}

LateSummary LateSummaryOf(const NodeContext& node, GroupId group, const Inspection& seen) {
  LateSummary late = node.view.LateOf(group);
  if (seen.leader != NodeId()) late.owed_by = seen.outlook.debtors;
  late.is_used = late.is_used || !late.owed_by.empty();
  return late;
}

}  // namespace quorate::api
