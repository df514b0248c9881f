#include "sim/world/connections.h"

#include <algorithm>

#include "sim/history/reference_model.h"
#include "sim/world/sim_clock.h"

namespace quorate::sim {
namespace {

// A client whose socket is this full drops further requests.
constexpr std::size_t kMaxUnsent = 64;

}  // namespace

Connections::Connections(Shared& shared, const std::vector<std::unique_ptr<Machine>>& machines,
                         const Clients& clients)
    : shared_(shared), machines_(machines), plain_(clients) {
  const RunConfig& config = shared.config;
  if (config.script) {
    for (const ScriptedOperation& operation : config.script->operations) {
      if (IsOfConnection(operation) && !operation.serving)
        clients_[operation.client].script.push_back(&operation);
    }
  } else {
    for (std::int64_t nth = 0; nth < config.workload.connections.clients; ++nth) {
      const auto number =
          static_cast<std::uint32_t>(Clients::EndpointsOf(config) + static_cast<std::size_t>(nth));
      clients_[number].workload.emplace(config, shared.seed, nth, number);
    }
  }
  for (auto& [number, client] : clients_) client.socket.client = number;
}

void Connections::Start() {
  for (auto& [number, client] : clients_) ScheduleTurn(client);
}

void Connections::ScheduleTurn(Client& client) {
  if (!client.workload && client.script.empty()) return;
  Event event;
  event.kind = EventKind::kConnectionTurn;
  event.node = static_cast<std::uint16_t>(client.socket.client);
  const std::int64_t now = shared_.now();
  shared_.queue.Push(client.workload ? client.workload->NextTurnAfter(now)
                                     : std::max(client.script.front()->at_ns, now),
                     event);
}

bool Connections::OnEvent(const Event& event) {
  if (is_holding_) return false;
  Client& client = clients_.at(event.node);
  Socket& socket = client.socket;
  for (; !client.script.empty() && client.script.front()->at_ns <= shared_.now();
       client.script.pop_front())
    Perform(socket, *client.script.front());
  if (client.workload) {
    if (socket.adapter == nullptr) client.workload->OnDisconnected();
    const HistoryState none;
    const auto history_of = [&](std::size_t name_space) -> const HistoryState& {
      const ReferenceModel* const model =
          shared_.serial.model(plain_.GroupOf(name_space).value_or(kDefaultNamespace));
      return model == nullptr ? none : model->history().now();
    };
    for (const ScriptedOperation& operation :
         client.workload->Turn(shared_.now(), SimClock().At(shared_.now()).wall, history_of)) {
      if (shared_.recording != nullptr) shared_.recording->operations.push_back(operation);
      Perform(socket, operation);
    }
  }
  if (socket.adapter != nullptr) MachineOf(socket.node).ScheduleService();
  ScheduleTurn(client);
  return true;
}

void Connections::Perform(Socket& socket, const ScriptedOperation& operation) {
  if (std::holds_alternative<ScriptedClose>(operation.what)) return Close(socket);
  if (const auto* const slow = std::get_if<ScriptedSlowReading>(&operation.what)) {
    socket.slow_until = shared_.now() + slow->for_ns;
    socket.slow_every_ns = slow->every_ns;
    return;
  }
  if (socket.node != operation.node) Close(socket);
  Machine& machine = MachineOf(operation.node);
  if (!machine.serving() || socket.unsent.size() >= kMaxUnsent) return;
  if (socket.adapter == nullptr) machine.adapter().Connect(socket);
  WatchStreams& streams = machine.adapter().streams();
  streams.Resume(socket);
  const GroupId group = plain_.GroupOf(operation.name_space).value_or(kDefaultNamespace);
  if (const auto* const watch = std::get_if<ScriptedWatch>(&operation.what))
    return streams.Submit(socket, group, *watch);
  socket.unsent.emplace_back(group, std::get<ConnectionRequest>(operation.what));
}

void Connections::Close(Socket& socket) {
  if (socket.adapter == nullptr) return;
  socket.adapter->Close(socket);
  MachineOf(socket.node).ScheduleService();
}

void Connections::Hold(const std::vector<NodeId>& core) {
  is_holding_ = true;
  for (auto& [number, client] : clients_) {
    Socket& socket = client.socket;
    if (std::find(core.begin(), core.end(), socket.node) == core.end()) Close(socket);
    if (socket.adapter == nullptr) continue;
    socket.adapter->WindDown(socket, MachineOf(socket.node).now());
    MachineOf(socket.node).ScheduleService();
  }
}

bool Connections::Drain(std::int64_t operation_ns) {
  const std::int64_t since = *(draining_since_ = draining_since_.value_or(shared_.now()));
  const std::int64_t timeout_ns = shared_.config.cluster.options.request_timeout.ns;
  // A read may wait for later reads to time out, be retried for one timeout, and then time out itself.
  const std::int64_t bound_ns = 5 * timeout_ns + 4 * operation_ns;
  bool is_drained = true;
  for (auto& one : clients_) {
    Socket& socket = one.second.socket;
    if (socket.adapter == nullptr) continue;
    // A pipeline whose requests time out one after the other is not awaited to its end.
    if (socket.adapter->IsIdle(socket) || socket.last_result_at > since + timeout_ns) {
      Close(socket);
    } else if (shared_.now() > std::max(since, socket.last_result_at) + bound_ns) {
      shared_.WatchConnections([&](ConnectionCheck& check) { check.OnStalled(socket.client); });
      Close(socket);
    } else {
      is_drained = false;
    }
  }
  return is_drained;
}

}  // namespace quorate::sim
