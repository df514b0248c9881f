#include "sim/world/adapter.h"

#include <algorithm>

#include "sim/world/txn_procedure.h"

namespace quorate::sim {
namespace {

// In the history, connection clients are numbered from here.
constexpr std::uint64_t kFirstConnectionInHistory = 5'000;

service::Consistency ConsistencyOf(ConnectionRequest::Level level) {
  switch (level) {
    case ConnectionRequest::Level::kDefault:
      return service::Consistency::kDefault;
    case ConnectionRequest::Level::kLinearizable:
      return service::Consistency::kLinearizable;
    case ConnectionRequest::Level::kQuorum:
      return service::Consistency::kQuorum;
    case ConnectionRequest::Level::kLocal:
      return service::Consistency::kLocal;
  }
  UNREACHABLE("closed list");
}

service::Request ServiceRequestOf(SubmittedRequest& submitted) {
  const ConnectionRequest& request = submitted.request;
  const Txn txn = DecodedTxn(request.txn);
  const Duration span{request.span_ns};
  switch (request.kind) {
    case ConnectionRequest::Kind::kExecute:
      return service::Execute{request.txn, false};
    case ConnectionRequest::Kind::kExecuteWatched:
      return service::Execute{request.txn, true};
    case ConnectionRequest::Kind::kWatch:
      return service::Watch{ShapeOf(txn).keys};
    case ConnectionRequest::Kind::kUnwatch:
      return service::Unwatch{};
    case ConnectionRequest::Kind::kWait:
      return service::AwaitReplicas{request.count,
                                    span == Duration() ? std::nullopt : std::optional(span)};
    case ConnectionRequest::Kind::kRead:
      return service::Read{*AsQuery(txn), ConsistencyOf(request.level), span, submitted.at_least};
    case ConnectionRequest::Kind::kWrite:
      return service::Write{*AsCommand(txn), Copies(static_cast<std::uint16_t>(request.count))};
    case ConnectionRequest::Kind::kProcedure:
    case ConnectionRequest::Kind::kProcedureWatched: {
      const auto procedure = std::make_shared<TxnProcedure>(request);
      submitted.last_run = [procedure] {
        return std::pair(procedure->last_run().get(), procedure->place());
      };
      return service::RunProcedure{procedure, request.uses_watches()};
    }
  }
  UNREACHABLE("closed list");
}

const char* CounterOfOutcome(OutcomeKind kind) {
  if (kind == OutcomeKind::kDone) return NameOf(OutcomeClass::kOk);
  return NameOf(kind == OutcomeKind::kUnknown ? OutcomeClass::kInfo : OutcomeClass::kFail);
}

}  // namespace

Adapter::Adapter(Shared& shared, Wire& wire, NodeId node, const Options& options)
    : shared_(shared),
      wire_(wire),
      node_(node),
      request_timeout_(options.request_timeout),
      limits_(options.kv),
      service_(options, LimitsOf(shared.config.cluster.service)) {}

void Adapter::Attach(const Host& host, const MapStore& map) {
  host_ = &host;
  service_.Attach(host);
  streams_.Attach(host, map);
}

std::uint64_t Adapter::ClusterTimeMs(Now now) const {
  return MillisOf(host_->replica().clock().DateAt(now));
}

void Adapter::TellClusterTime(Now now) {
  for (const auto& one : links_)
    shared_.WatchConnections(
        [&](ConnectionCheck& check) { check.OnClusterTime(one.first, ClusterTimeMs(now)); });
}

void Adapter::Advance(Now now) {
  TellClusterTime(now);
  streams_.OnClusterTime(ClusterTimeMs(now));
  shared_.is_in_service = true;
  service_.Advance(now);
  shared_.is_in_service = false;
  CollectReady();
}

void Adapter::CollectReady() {
  for (const service::ConnectionId id : service_.TakeReady()) {
    for (auto& [client, link] : links_) link.may_have_result |= link.id == id;
    auto call = calls_.extract(id);
    if (call.empty()) continue;
    std::optional<service::Result> result = service_.TakeResult(id);
    REQUIRE(result.has_value());
    service_.Close(id);
    call.mapped().outcome = std::move(result->outcome);
    wire_.Send(call.mapped());
  }
}

// ---- plain clients -------------------------------------------------------------------------------------

std::vector<ClientRequest> Adapter::Accept(const ClientCall& call, Now now) {
  const service::ConnectionId id = service_.Open();
  calls_[id] = {call.client, call.operation, call.attempt, node_, {}};
  service_.Submit(id, service::Passthrough{call.request});
  TellClusterTime(now);
  std::vector<ClientRequest> requests = service_.TakeRequests(now);
  const auto own = std::find_if(requests.rbegin(), requests.rend(), [&call](ClientRequest sent) {
    sent.id = call.request.id;
    return sent == call.request;
  });
  REQUIRE(own != requests.rend());
  plain_requests_.insert(own->id);
  return requests;
}

void Adapter::OnAnswer(RequestId request, const Outcome& outcome, Now now) {
  service_.Answer(request, outcome);
  if (plain_requests_.erase(request) > 0) Advance(now);
}

// ---- connection clients --------------------------------------------------------------------------------

void Adapter::Connect(Socket& socket) {
  REQUIRE(socket.adapter == nullptr);
  socket.adapter = this;
  socket.node = node_;
  links_[socket.client] = {&socket, service_.Open()};
}

void Adapter::Close(Socket& socket) {
  service_.Close(links_.at(socket.client).id);
  links_.erase(socket.client);
  streams_.Close(socket);
  socket.adapter = nullptr;
  socket.unsent.clear();
  shared_.WatchConnections([&](ConnectionCheck& check) { check.OnClosed(socket.client); });
  if (shared_.trace.textual()) shared_.trace.Say(ClientName(socket.client) + " is disconnected");
}

void Adapter::CloseAll() {
  while (!links_.empty()) Close(*links_.begin()->second.socket);
}

void Adapter::WindDown(Socket& socket, Now now) {
  socket.unsent.clear();
  socket.slow_until = 0;
  service_.LimitWaits(links_.at(socket.client).id, Milliseconds(50), now.mono);
}

std::int64_t Adapter::ReadsAt(const Socket& socket) const {
  if (socket.slow_every_ns == 0) return socket.slow_until;
  return std::min(socket.slow_until, socket.last_result_at + socket.slow_every_ns);
}

bool Adapter::HasWork() const {
  if (const std::optional<std::int64_t> at = streams_.NextRead(); at && *at <= shared_.now())
    return true;
  return service_.HasWork() || std::any_of(links_.begin(), links_.end(), [this](const auto& one) {
           const Link& link = one.second;
           const bool may_submit =
               !link.socket->unsent.empty() && !service_.connection(link.id).is_full();
           return may_submit || (link.may_have_result && ReadsAt(*link.socket) <= shared_.now()) ||
                  (has_stepped_ &&
                   std::ranges::count(link.pending, ConnectionRequest::Kind::kWait) > 0);
         });
}

std::optional<std::int64_t> Adapter::NextRead() const {
  std::optional<std::int64_t> next = streams_.NextRead();
  if (next && *next <= shared_.now()) next.reset();
  for (const auto& [client, link] : links_) {
    const std::int64_t at = ReadsAt(*link.socket);
    if (link.may_have_result && at > shared_.now()) next = std::min(next.value_or(at), at);
  }
  return next;
}

std::vector<ClientRequest> Adapter::Iterate(Now now) {
  has_stepped_ = false;
  RunRounds();
  Advance(now);
  streams_.Iterate(now.mono);
  for (auto& [client, link] : links_) {
    TakeResults(link, now);
    auto& unsent = link.socket->unsent;
    for (; !unsent.empty() && !service_.connection(link.id).is_full(); unsent.pop_front())
      Submit(link, unsent.front().first, unsent.front().second, now);
  }
  std::vector<ClientRequest> requests = service_.TakeRequests(now);
  CheckProgress();
  return requests;
}

// They were started in an earlier iteration, so the replica may have changed since.
void Adapter::RunRounds() {
  for (const std::shared_ptr<service::Round>& round : service_.TakeRounds()) {
    service::InlineEnvironment environment;
    round->Run(environment);
    const auto run = std::make_shared<RoundRun>(
        RoundRun{node_.value(), round->id(), round->workspace().clock(), limits_});
    for (const service::Round::Member& member : round->members())
      static_cast<TxnProcedure&>(*member.procedure).NoteRun(run, member);
    shared_.WatchConnections([&](ConnectionCheck& check) { check.OnRoundRun(run); });
    service_.OnRoundRun(*round);
  }
}

void Adapter::TakeResults(Link& link, Now now) {
  Socket& socket = *link.socket;
  std::vector<service::Result> results;
  while (link.may_have_result && ReadsAt(socket) <= shared_.now()) {
    std::optional<service::Result> result = service_.TakeResult(link.id);
    link.may_have_result = result.has_value();
    if (!result) break;
    REQUIRE(!link.pending.empty());
    const ConnectionRequest::Kind kind = link.pending.front();
    link.pending.pop_front();
    socket.last_result_at = shared_.now();
    const Outcome& outcome = result->outcome;
    shared_.operations.Add(CounterOfOutcome(outcome.kind));
    if (result->is_done()) shared_.operations.Add(std::string("ok.") + NameOf(kind));
    if (result->is_done() && kind == ConnectionRequest::Kind::kRead)
      Decode(outcome.token.bytes(), socket.tokens[result->group]);
    if (const auto* const txn = std::get_if<TxnResult>(&result->body); txn && outcome.token.empty())
      streams_.OnAcknowledged(result->group, txn->revision);
    shared_.trace.FoldAll(socket.client, static_cast<int>(outcome.kind), outcome.serial.value());
    if (shared_.trace.textual())
      shared_.trace.Say(ClientName(socket.client) + " takes " + Render(*result));
    results.push_back(*std::move(result));
  }
  if (results.empty()) return;
  shared_.WatchConnections(
      [&](ConnectionCheck& check) { check.OnResults(socket.client, results, now.mono); });
}

void Adapter::Submit(Link& link, GroupId group, const ConnectionRequest& request, Now now) {
  // A real client would get an error for the mode that it requires, and not send the request.
  if (service_.Select(link.id, {group, request.required_mode, request.reads_stale})) return;
  const Socket& socket = *link.socket;
  SubmittedRequest submitted{
      .request = request,
      .node = node_,
      .group = group,
      .is_below_version3 = host_->replica().cluster_version() < kClusterVersion3,
      .timeout_at = now.mono + request_timeout_,
      .earliest_ms = ClusterTimeMs(now),
      .latest_ms = ClusterTimeMs(now)};
  if (request.at_least && socket.tokens.contains(group))
    submitted.at_least = socket.tokens.at(group);
  if (shared_.trace.textual())
    shared_.trace.Say(ClientName(socket.client) + " submits to " + Render(submitted));
  service_.Submit(link.id, ServiceRequestOf(submitted));
  link.pending.push_back(request.kind);
  RecordWrite(socket, group, request);
  shared_.WatchConnections(
      [&](ConnectionCheck& check) { check.OnSubmitted(socket.client, std::move(submitted)); });
}

// The checks of the plain clients' history only have to know that it may take effect.
void Adapter::RecordWrite(const Socket& socket, GroupId group, const ConnectionRequest& request) {
  if (!ShapeOf(DecodedTxn(request.txn)).writes) return;
  Invocation invocation;
  invocation.event = shared_.events;
  invocation.ns = shared_.now();
  invocation.client = kFirstConnectionInHistory + socket.client;
  invocation.group = group;
  invocation.call = Command(BatchOfOne(request.txn));
  Completion unknown;
  unknown.event = shared_.events;
  unknown.ns = shared_.now();
  shared_.recorder.Complete(shared_.recorder.Invoke(std::move(invocation)), std::move(unknown));
}

void Adapter::CheckProgress() {
  if (service_.HasWork() || service_.requests_in_flight() > 0 || service_.NextWakeup() != kNever)
    return;
  for (const auto& one : links_) {
    const Link& link = one.second;
    // A wait for replicas may have no timeout.
    if (link.may_have_result ||
        (!link.pending.empty() && link.pending.front() == ConnectionRequest::Kind::kWait))
      continue;
    shared_.WatchConnections([&](ConnectionCheck& check) { check.OnStalled(one.first); });
  }
}

}  // namespace quorate::sim
