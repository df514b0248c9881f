#include "engine/service/calls.h"

#include <utility>

namespace quorate::service {
namespace {

using Planned = std::variant<ClientRequest, Result>;

Planned PlanQuota(const Context& context, const LimitNamespace& request) {
  const StateMachine* const machine = context.host.machine(request.group);
  if (machine == nullptr) return NotApplied(Refusal::kNoReplica);
  return RequestIn({request.group}, RequestKind::kSetQuota,
                   Encode(SetQuota{request.quota, machine->quota().change}));
}

ClientRequest PolicyRequest(const ChangeFallback& change, const LateState& known) {
  const std::int64_t ms = Milliseconds(1).ns;
  const auto after_ms = static_cast<std::uint64_t>(
      change.is_allowed && change.after > Duration() ? (change.after.ns - 1) / ms + 1 : 0);
  return RequestIn(
      {change.group}, RequestKind::kLate,
      EncodeLateEntry(SetFallback{{change.is_allowed, after_ms}, known.fallback_change}));
}

Planned PlanCall(const Context& context, const Scope& scope, const Request& request) {
  if (const auto* const change = std::get_if<ChangeFallback>(&request)) {
    const Raft* const raft = context.replica().group(change->group);
    return PolicyRequest(*change, raft == nullptr ? LateState() : raft->late());
  }
  if (const auto* const clear = std::get_if<ClearLateWrites>(&request))
    return RequestIn(scope, RequestKind::kLate, EncodeLateEntry(ClearLateList{clear->upto}));
  if (const auto* const start = std::get_if<StartFallback>(&request))
    return RequestIn(scope, RequestKind::kStartFallback, start->only_checks ? "check" : "");
  if (std::holds_alternative<AwaitCatalogue>(request)) {
    ClientRequest read = RequestIn(scope, RequestKind::kRead, "");
    read.timeout =
        std::min(context.options.request_timeout, context.options.election_timeout_max * 2);
    return read;
  }
  if (const auto* const limit = std::get_if<LimitNamespace>(&request))
    return PlanQuota(context, *limit);
  if (const auto* const change = std::get_if<ChangeCatalogue>(&request))
    return RequestIn(scope, RequestKind::kCatalogue, EncodeCatalogueCommand(change->command));
  if (const auto* const list = std::get_if<ListConflicts>(&request))
    return RequestIn(scope, RequestKind::kConflicts, Encode(list->query));
  // A switch begins with an inspection too, to learn the current epoch.
  return RequestIn(scope, RequestKind::kInspect, "");
}

std::optional<Inspection> LeaderlessView(const Context& context, GroupId group) {
  const Replica& replica = context.replica();
  if (!IsModeDurable(replica, group) || replica.group(group)->leader() != NodeId())
    return std::nullopt;
  Inspection seen;
  seen.outlook.now = replica.group(group)->mode();
  seen.outlook.blockers.push_back({GivenUp::kMemberAway, NodeId()});
  seen.figures = replica.Figures(context.now, group);
  return seen;
}

// The reply was written by this node, or came with a checksum.
template <class Reply>
auto Decoded(Reply reply) {
  if constexpr (requires { reply.ok(); }) {
    REQUIRE(reply.ok());
  } else {
    REQUIRE(reply.has_value());
  }
  return *std::move(reply);
}

}  // namespace

void Calls::Start(const Context& context, Ticket ticket, const Scope& scope, Request request) {
  Planned planned = PlanCall(context, scope, request);
  if (auto* const result = std::get_if<Result>(&planned))
    return context.Finish(ticket, std::move(*result));
  Send(context, ticket, {scope, std::move(request), std::get<ClientRequest>(std::move(planned))});
}

void Calls::Send(const Context& context, Ticket ticket, Call call) {
  context.engine.Send(Part::kCalls, ticket, call.sent, context.now.mono);
  calls_.emplace(ticket, std::move(call));
}

void Calls::OnOutcome(const Context& context, Ticket ticket, const Outcome& outcome, Waits& waits) {
  Call call = std::move(calls_.extract(ticket).mapped());
  const RequestKind kind = call.sent.kind;
  if (kind == RequestKind::kInspect) return OnInspected(context, ticket, std::move(call), outcome);
  Result result = ResultOf(call.scope, outcome);
  if (!result.is_done()) return context.Finish(ticket, std::move(result));
  const std::string_view reply = outcome.result.bytes();
  if (kind == RequestKind::kCatalogue) {
    // The reply is the leader's, but the connection's next request is resolved by this node's catalogue.
    result.body = Decoded(DecodeCatalogueReply(reply));
    return waits.ForCatalogue(context, ticket, std::move(result));
  }
  if (kind == RequestKind::kLate) {
    const auto& late = result.body.emplace<LateReply>(Decoded(DecodeLateReply(reply)));
    const auto* const change = std::get_if<ChangeFallback>(&call.request);
    // This node may not have applied the last change yet, even if it has acknowledged it.
    if (change != nullptr && late.status == LateStatus::kChanged &&
        !std::exchange(call.is_retry, true)) {
      call.sent = PolicyRequest(*change, late.now);
      return Send(context, ticket, std::move(call));
    }
  }
  if (kind == RequestKind::kStartFallback)
    result.body = static_cast<FallbackObstacle>(reply.front());
  if (kind == RequestKind::kSwitchMode) result.body = Decoded(DecodeSwitchReply(reply));
  if (kind == RequestKind::kSetQuota) result.body = Decoded(DecodeQuotaReply(reply));
  if (kind == RequestKind::kConflicts) result.body = Decoded(DecodeConflictReport(reply));
  context.Finish(ticket, std::move(result));
}

void Calls::OnInspected(const Context& context, Ticket ticket, Call call, const Outcome& outcome) {
  Result result = ResultOf(call.scope, outcome);
  const auto* const wanted = std::get_if<SwitchNamespace>(&call.request);
  if (!result.is_done()) {
    std::optional<Inspection> own;
    if (wanted == nullptr) own = LeaderlessView(context, call.scope.group);
    if (own) {
      result = Done();
      result.body = *std::move(own);
    }
    return context.Finish(ticket, std::move(result));
  }
  Inspection seen = Decoded(DecodeInspection(outcome.result.bytes()));
  if (wanted == nullptr) {
    result.body = std::move(seen);
    return context.Finish(ticket, std::move(result));
  }
  const ModeState& now = seen.outlook.now;
  const std::uint32_t epoch = wanted->epoch.value_or(now.epoch);
  if (now.mode == wanted->mode && now.phase == Phase::kSteady && epoch == now.epoch) {
    result.body = SwitchReply{SwitchStatus::kSwitched, now};
    return context.Finish(ticket, std::move(result));
  }
  const SwitchMode order{wanted->mode, epoch, wanted->absent, wanted->force};
  if (const std::optional<SwitchStatus> refused = WhyRefused(order, seen.outlook)) {
    // This refusal never reaches the log. Only allowed fallback stops a forced switch.
    INVARIANT(*refused != SwitchStatus::kAwaitsLateWrites || !order.force ||
              seen.outlook.guards.allows_fallback);
    result.body = SwitchReply{*refused, now};
    return context.Finish(ticket, std::move(result));
  }
  call.sent = RequestIn(call.scope, RequestKind::kSwitchMode, Encode(order));
  INVARIANT(DecodeSwitchMode(call.sent.payload.bytes()).value_or(order) == order);
  Send(context, ticket, std::move(call));
}

}  // namespace quorate::service
