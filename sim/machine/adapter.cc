#include "sim/machine/adapter.h"

#include <algorithm>

#include "engine/rows/row.h"
#include "engine/service/host_view.h"
#include "sim/machine/resp_adapter.h"
#include "sim/protocols/lock_port.h"

namespace quorate::sim {
namespace {

// In the history, clients that send pipelines are numbered from here.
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

// What a Redis session makes of the same commands below cluster version 8.
void FitToVersion7(ConnectionRequest& request) {
  using enum ConnectionRequest::Kind;
  Txn txn = DecodedTxn(request.txn);
  const TxnSummary summary = Summarize(txn);
  if ((request.kind != kExecute && request.kind != kExecuteWatched) || !summary.needs_version8())
    return;
  const bool is_procedure = summary.writes && summary.has_new_operation;
  const auto fit = [is_procedure](TxnOp& op) {
    if (is_procedure && std::holds_alternative<CountOp>(op)) op = GetOp{"s"};
    std::visit(
        [](auto& one) {
          if constexpr (requires { one.needs_string; }) one.needs_string = false;
        },
        op);
  };
  std::ranges::for_each(txn.then, fit);
  std::ranges::for_each(txn.otherwise, fit);
  request.txn = EncodeTxn(txn);
  if (is_procedure) request.kind = request.uses_watches() ? kProcedureWatched : kProcedure;
}

service::Request ServiceRequestOf(SubmittedRequest& submitted, SimulatedThread& thread) {
  const ConnectionRequest& request = submitted.request;
  const Txn txn = DecodedTxn(request.txn);
  const Duration span{request.span_ns};
  switch (request.kind) {
    case ConnectionRequest::Kind::kExecute:
    case ConnectionRequest::Kind::kExecuteWatched:
      return service::Execute{.txn = OwnedTxn(txn), .uses_watches = request.uses_watches()};
    case ConnectionRequest::Kind::kWatch:
      return service::Watch{ShapeOf(txn).keys};
    case ConnectionRequest::Kind::kUnwatch:
      return service::Unwatch{};
    case ConnectionRequest::Kind::kWait:
      return service::AwaitReplicas{request.count,
                                    span == Duration() ? std::nullopt : std::optional(span)};
    case ConnectionRequest::Kind::kRead:
      return service::Execute{.txn = OwnedTxn(txn),
                              .consistency = ConsistencyOf(request.level),
                              .max_lag = span,
                              .at_least = submitted.at_least,
                              .shows_versions = true};
    case ConnectionRequest::Kind::kWrite:
      return service::Execute{.txn = OwnedTxn(txn),
                              .at_least = submitted.at_least,
                              .copies = Copies(static_cast<std::uint16_t>(request.count)),
                              .request_id = submitted.id,
                              .shows_versions = true};
    case ConnectionRequest::Kind::kProcedure:
    case ConnectionRequest::Kind::kProcedureWatched: {
      const auto procedure = std::make_shared<TxnProcedure>(request, thread);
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
      options_(options),
      service_(options, LimitsOf(shared.config.cluster.service)) {}

Adapter::~Adapter() = default;

void Adapter::Attach(const Host& host, const MapStore& map) {
  host_ = &host;
  map_ = &map;
  service_.Attach(host);
  protocols_.view = ViewOf(host, protocols_.now);
  streams_.Attach(host, map);
  if (shared_.lock_clients != nullptr) locks_ = LockPort::Make(protocols_, service_, wire_);
}

void Adapter::Detach() {
  locks_.reset();
  resp_.reset();
}

void Adapter::OpenResp(LinkTable& links, Now now) {
  resp_ = std::make_unique<RespAdapter>(
      shared_, wire_,
      RespAdapter::Process{node_, options_, service_, *host_, links, thread_.elapsed}, now);
}

std::uint64_t Adapter::ClusterTimeMs(Now now) const {
  return MillisOf(host_->replica().clock().DateAt(now));
}

Duration Adapter::TtlOf(GroupId group, std::optional<std::string_view> key, Now now) const {
  constexpr std::uint64_t kMaxMs = std::uint64_t{1} << 40;
  const StateMachine* const state = host_->machine(group);
  if (state == nullptr) return {};
  std::uint64_t expiry_ms = state->next_expiry_ms();
  if (key) {
    const auto stored = map_->Get(state->space(), Table::kRow, *key);
    RowView row;
    if (!stored.ok() || !DecodeRow(stored->value_or(""), row) || row.tombstone()) return {};
    expiry_ms = row.expiry_ms;
  }
  return Milliseconds(static_cast<std::int64_t>(
      std::min(expiry_ms - std::min(expiry_ms, ClusterTimeMs(now)), kMaxMs)));
}

std::vector<service::ConnectionId> Adapter::Advance(Now now) {
  const std::uint64_t now_ms = ClusterTimeMs(now);
  for (const auto& [socket, link] : links_) {
    if (link.pending.empty()) continue;
    const std::uint32_t id = socket;
    shared_.WatchConnections([&](ConnectionCheck& check) { check.OnClusterTime(id, now_ms); });
  }
  streams_.OnClusterTime(now_ms);
  shared_.is_in_service = true;
  service_.Advance(now);
  shared_.is_in_service = false;
  std::vector<service::ConnectionId> ready = service_.TakeReady();
  for (const service::ConnectionId id : ready) {
    for (auto& [socket, link] : links_)
      link.may_have_result |= link.translation->page_connection().value_or(link.id) == id;
  }
  return ready;
}

// ---- connections ---------------------------------------------------------------------------------------

void Adapter::Receive(ClientCall call) {
  Socket& socket = *call.socket;
  if (call.number != socket.calls_received++) Reset(socket);
  if (socket.is_reset) return;
  if (auto* const request = std::get_if<RespRequest>(&call.items.front().what))
    return resp_->Receive(call.socket, std::move(request->bytes));
  const auto [found, is_new] = links_.try_emplace(socket.id);
  Link& link = found->second;
  if (is_new) {
    link = {.socket = call.socket, .id = service_.Open(), .last_result_at = shared_.now()};
    link.translation = Translation::Open(protocols_, service_, link.id, socket.reader->client);
  }
  if (socket.is_pipelined) streams_.Resume(*socket.reader);
  for (ClientRequestItem& item : call.items) {
    if (const auto* const watch = std::get_if<ScriptedWatch>(&item.what)) {
      streams_.Submit(*socket.reader, item.group, *watch);
    } else {
      link.unsubmitted.push_back(std::move(item));
    }
  }
}

void Adapter::Close(std::uint32_t socket) {
  const Link link = std::move(links_.extract(socket).mapped());
  service_.Close(link.id);
  shared_.WatchConnections([&](ConnectionCheck& check) { check.OnClosed(socket); });
  if (!link.socket->is_pipelined) return;
  const Reader& reader = *link.socket->reader;
  streams_.Close(reader);
  if (shared_.trace.textual()) shared_.trace.Say(ClientName(reader.client) + " is disconnected");
}

void Adapter::Reset(Socket& socket) {
  socket.is_reset = true;
  if (links_.contains(socket.id)) Close(socket.id);
  if (resp_) resp_->Close(socket.id);
}

void Adapter::ResetAll() {
  while (!links_.empty()) Reset(*links_.begin()->second.socket);
  if (resp_) resp_->ResetAll();
  locks_.reset();
}

void Adapter::WindDown(Socket& socket, Now now) {
  const auto link = links_.find(socket.id);
  if (link == links_.end()) return Reset(socket);
  socket.calls_received = std::max(socket.calls_received, socket.calls_sent);
  link->second.unsubmitted.clear();
  service_.LimitWaits(link->second.id, Milliseconds(50), now.mono);
}

bool Adapter::Drain(std::int64_t since, std::int64_t bound_ns) {
  bool is_drained = true;
  for (auto next = links_.begin(); next != links_.end();) {
    const Link& link = (next++)->second;
    Socket& socket = *link.socket;
    // A pipeline whose requests time out one after the other is not awaited to its end.
    if (socket.is_pipelined &&
        (link.is_idle() || link.last_result_at > since + options_.request_timeout.ns)) {
      Reset(socket);
    } else if (!link.is_idle() && shared_.now() > std::max(since, link.last_result_at) + bound_ns) {
      shared_.WatchConnections([&](ConnectionCheck& check) { check.OnStalled(socket.id); });
      Reset(socket);
    } else {
      is_drained &= link.is_idle();
    }
  }
  return is_drained;
}

bool Adapter::Link::waits_for_replicas() const {
  return std::ranges::count(pending, ConnectionRequest::Kind::kWait, &Pending::form) > 0;
}

std::int64_t Adapter::ReadsAt(const Link& link) {
  const Reader& reader = *link.socket->reader;
  if (reader.slow_every_ns == 0) return reader.slow_until;
  return std::min(reader.slow_until, link.last_result_at + reader.slow_every_ns);
}

// A range that is being read in pages has left the service's connection, which would take one request too many.
bool Adapter::IsFull(const Link& link) const {
  return service_.connection(link.id).is_full() || link.translation->page_connection();
}

bool Adapter::HasWork() const {
  if (const std::optional<std::int64_t> at = streams_.NextRead(); at && *at <= shared_.now())
    return true;
  if (running_ && running_->due <= shared_.now()) return true;
  if (resp_ && resp_->HasWork(has_stepped_)) return true;
  return service_.HasWork() || std::any_of(links_.begin(), links_.end(), [this](const auto& one) {
           const Link& link = one.second;
           return (!link.unsubmitted.empty() && !IsFull(link)) ||
                  (link.may_have_result && ReadsAt(link) <= shared_.now()) ||
                  (has_stepped_ && link.waits_for_replicas());
         });
}

MonoTime Adapter::NextWakeup() const {
  return std::min({service_.NextWakeup(), resp_ ? resp_->NextTimer() : kNever,
                   locks_ ? locks_->NextTimer() : kNever});
}

std::optional<std::int64_t> Adapter::NextRead() const {
  std::optional<std::int64_t> next = streams_.NextRead();
  if (next && *next <= shared_.now()) next.reset();
  if (running_ && running_->due > shared_.now())
    next = std::min(next.value_or(running_->due), running_->due);
  for (const auto& [socket, link] : links_) {
    if (!link.may_have_result) continue;
    const std::int64_t at = ReadsAt(link);
    if (at > shared_.now()) next = std::min(next.value_or(at), at);
  }
  return next;
}

// ---- an iteration --------------------------------------------------------------------------------------

std::vector<ClientRequest> Adapter::Iterate(Now now) {
  has_stepped_ = false;
  protocols_.now = now;
  ContinueRound(now);
  const std::vector<service::ConnectionId> ready = Advance(now);
  if (resp_) resp_->Iterate(now, ready, service_.watches().TakeReady());
  const std::vector<service::StreamId> streams = service_.watches().TakeReady();
  if (locks_) locks_->Iterate(ready, streams);
  streams_.Iterate(now.mono, streams);
  for (auto next = links_.begin(); next != links_.end();) {
    Link& link = (next++)->second;
    TakeResults(link, now);
    auto& items = link.unsubmitted;
    for (; !items.empty() && !IsFull(link); items.pop_front())
      Submit(link, std::move(items.front()), now);
    if (link.socket->is_abandoned && link.is_idle()) Close(link.socket->id);
  }
  std::vector<ClientRequest> requests = service_.TakeRequests(now);
  StartRound(now);
  CheckProgress();
  return requests;
}

void Adapter::StartRound(Now now) {
  std::shared_ptr<service::Round> round = service_.TakeRound(now);
  if (round == nullptr) return;
  round->BeforeHostSteps();
  if (resp_) {
    running_ = {std::move(round), nullptr, shared_.now(), shared_.now()};
    return;
  }
  const GroupId group = round->workspace().group();
  const auto run = std::make_shared<RoundRun>(
      RoundRun{node_.value(), round->id(), round->workspace().clock(), options_.kv});
  run->started_ms = ClusterTimeMs(now);
  run->committed = shared_.serial.committed(group);
  if (const ModeState& mode = host_->machine(group)->mode(); mode.mode == Mode::kStrong)
    run->era = mode.era;
  const Duration time = static_cast<TxnProcedure&>(*round->members().front().procedure).time();
  const std::int64_t reads_at = shared_.now() + std::min(time, service::Round::kTimeSlice).ns;
  running_ = {std::move(round), run, shared_.now(), reads_at};
}

// A round reads in a later iteration, so the replica may have changed since it began.
void Adapter::ContinueRound(Now now) {
  if (!running_ || running_->due > shared_.now()) return;
  RunningRound& running = *running_;
  if (!std::exchange(running.has_run, true)) {
    thread_.elapsed = {};
    shared_.is_in_service = true;
    running.round->Run(thread_);
    shared_.is_in_service = false;
    running.due = running.started_at + thread_.elapsed.ns;
    if (running.run == nullptr) {
      // Whole milliseconds: the length of a random value must not change the schedule.
      running.due -= thread_.elapsed.ns % Milliseconds(1).ns;
    } else {
      running.run->took = thread_.elapsed;
      for (const service::Round::Member& member : running.round->members())
        static_cast<TxnProcedure&>(*member.procedure).NoteRun(running.run, member);
      shared_.WatchConnections([&](ConnectionCheck& check) { check.OnRoundRun(running.run); });
    }
  }
  if (running.due > shared_.now()) return;
  service_.OnRoundRun(*running.round, now.mono);
  running_.reset();
}

void Adapter::TakeResults(Link& link, Now now) {
  Socket& socket = *link.socket;
  std::vector<service::Result> results;
  std::vector<service::Result> of_data;
  // The service has not buffered a range that was read in pages, so it is taken alone.
  const std::size_t max_results = link.translation->page_connection() ? 1 : SIZE_MAX;
  while (link.translation->is_within_run() ||
         (link.may_have_result && ReadsAt(link) <= shared_.now() && results.size() < max_results)) {
    const bool is_refused =
        !link.pending.empty() && link.pending.front().kind == Pending::Kind::kRefusedHere;
    std::optional<service::Result> result =
        is_refused ? service::NotApplied(Refusal::kWrongMode) : link.translation->TakeResult();
    link.may_have_result = result.has_value();
    if (!result) break;
    REQUIRE(!link.pending.empty());
    const Pending pending = link.pending.front();
    link.pending.pop_front();
    link.last_result_at = shared_.now();
    if (pending.kind == Pending::Kind::kData)
      NoteResult(link, pending.form, of_data.emplace_back(*result));
    results.push_back(*std::move(result));
  }
  if (!of_data.empty())
    shared_.WatchConnections(
        [&](ConnectionCheck& check) { check.OnResults(socket.id, of_data, now.mono); });
  if (socket.is_probe()) {
    socket.probe_results.insert(socket.probe_results.end(), results.begin(), results.end());
    return;
  }
  if (!results.empty())
    wire_.Send(ClientAnswer{link.socket, socket.answers_sent++, std::move(results)});
}

void Adapter::NoteResult(const Link& link, ConnectionRequest::Kind form,
                         const service::Result& result) {
  const Outcome& outcome = result.outcome;
  if (const auto* const txn = std::get_if<TxnResult>(&result.body); txn && outcome.token.empty())
    streams_.OnAcknowledged(result.group, txn->revision);
  if (!link.socket->is_pipelined) return;  // the client counts an operation once, over all attempts
  const std::uint32_t client = link.socket->reader->client;
  shared_.operations.Add(CounterOfOutcome(outcome.kind));
  if (result.is_done()) shared_.operations.Add(std::string("ok.") + NameOf(form));
  shared_.trace.FoldAll(client, static_cast<int>(outcome.kind), outcome.serial.value());
  if (shared_.trace.textual()) shared_.trace.Say(ClientName(client) + " takes " + Render(result));
}

void Adapter::Submit(Link& link, ClientRequestItem item, Now now) {
  if (link.pending.empty())
    link.last_result_at =
        std::max(link.last_result_at, shared_.now() - link.socket->reader->slow_every_ns);
  if (auto* const data = std::get_if<DataRequest>(&item.what))
    return SubmitData(link, item.group, std::move(*data), now);
  link.translation->Submit(std::get<service::Request>(std::move(item.what)));
  link.pending.push_back({Pending::Kind::kManagement});
}

void Adapter::SubmitData(Link& link, GroupId group, DataRequest data, Now now) {
  const Socket& socket = *link.socket;
  const service::Scope scope{group, data.request.required_mode, data.request.reads_stale};
  // As a Redis client selects a namespace, and as a gRPC call names one.
  if (!socket.is_pipelined || !scope.required_mode) {
    service_.SetScope(link.id, scope);
  } else if (service_.Select(link.id, scope)) {
    link.pending.push_back({Pending::Kind::kRefusedHere});
    link.may_have_result = true;
    return;
  }
  if (host_->replica().cluster_version() < kClusterVersion8) FitToVersion7(data.request);
  SubmittedRequest submitted{.request = std::move(data.request),
                             .node = node_,
                             .group = group,
                             .at_least = std::move(data.at_least),
                             .timeout_at = now.mono + options_.request_timeout,
                             .earliest_ms = ClusterTimeMs(now),
                             .latest_ms = ClusterTimeMs(now),
                             .offset_ms = service::ClockOf(host_->replica(), now).offset_ms,
                             .id = data.id,
                             .is_clock_verified = host_->replica().clock().verified()};
  if (socket.is_probe()) {
    if (shared_.trace.textual()) shared_.trace.Say("a probe submits to " + Render(submitted));
  } else if (!data.recorded) {
    if (shared_.trace.textual())
      shared_.trace.Say(ClientName(socket.reader->client) + " submits to " + Render(submitted));
    // ConnectionCheck checks a pipeline.
    RecordUnknownWrite(shared_, kFirstConnectionInHistory + socket.reader->client, group,
                       submitted.request.txn);
  }
  link.translation->Submit(ServiceRequestOf(submitted, thread_));
  link.pending.push_back({Pending::Kind::kData, submitted.request.kind});
  shared_.WatchConnections(
      [&](ConnectionCheck& check) { check.OnSubmitted(socket.id, std::move(submitted)); });
}

void Adapter::CheckProgress() {
  if (service_.HasWork() || service_.requests_in_flight() > 0 || service_.NextWakeup() != kNever)
    return;
  for (const auto& one : links_) {
    const Link& link = one.second;
    // A wait for replicas may have no timeout.
    if (link.may_have_result || link.pending.empty() ||
        link.pending.front().form == ConnectionRequest::Kind::kWait)
      continue;
    shared_.WatchConnections([&](ConnectionCheck& check) { check.OnStalled(one.first); });
  }
}

}  // namespace quorate::sim
