#include "sim/protocols/etcd_server.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "net/api/management.h"
#include "net/grpc/http2.h"
#include "sim/protocols/http1_gateway.h"

namespace quorate::sim {
namespace {

constexpr Duration kHistoryCheckInterval = Milliseconds(5);
constexpr Duration kMaxWaitForClusterVersion = Seconds(10);
constexpr Duration kHistoryRetryInterval = Milliseconds(200);

class SimulatedEtcdServer final : public EtcdServer {
 public:
  SimulatedEtcdServer(NodeContext& node, Wire& wire)
      : node_(node), wire_(wire), scheduler_(node, "") {}

  void Receive(const std::shared_ptr<Socket>& socket, std::string bytes) override {
    Connection& connection = connections_[socket->id];
    connection.socket = socket;
    connection.peer.address = ClientName(socket->reader->client);
    connection.has_ended |= bytes.empty();
    connection.arrived += bytes;
    connection.is_touched = true;
  }
  void Close(std::uint32_t socket) override { connections_.erase(socket); }
  void ResetAll() override {
    for (const auto& [id, connection] : connections_) connection.socket->is_reset = true;
    connections_.clear();
  }
  rpc::Scheduler* scheduler() override { return is_open_ ? &scheduler_ : nullptr; }

  MonoTime NextTimer() const override {
    if (std::ranges::none_of(connections_, [](const auto& one) { return one.second.is_touched; }))
      return scheduler_.NextTimer();
    return check_history_at_;
  }

  void Iterate(std::span<const service::ConnectionId> results,
               std::span<const service::StreamId> watches) override {
    if (AwaitsHistory()) return;
    for (auto& [id, connection] : connections_) Read(connection);
    scheduler_.OnResults(results);
    scheduler_.OnWatches(watches);
    scheduler_.Poll();
    scheduler_.RunWoken();
    for (auto next = connections_.begin(); next != connections_.end();) {
      Connection& connection = next->second;
      if (std::exchange(connection.is_touched, false)) Write(connection);
      connection.socket->is_reset |= connection.has_ended;
      next = connection.has_ended ? connections_.erase(next) : std::next(next);
    }
  }

 private:
  struct Connection final : rpc::Protocol::Owner {
    void Touch() override { is_touched = true; }

    std::shared_ptr<Socket> socket;
    rpc::Peer peer;
    std::string arrived;
    bool is_touched = false;
    bool has_ended = false;
    std::unique_ptr<rpc::Protocol> protocol;
  };

  // Once. If the namespace cannot have a history, the calls fail as they do on a node.
  bool AwaitsHistory() {
    if (is_open_) return false;
    const MonoTime now = node_.now.mono;
    const std::optional<StateSummary> state = node_.view.StateOf(kDefaultNamespace);
    const bool is_possible = state.has_value();  // a new cluster first has to elect a leader
    if (give_up_at_ == kNever) give_up_at_ = now + kMaxWaitForClusterVersion;
    is_open_ = (state && (state->standing.mode != Mode::kStrong || state->history() != nullptr)) ||
               (!is_possible && now >= give_up_at_);
    check_history_at_ = is_open_ ? MonoTime() : now + kHistoryCheckInterval;
    if (!is_open_ && (!is_possible || retry_history_at_ > now)) return true;
    if (configuring_) node_.service.Close(*configuring_);
    configuring_.reset();
    if (is_open_) return false;
    retry_history_at_ = now + kHistoryRetryInterval;
    configuring_ = node_.service.Open();
    node_.service.Submit(*configuring_, api::SetHistory(node_, kDefaultNamespace, {}).request);
    return true;
  }

  void Read(Connection& connection) {
    if (connection.protocol == nullptr && connection.arrived.size() >= rpc::kHttp2Prefix.size()) {
      // Anything but HTTP, such as TLS, ends the connection as a bad HTTP/2 preface.
      const char first = connection.arrived.front();
      const bool is_http1 =
          first >= 'A' && first <= 'Z' && !connection.arrived.starts_with(rpc::kHttp2Prefix);
      connection.protocol = is_http1 ? MakeHttp1(scheduler_, connection.peer, connection)
                                     : rpc::MakeHttp2(scheduler_, connection.peer, connection);
    }
    if (connection.protocol != nullptr && !connection.arrived.empty())
      connection.protocol->Receive(std::exchange(connection.arrived, {}));
  }

  void Write(Connection& connection) {
    if (connection.protocol == nullptr) return;
    RespAnswer answer;
    connection.protocol->Produce(answer.bytes, SIZE_MAX);
    answer.ends = connection.protocol->is_over();
    if (!answer.bytes.empty() || answer.ends)
      wire_.Send(ClientAnswer{
          connection.socket, connection.socket->answers_sent++, {}, std::move(answer)});
  }

  NodeContext& node_;
  Wire& wire_;
  rpc::Scheduler scheduler_;
  std::map<std::uint32_t, Connection> connections_;  // by socket
  bool is_open_ = false;
  std::optional<service::ConnectionId> configuring_;
  MonoTime check_history_at_ = {};
  MonoTime retry_history_at_ = {};
  MonoTime give_up_at_ = kNever;
};

}  // namespace

std::unique_ptr<EtcdServer> EtcdServer::Make(NodeContext& node, Wire& wire) {
  return std::make_unique<SimulatedEtcdServer>(node, wire);
}

}  // namespace quorate::sim
