#include "sim/machine/resp_adapter.h"

#include <algorithm>
#include <utility>

#include "sim/programs/monitor/program_monitor.h"

namespace quorate::sim {

RespAdapter::RespAdapter(const Shared& shared, Wire& wire, const Process& process, Now now)
    : monitor_(*shared.program_monitor),
      wire_(wire),
      links_(process.links),
      now_(now),
      view_(ViewOf(process.host, now_)),
      context_{settings_, members_, now_, process.service, *view_},
      sessions_{ScanCursors(process.node, now.wall)} {
  constexpr std::uint16_t kPeerPort = 7101;
  for (const NodeId node : FirstMembers(shared.config))
    members_[node] = {NodeName(node), kPeerPort};
  settings_.node = process.node;
  settings_.engine = process.options;
  context_.step_clock = &process.step_clock;
  sessions_.stats.started = now.mono;
  sessions_.caches.send = [this](NodeId to, std::string bytes) {
    return SendNotice(to, std::move(bytes));
  };
}

std::size_t RespAdapter::SendNotice(NodeId to, std::string bytes) {
  const PeerMessage notice{kEveryGroup, AdapterNotice{Payload(std::move(bytes))}};
  std::size_t sent = 0;
  for (const auto& [peer, link] : links_.links()) {
    if (!link.up() || (to != NodeId() && to != peer)) continue;
    std::optional<BatchFrame> frame = links_.Pack({peer, link.session(), {notice}});
    if (!frame) continue;
    wire_.Send(Frame(*std::move(frame)));
    ++sent;
  }
  return sent;
}

void RespAdapter::Receive(const std::shared_ptr<Socket>& socket, std::string request) {
  if (socket->is_etcd) {
    settings_.etcd_namespace = view_->NameOf(kDefaultNamespace);
    if (!etcd_) etcd_ = EtcdServer::Make(context_, wire_);
    return etcd_->Receive(socket, std::move(request));
  }
  Connection& connection = connections_[socket->id];
  connection.socket = socket;
  connection.request = std::move(request);
  connection.is_busy = true;
}

std::optional<RespAnswer> RespAdapter::RunNow(const std::shared_ptr<Socket>& socket,
                                              std::string request, Now now) {
  now_ = now;
  Receive(socket, std::move(request));
  return Advance(connections_.at(socket->id));
}

void RespAdapter::Close(std::uint32_t socket) {
  connections_.erase(socket);
  if (etcd_) etcd_->Close(socket);
}

MonoTime RespAdapter::NextTimer() const {
  return std::min(sessions_.caches.NextTimer(), etcd_ ? etcd_->NextTimer() : kNever);
}

void RespAdapter::ResetAll() {
  if (etcd_) etcd_->ResetAll();
  for (const auto& [id, connection] : connections_) connection.socket->is_reset = true;
  connections_.clear();
}

bool RespAdapter::HasWork(bool has_stepped) const {
  return !sessions_.woken.empty() || !sessions_.killed.empty() ||
         std::ranges::any_of(connections_, [&](const auto& one) {
           return one.second.is_busy && (has_stepped || !one.second.request.empty());
         });
}

std::optional<RespAnswer> RespAdapter::Advance(Connection& connection) {
  if (!connection.session) {
    ++sessions_.stats.connections;
    connection.session.emplace(
        context_, sessions_,
        ClientName(connection.socket->reader->client) + ":" + std::to_string(connection.socket->id),
        connection.out);
  }
  Session& session = connection.session.value();
  if (!connection.request.empty()) {
    monitor_.OnCommand(connection.socket, session.connection().scope().group, connection.request);
    session.Receive(std::exchange(connection.request, {}));
  }
  do {
    connection.reply += std::exchange(connection.out, {});
    session.NoteUnsent(0, 0);
  } while (session.Resume());
  if (session.is_owed_a_reply() || session.waiting_bytes() > 0) return std::nullopt;
  connection.is_busy = false;
  monitor_.OnReply(*connection.socket, connection.reply);
  const GroupId group = session.connection().scope().group;
  const std::optional<StateSummary> state = view_->StateOf(group);
  return RespAnswer{std::exchange(connection.reply, {}), group, session.is_ending(),
                    state ? state->revision : Revision()};
}

void RespAdapter::Iterate(Now now, std::span<const service::ConnectionId> results,
                          std::span<const service::StreamId> watches) {
  now_ = now;
  if (etcd_) etcd_->Iterate(results, watches);
  if (sessions_.caches.NextTimer() <= now.mono) sessions_.caches.OnTimer(now.mono);
  sessions_.woken.clear();
  for (const service::ConnectionId killed : std::exchange(sessions_.killed, {})) {
    std::erase_if(connections_, [&](const auto& one) {
      const Connection& connection = one.second;
      if (!connection.session || connection.session->id() != killed) return false;
      connection.socket->is_reset = true;
      return true;
    });
  }
  for (auto& [id, connection] : connections_) {
    if (!connection.is_busy) continue;
    if (std::optional<RespAnswer> answer = Advance(connection))
      wire_.Send(ClientAnswer{connection.socket, 0, {}, *std::move(answer)});
  }
}

}  // namespace quorate::sim
