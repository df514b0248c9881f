#include "sim/client/client.h"

#include <algorithm>
#include <string>
#include <utility>

#include "engine/service/consistency.h"
#include "sim/client/key_operations.h"
#include "sim/client/outage_steps.h"
#include "sim/history/reference_model.h"
#include "sim/machine/adapter.h"
#include "sim/machine/sim_clock.h"
#include "sim/scenario/zones.h"

namespace quorate::sim {
namespace {

using Judgement = EdgeChecks::Served::How;

constexpr std::int64_t kMinWaitNs = 1'000'000;
constexpr std::int64_t kAdministratorPauseNs = 200'000'000;
constexpr std::int64_t kUnscriptedRetryNs = 200'000'000;
// A client with this many results outstanding drops further requests.
constexpr std::size_t kMaxPipelined = 256;

Dist ThinkTimeOf(const WorkloadConfig& work) {
  const auto clients = static_cast<std::uint64_t>(std::max<std::int64_t>(work.clients, 1));
  const std::int64_t mean = work.rate <= 0
                                ? 1'000'000'000
                                : static_cast<std::int64_t>(clients * 1'000'000'000'000'000U /
                                                            static_cast<std::uint64_t>(work.rate));
  return {DistKind::kExp, 0, mean, mean * 8};
}

std::optional<Call> CallOf(const ScriptedOperation& step) {
  if (const auto* const txn = std::get_if<KeyTxn>(&step.what)) return *txn;
  if (const auto* const read = std::get_if<Read>(&step.what)) return *read;
  return std::nullopt;
}

// One request for each transaction of an encoded batch; empty for any other step. The service forms its own batches.
std::vector<ScriptedOperation> UnpackBatch(const ScriptedOperation& step) {
  const auto* const write = std::get_if<KeyTxn>(&step.what);
  const auto* const read = std::get_if<Read>(&step.what);
  TxnBatch batch;
  if (write == nullptr && read == nullptr) return {};
  if (!DecodeTxnBatch(write != nullptr ? write->encoded : read->encoded, batch)) return {};
  std::vector<ScriptedOperation> steps;
  for (const Txn& txn : batch.txns) {
    steps.emplace_back(step).what =
        ConnectionRequest{.txn = EncodeTxn(txn), .reads_stale = read != nullptr && read->stale};
  }
  return steps;
}

// Requires: the step manages the cluster or a namespace.
service::Request ManagementOf(const ScriptedOperation& step, const Shared& shared, GroupId group,
                              const service::SwitchNamespace& wanted) {
  const NamespaceConfig& name_space = shared.config.namespaces[step.name_space];
  if (std::holds_alternative<ScriptedCreation>(step.what))
    return service::ChangeCatalogue{CreateNamespace{name_space.name, name_space.mode}};
  if (std::holds_alternative<ScriptedDrop>(step.what))
    return service::ChangeCatalogue{DropNamespace{group}};
  if (const auto* const members = std::get_if<ScriptedMembers>(&step.what))
    return service::ChangeCatalogue{members->change};
  if (const auto* const quota = std::get_if<ScriptedQuota>(&step.what))
    return service::LimitNamespace{group, quota->quota};
  if (const auto* const order = std::get_if<ScriptedLateOrder>(&step.what))
    return RequestOf(*order, shared, group);
  return WithOptions(wanted, std::get<ScriptedSwitch>(step.what));
}

const ChangeMembers* MemberChangeOf(const service::Request& request) {
  const auto* const change = std::get_if<service::ChangeCatalogue>(&request);
  return change == nullptr ? nullptr : std::get_if<ChangeMembers>(&change->command);
}

std::optional<Risk> RiskOfRequest(const service::Request& request, const Shared& shared) {
  if (const ChangeMembers* const change = MemberChangeOf(request)) return *change;
  const auto* const wanted = std::get_if<service::SwitchNamespace>(&request);
  if (wanted == nullptr || wanted->mode != Mode::kStrong) return std::nullopt;
  const ReferenceModel* const model = shared.serial.model(wanted->group);
  if (model == nullptr) return std::nullopt;
  return risk::SwitchToStrong{wanted->group, model->mode().era};
}

// The retry that follows the operation's latest wait; after the last one that is written, that one again.
const ScriptedRetry* ScriptedRetryOf(const ClientOperation& operation) {
  const std::vector<ScriptedRetry>& retries = operation.script->retries;
  if (retries.empty()) return nullptr;
  return &retries[std::min<std::size_t>(operation.timers - 1, retries.size() - 1)];
}

}  // namespace

bool ClientContext::AreNamespacesReady() const {
  if (directory.FirstUnknown()) return false;
  for (std::size_t i = 0; i < shared.config.namespaces.size(); ++i) {
    const GroupId group = directory.GroupOf(i).value();
    const auto leads = [&](const auto& machine) { return machine->Leads(group); };
    if (std::ranges::none_of(machines, leads)) return false;
  }
  return true;
}

Client::Client(ClientContext& context, std::uint32_t number)
    : context_(context),
      shared_(context.shared),
      number_(number),
      gap_(shared_.seed, "client.gap", ClientKey(number)),
      move_(shared_.seed, "client.move", ClientKey(number)),
      other_node_(shared_.seed, "client.node", ClientKey(number)),
      retry_(shared_.seed, "client.retry", ClientKey(number)),
      go_on_(shared_.seed, "client.go_on", ClientKey(number)),
      burst_operations_(shared_.seed, "client.burst_operations", ClientKey(number)),
      reader_{number} {
  node_ = PickNearNode();
}

void Client::DrawFrom(Workload workload, bool has_session) {
  workload_.emplace(std::move(workload));
  has_session_ = has_session;
}

void Client::DrawInBursts(Workload workload, bool has_session) {
  DrawFrom(std::move(workload), has_session);
  aim_ = Aim{};
}

std::int64_t Client::TimeoutNs() const {
  return is_serving() ? context_.serve_bound_ns
                      : std::max(shared_.config.workload.timeout_ns, kMinWaitNs);
}

NodeId Client::PickNode() {
  const std::vector<NodeId>& nodes = context_.directory.nodes();
  return nodes[static_cast<std::size_t>(other_node_.Below(nodes.size()))];
}

NodeId Client::PickNearNode() {
  const std::optional<std::size_t> zone = ZoneOf(shared_.config, {true, number_});
  if (!zone) return PickNode();
  std::vector<NodeId> near = context_.directory.nodes();
  std::erase_if(near, [&](NodeId node) {
    return ZoneOf(shared_.config, {false, node.value()}) != zone ||
           !shared_.members.MayBeMember(kSystemGroup, node);
  });
  return near.empty() ? PickNode() : near[static_cast<std::size_t>(other_node_.Below(near.size()))];
}

NodeId Client::MemberFor(GroupId group, NodeId node) const {
  const std::vector<NodeId>& nodes = context_.directory.nodes();
  if (!std::ranges::contains(nodes, node)) node = nodes.front();
  return is_serving() ? context_.directory.MemberFor(group, node) : node;
}

// ---- steps ---------------------------------------------------------------------------------------------

void Client::ScheduleTurn() {
  // Steps of the chaos phase are not made up for.
  while (!script_.empty() && context_.phase != ClientContext::Phase::kChaos &&
         !script_.front()->serving)
    script_.pop_front();
  if (operation_ || context_.phase == ClientContext::Phase::kHolding) return;
  if (workload_ && context_.awaits_namespaces && !is_serving()) return;
  const std::int64_t now = shared_.now();
  const WorkloadConfig& work = shared_.config.workload;
  std::int64_t at = now + (context_.awaits_namespaces ? kMinWaitNs : kAdministratorPauseNs);
  if (!script_.empty()) {
    const ScriptedOperation& step = *script_.front();
    if (step.serving && !is_serving()) return;
    at = std::max(now, step.at_ns + (step.serving ? context_.serving_since : 0));
  } else if (workload_ && workload_->pipelines() != nullptr) {
    at = workload_->pipelines()->NextTurnAfter(now);
  } else if (workload_ && (!aim_ || aim_->operations_left > 0)) {
    at = now + gap_.From(aim_ ? work.burst.gap_ns : ThinkTimeOf(work));
  } else if (!is_administrator_ || !context_.directory.FirstUnknown()) {
    return;
  }
  Event event;
  event.kind = EventKind::kClientTurn;
  event.node = static_cast<std::uint16_t>(number_);
  event.life = ++timer_;
  shared_.queue.Push(at, event);
}

void Client::Burst(NodeId node, std::size_t name_space) {
  if (!aim_) return;
  aim_ = {node, name_space, burst_operations_.From(shared_.config.workload.burst.operations)};
  ScheduleTurn();
}

void Client::Issue(const ScriptedOperation& step, std::optional<Mode> mode) {
  if (operation_) return;
  reply_.reset();
  if (IsOfConnection(step)) {
    std::vector<ClientRequestItem> pipeline;
    AddToPipeline(step, pipeline);
    return Send(socket_, std::move(pipeline));
  }
  Begin(step, mode);
  if (operation_) Attempt();
}

bool Client::OnTurn(const Event& event) {
  if (event.life != timer_ || operation_ || context_.phase == ClientContext::Phase::kHolding)
    return false;
  std::vector<ClientRequestItem> pipeline;
  bool has_acted = !script_.empty();
  // The steps of a pipeline have the same time.
  for (const ScriptedOperation* first = nullptr; !script_.empty();) {
    const ScriptedOperation* const step = script_.front();
    if (first == nullptr) first = step;
    if (step != first && (!IsOfConnection(*first) || !IsOfConnection(*step) ||
                          step->at_ns != first->at_ns || step->serving != first->serving))
      break;
    script_.pop_front();
    Take(*step, pipeline);
    if (operation_) operation_->script = step;
  }
  for (ScriptedOperation& step : DrawSteps()) {
    has_acted = true;
    step.serving = is_serving();
    step.at_ns = shared_.now() - context_.serving_since;
    step.client = number_;
    Take(step, pipeline);
    if (shared_.recording == nullptr) continue;
    if (operation_) operation_->recorded_as = shared_.recording->operations.size();
    shared_.recording->operations.push_back(std::move(step));
  }
  if (!pipeline.empty()) Send(socket_, std::move(pipeline));
  if (operation_) Attempt();
  ScheduleTurn();
  return has_acted;
}

std::vector<ScriptedOperation> Client::DrawSteps() {
  const Directory& directory = context_.directory;
  if (PipelineGenerator* const pipelines = workload_ ? workload_->pipelines() : nullptr) {
    if (socket_ == nullptr || socket_->is_reset) pipelines->OnDisconnected();
    const HistoryState none;
    const auto history_of = [&](std::size_t name_space) -> const HistoryState& {
      const ReferenceModel* const model =
          shared_.serial.model(directory.GroupOf(name_space).value_or(kDefaultNamespace));
      return model == nullptr ? none : model->history().now();
    };
    return pipelines->Turn(is_serving(), SimClock().At(shared_.now()).wall, history_of);
  }
  if (workload_) {
    std::optional<ScriptedOperation> step = DrawOperation();
    return step ? std::vector{*std::move(step)} : std::vector<ScriptedOperation>();
  }
  const std::optional<std::size_t> unknown =
      is_administrator_ ? directory.FirstUnknown() : std::nullopt;
  if (!unknown || (directory.CreationTimeOf(*unknown) > shared_.now() && !is_serving())) return {};
  ScriptedOperation step;
  step.node = PickNode();
  step.name_space = *unknown;
  step.what = ScriptedCreation{};
  step.may_retry = true;
  return {step};
}

std::optional<ScriptedOperation> Client::DrawOperation() {
  const Directory& directory = context_.directory;
  if (aim_ && aim_->operations_left == 0) return std::nullopt;
  if (aim_) {
    --aim_->operations_left;
    node_ = aim_->node;
  } else if ((move_.Chance(shared_.config.workload.move_parts) && !Stays(context_, number_)) ||
             std::ranges::count(directory.nodes(), node_) == 0) {
    node_ = PickNearNode();
  }
  ScriptedOperation step =
      workload_->Next(aim_ ? std::optional(aim_->name_space) : std::nullopt,
                      is_serving() || aim_.has_value(), SimClock().At(shared_.now()).wall,
                      [&](std::uint64_t bits) { return directory.DrawMembers(bits); });
  // A change that is still unknown when the cluster is healed could take the core's majority away.
  if (std::holds_alternative<ScriptedMembers>(step.what) &&
      shared_.now() + TimeoutNs() >= shared_.config.time.horizon_ns)
    return std::nullopt;
  if (!directory.GroupOf(step.name_space)) step.name_space = 0;
  const GroupId group = directory.GroupOf(step.name_space).value_or(kDefaultNamespace);
  step.node = node_;
  DrawOutageOptions(context_, number_, group, step);
  if (std::holds_alternative<ScriptedTransfer>(step.what)) {
    const NodeId leader = shared_.invariants.latest_leader(group);
    if (leader != NodeId()) step.node = leader;
    return step;
  }
  // Some keep sending request IDs after a switch, although an eventual namespace takes no new one.
  const bool is_write = std::holds_alternative<KeyTxn>(step.what);
  const bool is_named = std::cmp_less(number_, shared_.config.workload.named_clients);
  step.in_session = is_write && has_session_ &&
                    (directory.StandingOf(step.name_space).mode == Mode::kStrong ||
                     (number_ % 4 == 0 && (is_named || last_seq_.contains(group))));
  step.may_retry = !is_write || (step.in_session && context_.are_sessions_kept);
  return step;
}

void Client::Take(const ScriptedOperation& step, std::vector<ClientRequestItem>& pipeline) {
  if (IsOfConnection(step)) return AddToPipeline(step, pipeline);
  if (const std::vector<ScriptedOperation> steps = UnpackBatch(step); !steps.empty()) {
    for (const ScriptedOperation& one : steps) AddToPipeline(one, pipeline);
    return;
  }
  const std::optional<GroupId> known = context_.directory.GroupOf(step.name_space);
  const GroupId group = known.value_or(kDefaultNamespace);
  if (const auto* const transfer = std::get_if<ScriptedTransfer>(&step.what)) {
    shared_.operations.Add("transfer");
    return SendAndForget(MemberFor(group, step.node),
                         {group, TransferLeadership{group, transfer->target}});
  }
  // A session begins with its first write.
  if (std::holds_alternative<SessionOpening>(step.what)) return;
  if (!known || !std::holds_alternative<ScriptedCreation>(step.what)) Begin(step, std::nullopt);
}

void Client::OnHold() {
  if (aim_) aim_->operations_left = 0;
  reader_.slow_until = 0;
  if (socket_ == nullptr || !socket_->is_pipelined || socket_->is_reset) return;
  Machine& machine = *context_.machines[socket_->node.value() - 1];
  if (!machine.serving() || std::ranges::count(context_.directory.nodes(), socket_->node) == 0)
    return Disconnect();
  machine.adapter().WindDown(*socket_, machine.now());
  machine.ScheduleService();
}

// What only nodes outside the core hold is not owed to any client.
void Client::OnServe() {
  seen_.clear();
  ScheduleTurn();
}

// ---- connections ---------------------------------------------------------------------------------------

std::shared_ptr<Socket> Client::NewSocket(NodeId node) {
  return std::make_shared<Socket>(Socket{&reader_, ++context_.sockets, node});
}

void Client::Send(const std::shared_ptr<Socket>& socket, std::vector<ClientRequestItem> items) {
  context_.wire.Send(ClientCall{socket, socket->calls_sent++, std::move(items)});
}

void Client::SendAndForget(NodeId node, ClientRequestItem item) {
  const std::shared_ptr<Socket> socket = NewSocket(node);
  socket->is_abandoned = true;
  Send(socket, {std::move(item)});
}

void Client::Disconnect() {
  const std::shared_ptr<Socket> socket = std::exchange(socket_, nullptr);
  // What the client itself walks away from has not failed.
  for (const Pipelined& sent : std::exchange(pipelined_, {})) {
    if (socket->is_reset) shared_.client_statistics.OnFailure(sent.request, shared_.now());
  }
  if (socket == nullptr) return;
  socket->is_abandoned = true;
  if (!socket->is_pipelined || std::exchange(socket->is_reset, true)) return;
  Machine& machine = *context_.machines[socket->node.value() - 1];
  if (!machine.serving()) return;
  machine.adapter().Reset(*socket);
  machine.ScheduleService();
}

// Like the other options of a request, this follows from its content, so a script need not record it.
void Client::MaybeAddSharedToken(GroupId group, DataRequest& data) {
  using enum ConnectionRequest::Kind;
  const std::uint64_t bits = Mix(DigestOf(data.request.txn).value, number_);
  // A retry with a request ID gets its first result, which may be older than a new token.
  if ((data.request.kind == kRead || data.request.kind == kWrite) && !data.id &&
      Happens(shared_.config.workload.shared_tokens_parts, bits))
    data.at_least = context_.tokens.Pick(group, Mix(bits));
}

bool Client::OnAnswer(const ClientAnswer& answer) {
  for (const service::Result& result : answer.results) context_.tokens.OnResult(result);
  if (keeps_reply_ && !reply_ && !answer.results.empty()) reply_ = answer.results.front();
  Socket& socket = *answer.socket;
  const bool is_next = answer.number == socket.answers_received++;
  if (socket.is_pipelined) {
    if (answer.socket != socket_) return false;
    if (!is_next) Disconnect();
    for (const service::Result& result : answer.results) {
      if (is_next) OnPipelinedResult(result);
    }
    return true;
  }
  if (!operation_ || std::ranges::count(operation_->attempts, answer.socket) == 0) return false;
  OnResult(answer.results.front(), socket.node);
  return true;
}

// ---- pipelines -----------------------------------------------------------------------------------------

void Client::AddToPipeline(const ScriptedOperation& step,
                           std::vector<ClientRequestItem>& pipeline) {
  if (const auto* const slow = std::get_if<ScriptedSlowReading>(&step.what)) {
    reader_.slow_until = shared_.now() + slow->for_ns;
    reader_.slow_every_ns = slow->every_ns;
    return;
  }
  const GroupId group = context_.directory.GroupOf(step.name_space).value_or(kDefaultNamespace);
  node_ = MemberFor(group, step.node);
  const bool closes = std::holds_alternative<ScriptedClose>(step.what);
  if (closes || socket_ == nullptr || socket_->is_reset || !socket_->is_pipelined ||
      socket_->node != node_) {
    pipeline.clear();
    Disconnect();
    if (closes) return;
    socket_ = NewSocket(node_);
    socket_->is_pipelined = true;
  }
  if (const auto* const watch = std::get_if<ScriptedWatch>(&step.what))
    return pipeline.push_back({group, *watch});
  if (pipelined_.size() >= kMaxPipelined) return;
  DataRequest data{std::get<ConnectionRequest>(step.what)};
  if (data.request.at_least && seen_.contains(group)) data.at_least = seen_.at(group);
  MaybeAddSharedToken(group, data);
  // The core may not have more copies than a quorum.
  const bool is_judged = is_serving() && data.request.kind != ConnectionRequest::Kind::kWrite;
  const bool is_write = !data.request.txn.empty() && Summarize(DecodedTxn(data.request.txn)).writes;
  const std::size_t name_space = context_.directory.GroupOf(step.name_space) ? step.name_space : 0;
  pipelined_.push_back(
      {data.request.kind, is_judged, {name_space, shared_.now(), is_write, BitOf(node_)}});
  pipeline.push_back({group, std::move(data)});
}

void Client::OnPipelinedResult(const service::Result& result) {
  const Pipelined sent = pipelined_.front();
  pipelined_.pop_front();
  const Refusal refusal = result.outcome.refusal;
  if (result.is_done()) {
    shared_.client_statistics.OnSuccess(sent.request, shared_.now());
  } else {
    shared_.client_statistics.OnFailure(sent.request, shared_.now(), ReasonOf(result));
  }
  if (result.is_done() && sent.kind == ConnectionRequest::Kind::kRead)
    Decode(service::TokenOf(result.outcome).bytes(), seen_[result.group]);
  if (!sent.is_judged ||
      shared_.MayFail(result.group,
                      shared_.now() - shared_.config.cluster.options.request_timeout.ns))
    return;
  const bool is_unavailable = refusal == Refusal::kNoLeader || refusal == Refusal::kStopped ||
                              refusal == Refusal::kSwitching || refusal == Refusal::kLoading;
  shared_.edges.OnServed({.begun = 0,
                          .ended = 0,
                          .bound = 0,
                          .how = is_unavailable ? Judgement::kRefused : Judgement::kNoMatter,
                          .refusal = NameOf(refusal)},
                         [&] { return ClientName(number_) + " " + NameOf(sent.kind); });
}

// ---- operations ----------------------------------------------------------------------------------------

void Client::Begin(const ScriptedOperation& step, std::optional<Mode> mode) {
  const Directory& directory = context_.directory;
  const bool creates = std::holds_alternative<ScriptedCreation>(step.what);
  const std::size_t name_space =
      creates || directory.GroupOf(step.name_space) ? step.name_space : 0;
  const GroupId group = directory.GroupOf(name_space).value_or(kSystemGroup);
  const Standing& standing = directory.StandingOf(name_space);
  node_ = MemberFor(group, step.node);
  ClientOperation operation{.name_space = name_space,
                            .item = {group, DataRequest()},
                            .call = CallOf(step),
                            .may_retry = step.may_retry,
                            .epoch = standing.epoch,
                            .wanted_mode = mode,
                            .shown = shared_.catalogue.shown(),
                            .sessions_refused = shared_.serial.counts().refused,
                            .begun = shared_.now(),
                            .deadline = shared_.now() + TimeoutNs()};
  if (!operation.call) {
    const Mode other = standing.mode == Mode::kStrong ? Mode::kEventual : Mode::kStrong;
    const service::Request request =
        ManagementOf(step, shared_, group, {group, mode.value_or(other), standing.epoch});
    operation.item.what = request;
    const std::optional<Risk> risk = RiskOfRequest(request, shared_);
    if (!risk || shared_.fault_model.Admit(*risk)) operation_ = std::move(operation);
    return;
  }
  KeyRequestOptions options{number_, standing, is_serving(), std::nullopt, step.is_pinned};
  if (std::holds_alternative<KeyTxn>(step.what)) {
    if (step.in_session)
      options.id = {SessionId(kFirstNamedSession.value() + number_),
                    last_seq_[group] = Next(last_seq_[group])};
    operation.may_retry &= step.in_session && context_.are_sessions_kept;
  }
  auto& data = operation.item.what.emplace<DataRequest>(RequestFor(*operation.call, options));
  const service::WriteId id = options.id.value_or(service::WriteId{});
  const OpId record = shared_.recorder.Invoke({shared_.events, shared_.now(), number_, group,
                                               RecordedCallOf(*operation.call, data.request.txn),
                                               id.session, id.seq});
  data.recorded = record;
  shared_.serial.OnInvoke(record, shared_.recorder.at(record), data.request.txn);
  if (shared_.trace.textual())
    shared_.trace.Say(ClientName(number_) + " begins " + Render(shared_.recorder.at(record)));
  operation_ = std::move(operation);
}

void Client::Attempt() {
  ClientOperation& operation = *operation_;
  ClientRequestItem item = operation.item;
  if (socket_ == nullptr || socket_->is_reset || socket_->is_pipelined || socket_->node != node_ ||
      socket_->answers_received != socket_->calls_sent) {
    Disconnect();
    socket_ = NewSocket(node_);
  }
  // Half of the clients take their token along. A node keeps it for as long as the connection has only one namespace.
  auto* const data = std::get_if<DataRequest>(&item.what);
  const bool is_new = socket_->calls_sent == 0 || shared_.config.namespaces.size() > 1;
  if (const auto seen = seen_.find(item.group);
      data != nullptr && is_new && number_ % 2 == 0 && seen != seen_.end() &&
      (context_.directory.StandingOf(operation.name_space).mode == Mode::kEventual ||
       (!data->id && MayOweLateWrites(shared_, item.group))))
    data->at_least = seen->second;
  if (data != nullptr) MaybeAddSharedToken(item.group, *data);
  operation.attempts.push_back(socket_);
  if (shared_.trace.textual()) {
    shared_.trace.Say(ClientName(number_) + " asks " + NodeName(node_) + " in group " +
                      std::to_string(item.group.value()) + ", attempt " +
                      std::to_string(operation.attempts.size()));
  }
  Send(socket_, {std::move(item)});
  SetTimer();
}

ScriptedOperation* Client::Recorded() const {
  const std::optional<std::size_t> place = operation_->recorded_as;
  return place ? &shared_.recording->operations[*place] : nullptr;
}

void Client::SetTimer() {
  ClientOperation& operation = *operation_;
  std::int64_t at = operation.deadline;
  if (operation.may_retry) {
    ++operation.timers;
    std::int64_t wait = kUnscriptedRetryNs;
    if (operation.script == nullptr) {
      wait = std::max(kMinWaitNs, retry_.From(shared_.config.workload.retry_after_ns));
    } else if (const ScriptedRetry* const retry = ScriptedRetryOf(operation)) {
      wait = retry->after_ns;
    }
    at = std::min(at, shared_.now() + wait);
    if (ScriptedOperation* const recorded = Recorded()) recorded->retries.push_back({wait, node_});
  }
  Event event;
  event.kind = EventKind::kClientTimeout;
  event.node = static_cast<std::uint16_t>(number_);
  event.life = ++timer_;
  shared_.queue.Push(at, event);
}

bool Client::OnTimeout(const Event& event) {
  if (event.life != timer_ || !operation_) return false;
  const ClientOperation& operation = *operation_;
  if (shared_.now() >= operation.deadline) {
    Judge(Judgement::kGivenUp);
    Finish(operation.is_certainly_refused() ? OutcomeClass::kFail : OutcomeClass::kInfo, nullptr,
           NodeId());
    return true;
  }
  if (operation.script == nullptr) {
    if (go_on_.Below(2) == 0 && !Stays(context_, number_)) node_ = PickNode();
  } else if (const ScriptedRetry* const retry = ScriptedRetryOf(operation)) {
    node_ = retry->node;
  }
  if (is_serving()) node_ = MemberFor(operation.item.group, node_);
  if (ScriptedOperation* const recorded = Recorded()) recorded->retries.back().node = node_;
  shared_.operations.Add("retry");
  Attempt();
  return true;
}

void Client::Judge(Judgement how, Refusal refusal) {
  const DataRequest* const data = operation_->data();
  if (!is_serving() || data == nullptr) return;
  // The bound on the whole operation allows for split votes; a node's request timeout does not.
  const bool is_one_attempt = how == Judgement::kRefused || how == Judgement::kUnknown;
  const GroupId group = operation_->item.group;
  if (is_one_attempt && shared_.MayFail(group, operation_->begun)) return;
  shared_.edges.OnServed({.begun = operation_->begun,
                          .ended = shared_.now(),
                          .bound = context_.serve_bound_ns,
                          .how = how,
                          .refusal = NameOf(refusal)},
                         [&] { return Render(shared_.recorder.at(*data->recorded)); });
}

void Client::OnResult(const service::Result& result, NodeId node) {
  const ClientOperation& operation = *operation_;
  const Outcome& outcome = result.outcome;
  const GroupId group = operation.item.group;
  shared_.trace.FoldAll(number_, static_cast<int>(outcome.kind), outcome.serial.value());
  if (outcome.standing && result.group == group)
    context_.directory.OnStanding(operation.name_space, group, *outcome.standing);
  if (outcome.kind == OutcomeKind::kNotApplied) return OnRefused(result, node);
  if (result.is_done()) {
    Judge(Judgement::kAnswered);
    // After a disk has lost synced data, a session may return the result of another request.
    const bool is_foreign = !shared_.has_ghost_state() && operation.call &&
                            !FitsCall(shared_.recorder.at(*operation.data()->recorded).call,
                                      std::get<TxnResult>(result.body));
    return Finish(is_foreign ? OutcomeClass::kInfo : OutcomeClass::kOk, &result, node);
  }
  const bool is_gone =
      outcome.refusal == Refusal::kNoSuchNamespace && shared_.catalogue.IsGone(group);
  const bool is_lost = result.failure == service::Failure::kResultLost;
  // Another attempt may still tell, as long as there is time.
  if (operation.may_retry && !is_gone && !is_lost) return;
  // A node whose implicit session was evicted cannot know what became of its writes.
  const bool is_evicted = shared_.serial.counts().refused > operation.sessions_refused;
  Judge(is_evicted || is_gone || is_lost ? Judgement::kNoMatter : Judgement::kUnknown);
  Finish(OutcomeClass::kInfo, &result, node);
}

void Client::OnRefused(const service::Result& result, NodeId node) {
  ClientOperation& operation = *operation_;
  const Refusal refusal = result.outcome.refusal;
  ++operation.refused;
  operation.last_refusal = ReasonOf(result);
  const bool is_busy = refusal == Refusal::kBusy;
  const bool by_design = IsRefusedByDesign(operation, result);
  // No other node would answer differently.
  const bool is_hopeless =
      (refusal == Refusal::kNoSuchNamespace && shared_.catalogue.IsGone(operation.item.group)) ||
      (refusal == Refusal::kTooBig && IsOversized(operation, shared_.config.cluster.options.kv));
  Judge(is_busy || is_hopeless || by_design ? Judgement::kNoMatter : Judgement::kRefused, refusal);
  if (IsFinalRefusal(operation, refusal)) return Finish(OutcomeClass::kFail, &result, node);
  if (is_hopeless || (by_design && is_serving()))
    return Finish(operation.is_certainly_refused() ? OutcomeClass::kFail : OutcomeClass::kInfo,
                  &result, node);
  // During the faults, half of the clients that may retry do. Afterwards all do.
  const bool goes_on =
      operation.script != nullptr
          ? std::ranges::count(operation.script->gives_up_at, operation.refused) == 0
          : go_on_.Below(2) == 0;
  if (ScriptedOperation* const recorded = Recorded(); recorded != nullptr && !goes_on)
    recorded->gives_up_at.push_back(operation.refused);
  if ((operation.may_retry && (goes_on || is_serving())) || !operation.is_certainly_refused())
    return;
  if (!is_serving() || !is_busy) return Finish(OutcomeClass::kFail, &result, node);
  // It was certainly not applied, so it may be sent once more.
  operation.may_retry = true;
  SetTimer();
  operation.may_retry = false;
}

void Client::Finish(OutcomeClass outcome, const service::Result* result, NodeId node) {
  const ClientOperation operation = *std::exchange(operation_, std::nullopt);
  const GroupId group = operation.item.group;
  ++timer_;
  if (!operation.call) {
    const ChangeMembers* const change =
        MemberChangeOf(std::get<service::Request>(operation.item.what));
    const std::size_t answered = operation.refused + (outcome == OutcomeClass::kOk ? 1 : 0);
    if (change != nullptr && answered == operation.attempts.size())
      shared_.fault_model.OnAnswered(*change);
    if (outcome == OutcomeClass::kOk) FinishManagement(operation, *result);
    return ScheduleTurn();
  }
  const OpId record = *operation.data()->recorded;
  Completion completion{.event = shared_.events,
                        .ns = shared_.now(),
                        .outcome = outcome,
                        .reply = {},
                        .serial = {},
                        .node = node};
  if (result != nullptr && result->outcome.refusal == Refusal::kNoSuchNamespace)
    context_.directory.OnDropped(operation.name_space, group);
  CountOutcome(operation, outcome, result);
  if (outcome == OutcomeClass::kOk) {
    completion.serial = result->outcome.serial;
    completion.eventual = !result->outcome.token.empty();
    completion.reply = ReplyOf(shared_.recorder.at(record).call, std::get<TxnResult>(result->body));
    if (Token shown; completion.eventual && Decode(result->outcome.token.bytes(), shown)) {
      Token& seen = seen_[group];
      if (shown.era > seen.era) seen = {shown.era, {}};
      if (shown.era == seen.era) seen.seen.Join(shown.seen);
    }
    if (workload_ && context_.directory.IsCurrent(operation.name_space, group))
      workload_->Learn(operation.name_space, *operation.call, completion.reply);
    shared_.operations.Add(CounterOf(*operation.call));
  }
  shared_.recorder.Complete(record, std::move(completion));
  shared_.serial.OnComplete(record, shared_.recorder.at(record));
  shared_.operations.Add(NameOf(outcome));
  if (shared_.trace.textual())
    shared_.trace.Say(ClientName(number_) + " ends " + Render(shared_.recorder.at(record)));
  ScheduleTurn();
}

void Client::CountOutcome(const ClientOperation& operation, OutcomeClass outcome,
                          const service::Result* result) {
  ClientStatistics::Request request{operation.name_space, operation.begun,
                                    std::holds_alternative<KeyTxn>(operation.call.value())};
  for (const auto& attempt : operation.attempts) request.nodes |= BitOf(attempt->node);
  if (outcome == OutcomeClass::kOk)
    return shared_.client_statistics.OnSuccess(request, shared_.now());
  const std::string_view reason = outcome == OutcomeClass::kInfo ? kUnknownOutcome
                                  : result != nullptr            ? ReasonOf(*result)
                                                                 : operation.last_refusal;
  shared_.client_statistics.OnFailure(request, shared_.now(), reason);
}

void Client::FinishManagement(const ClientOperation& operation, const service::Result& result) {
  Directory& directory = context_.directory;
  const GroupId group = operation.item.group;
  shared_.edges.OnCatalogueReply(!std::holds_alternative<std::monostate>(result.body));
  if (const auto* const quota = std::get_if<QuotaReply>(&result.body);
      quota != nullptr && quota->set)
    shared_.operations.Add("quota_set");
  if (const auto* const reply = std::get_if<SwitchReply>(&result.body)) {
    directory.OnStanding(operation.name_space, group, StandingOf(reply->now));
    // A client that wants a certain mode tries again once it has learned of a later epoch.
    if (operation.wanted_mode && reply->status == SwitchStatus::kOtherEpoch &&
        directory.StandingOf(operation.name_space).epoch != operation.epoch) {
      ScriptedOperation again;
      again.node = node_;
      again.name_space = operation.name_space;
      const auto& sent =
          std::get<service::SwitchNamespace>(std::get<service::Request>(operation.item.what));
      again.what = ScriptedSwitch{{sent.absent.begin(), sent.absent.end()}, sent.force};
      return Issue(again, operation.wanted_mode);
    }
    return SendAndForget(node_, {group, service::InspectNamespace{group}});
  }
  const auto* const reply = std::get_if<CatalogueReply>(&result.body);
  if (reply == nullptr) return;
  if (shared_.has_ghost_state()) {
    const auto& change =
        std::get<service::ChangeCatalogue>(std::get<service::Request>(operation.item.what));
    shared_.catalogue.OnReply({.command = EncodeCatalogueCommand(change.command),
                               .shown = operation.shown,
                               .serial = result.outcome.serial,
                               .reply = *reply});
  }
  const CatalogueStatus status = reply->status;
  if (status == CatalogueStatus::kMembersChanged) shared_.operations.Add("members_changed");
  if (status == CatalogueStatus::kDropped) shared_.operations.Add("namespace_dropped");
  if (status == CatalogueStatus::kDropped || status == CatalogueStatus::kNotFound)
    directory.OnDropped(operation.name_space, reply->number);
  if (status != CatalogueStatus::kCreated && status != CatalogueStatus::kExists) return;
  directory.OnCreated(operation.name_space, reply->number);
  shared_.operations.Add("namespace");
  // As a node does when a request names a namespace that it does not know yet.
  const NodeId other(node_.value() % static_cast<std::uint32_t>(shared_.nodes) + 1);
  SendAndForget(other, {kSystemGroup, service::AwaitCatalogue{}});
}

}  // namespace quorate::sim
