#include "sim/client/clients.h"

#include <algorithm>
#include <set>

#include "engine/service/host_view.h"
#include "sim/history/reference_model.h"
#include "sim/machine/adapter.h"

namespace quorate::sim {
namespace {

std::size_t BurstClients(const RunConfig& config) {
  return HasBursts(config) ? static_cast<std::size_t>(config.workload.burst.clients) : 0;
}

ConnectionRequest HistoryRequest(const history::Step& step) {
  ConnectionRequest request{.txn = EncodedTxn({HistoryOpOf(step)})};
  request.required_mode = Mode::kStrong;
  return request;
}

// As CLUSTER.RESETCLOCK without FORCE. nullopt: the node would refuse it.
std::optional<SetCalendar> PlanCalendar(const Machine& machine) {
  if (!machine.serving() || machine.paused()) return std::nullopt;
  const Now now = machine.now();
  const std::unique_ptr<const quorate::NodeView> view = ViewOf(*machine.host(), now);
  const std::optional<ClockReset> reset = view->PlanClockReset();
  if (!reset || reset->is_skewed) return std::nullopt;
  const std::uint64_t now_ms = view->clock().now_ms;
  const auto lead_ms = static_cast<std::int64_t>(reset->calendar.floor_ms - now_ms);
  return SetCalendar{reset->calendar.offset_ms - lead_ms, now_ms};
}

}  // namespace

std::size_t Clients::EndpointsOf(const RunConfig& config) {
  if (!config.script) return DrawnClientsOf(config);
  return std::max(
      static_cast<std::size_t>(config.workload.clients) + 1 + ScheduledOperationsOf(config),
      ClientsOf(config));
}

Clients::Clients(Shared& shared, Wire& wire, const std::vector<std::unique_ptr<Machine>>& machines,
                 ProgramHost* host)
    : shared_(shared), context_{shared, wire, machines, Directory(shared)} {
  const std::size_t count = EndpointsOf(shared.config);
  for (std::uint32_t number = 0; number < count; ++number) clients_.emplace_back(context_, number);
  if (shared.config.has_programs()) programs_.emplace(context_, host);
  if (shared.config.script) {
    TakeScript(*shared.config.script);
  } else {
    TakeWorkload();
  }
}

void Clients::TakeScript(const Script& script) {
  std::set<std::uint32_t> with_session;
  for (const ScriptedOperation& step : script.operations) {
    clients_[step.client].Follow(&step);
    if (step.in_session) with_session.insert(step.client);
  }
  context_.are_sessions_kept =
      with_session.size() <= shared_.config.cluster.options.kv.max_sessions;
}

void Clients::TakeWorkload() {
  const RunConfig& config = shared_.config;
  const WorkloadConfig& work = config.workload;
  const std::size_t max_sessions = config.cluster.options.kv.max_sessions;
  const std::size_t first_pipelined =
      clients_.size() - static_cast<std::size_t>(work.connections.clients);
  // Only the named clients may be more than the sessions that a namespace keeps.
  std::size_t sessions = 0;
  const auto has_session = [&](std::uint32_t number) {
    const bool wants =
        Choice(shared_.seed, "client.uses_sessions", ClientKey(number)).Chance(work.sessions_parts);
    const bool has =
        wants && (std::cmp_less(number, work.named_clients) || sessions < max_sessions);
    sessions += has ? 1 : 0;
    return has;
  };
  for (std::uint32_t number = 0; number < clients_.size(); ++number) {
    Client& client = clients_[number];
    if (number >= first_pipelined) {
      client.DrawFrom(
          {config, shared_.seed, number, static_cast<std::int64_t>(number - first_pipelined)},
          false);
    } else if (number >= first_pipelined - BurstClients(config)) {
      client.DrawInBursts({config, shared_.seed, number}, has_session(number));
    } else if (std::cmp_less(number, work.clients) && !programs_) {
      client.DrawFrom({config, shared_.seed, number}, has_session(number));
    }
  }
  context_.are_sessions_kept = sessions <= max_sessions;
  administrator().Administer();
  context_.awaits_namespaces = config.namespaces.size() > 1 && config.cluster.late_namespaces == 0;
}

void Clients::Start() {
  for (Client& client : clients_) client.ScheduleTurn();
  if (programs_) programs_->Start();
}

// In the order of their numbers, as in a resolved scenario, so that turns at the same time keep their order.
void Clients::StartIfNamespacesAreReady() {
  if (context_.phase != ClientContext::Phase::kChaos || !context_.AreNamespacesReady()) return;
  context_.awaits_namespaces = false;
  for (Client& client : clients_) client.ScheduleTurn();
}

bool Clients::OnEvent(const Event& event) {
  if (programs_ && programs_->Owns(event.node)) return programs_->OnEvent(event);
  Client& client = clients_[event.node];
  if (event.kind == EventKind::kClientTurn) return client.OnTurn(event);
  if (event.kind == EventKind::kClientTimeout) return client.OnTimeout(event);
  const std::optional<ClientAnswer> answer = context_.wire.TakeAnswer(event.slot);
  const bool has_acted = answer && client.OnAnswer(*answer);
  if (context_.directory.TakeDropped() && !shared_.config.script) administrator().ScheduleTurn();
  return has_acted;
}

const service::Result* Clients::ReplyTo(std::size_t nth) const {
  const std::optional<service::Result>& reply = clients_[NumberOfScheduled(nth)].reply();
  return reply ? &*reply : nullptr;
}

const char* Clients::Issue(std::size_t nth, const OperationAction& action, NodeId node) {
  const std::optional<std::size_t> name_space = context_.directory.Find(action.name_space);
  if (!name_space || (!GroupOf(*name_space) && action.op != ScheduledOp::kCreateNamespace))
    return "the namespace did not exist";
  const GroupId group = GroupOf(*name_space).value_or(kSystemGroup);
  Client& client = clients_[NumberOfScheduled(nth)];
  client.KeepReply();
  ScriptedOperation step;
  step.node = node;
  step.name_space = *name_space;
  step.is_pinned = action.is_pinned;
  std::optional<Mode> mode;
  switch (action.op) {
    case ScheduledOp::kPut:
      step.what = KeyTxn::OnKey(KeyTxn::Form::kPut, {action.key, action.value});
      break;
    case ScheduledOp::kDelete:
      step.what = KeyTxn::OnKey(KeyTxn::Form::kDelete, {action.key});
      break;
    case ScheduledOp::kGet:
      step.what = Read{.key = action.key};
      break;
    case ScheduledOp::kDropNamespace:
      step.what = ScriptedDrop{};
      break;
    case ScheduledOp::kSwitchMode:
      step.what = action.switching;
      mode = action.mode;
      break;
    case ScheduledOp::kAllowFallback:
      step.what = ScriptedLateOrder{ScriptedLateOrder::Kind::kAllowFallback, action.after_ns};
      break;
    case ScheduledOp::kDenyFallback:
      step.what = ScriptedLateOrder{ScriptedLateOrder::Kind::kDenyFallback};
      break;
    case ScheduledOp::kStartFallback:
      step.what = ScriptedLateOrder{ScriptedLateOrder::Kind::kStartFallback};
      break;
    case ScheduledOp::kClearLateWrites:
      step.what = ScriptedLateOrder{ScriptedLateOrder::Kind::kClear};
      break;
    case ScheduledOp::kReplaceMember:
    case ScheduledOp::kAddMember:
    case ScheduledOp::kRemoveMember:
      step.what = ScriptedMembers{action.members};
      break;
    case ScheduledOp::kCreateNamespace:
      step.what = ScriptedCreation{};
      break;
    case ScheduledOp::kSetQuota:
      step.what = ScriptedQuota{action.quota};
      break;
    case ScheduledOp::kFlushNamespace:
      step.what = ConnectionRequest{.txn = EncodedTxn({DeleteRangeOp{}})};
      break;
    case ScheduledOp::kSetHistory:
      step.what = HistoryRequest(history::Configure{.max_revisions = action.revisions});
      break;
    case ScheduledOp::kCompactHistory: {
      const ReferenceModel* const model = shared_.serial.model(group);
      const std::int64_t last = model == nullptr ? 0 : model->history().now().revision;
      step.what =
          HistoryRequest(history::Compact{std::max<std::int64_t>(last - action.revisions, 1)});
      break;
    }
    case ScheduledOp::kHandOver:
      client.SendAndForget(node, {group, TransferLeadership{kEveryGroup, NodeId()}});
      return nullptr;
    case ScheduledOp::kInspectNamespace:
      client.SendAndForget(node, {group, service::InspectNamespace{group}});
      return nullptr;
    case ScheduledOp::kListConflicts:
      client.SendAndForget(node, {group, service::ListConflicts{
                                             group, {"", action.is_latest, action.is_late_only}}});
      return nullptr;
    case ScheduledOp::kResetClock: {
      const auto calendar = PlanCalendar(*context_.machines[shared_.EndpointOf(node)]);
      if (!calendar) return "its node was down, or could not confirm its wall clock";
      client.SendAndForget(node, {kSystemGroup, service::ChangeCatalogue{*calendar}});
      return nullptr;
    }
  }
  client.Issue(step, mode);
  return nullptr;
}

void Clients::Burst(NodeId node, std::size_t name_space) {
  for (Client& client : clients_) client.Burst(node, name_space);
}

std::vector<std::size_t> Clients::PendingAt(NodeId node) const {
  std::vector<std::size_t> pending(shared_.config.namespaces.size());
  for (const Client& client : clients_) {
    const std::optional<ClientOperation>& operation = client.operation();
    if (operation && operation->call && client.node() == node) ++pending[operation->name_space];
  }
  return pending;
}

std::optional<GroupId> Clients::GroupOf(const std::string& name_space) const {
  const std::optional<std::size_t> found = context_.directory.Find(name_space);
  return found ? GroupOf(*found) : std::nullopt;
}

void Clients::Hold(const std::vector<NodeId>& nodes) {
  if (std::exchange(context_.phase, ClientContext::Phase::kHolding) ==
      ClientContext::Phase::kHolding)
    return;
  context_.directory.UseOnly(nodes);
  draining_since_.reset();
  for (Client& client : clients_) client.OnHold();
}

bool Clients::Drain(std::int64_t operation_ns) {
  const std::int64_t since = *(draining_since_ = draining_since_.value_or(shared_.now()));
  // A read may wait for later reads to time out, be retried for one timeout, and then time out itself.
  const std::int64_t bound_ns =
      5 * shared_.config.cluster.options.request_timeout.ns + 4 * operation_ns;
  bool is_drained = true;
  for (const NodeId node : context_.directory.nodes()) {
    Machine& machine = *context_.machines[node.value() - 1];
    if (!machine.serving()) continue;
    is_drained &= machine.adapter().Drain(since, bound_ns);
    machine.ScheduleService();
  }
  return is_drained;
}

void Clients::Serve(std::int64_t bound_ns) {
  context_.phase = ClientContext::Phase::kServing;
  context_.serve_bound_ns = bound_ns;
  context_.serving_since = shared_.now();
  context_.tokens.ForgetNewest();
  for (Client& client : clients_) client.OnServe();
  if (programs_) programs_->StartCheck();
}

bool Clients::idle() const {
  return std::ranges::none_of(clients_,
                              [](const Client& client) { return client.operation().has_value(); });
}

}  // namespace quorate::sim
