// sim/machine/resp_adapter.h — the ports of a simulated process for programs: a node's real RESP sessions, without sockets.
//
// Model: a connection has one command at a time, and its whole reply is one answer. Scripts and SCAN cursors reach the
//   peers as notices, as on a real node. Connections for etcd go to sim/protocols/etcd_server.h.
#pragma once
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "engine/service/host_view.h"
#include "net/peer/link_table.h"
#include "net/resp/session.h"
#include "sim/network/wire.h"
#include "sim/protocols/etcd_server.h"

namespace quorate::sim {

class RespAdapter {
 public:
  struct Process {
    NodeId node;
    const Options& options;
    service::ServiceApi& service;
    const Host& host;
    LinkTable& links;
    Duration& step_clock;
  };
  // All references must outlive the adapter.
  RespAdapter(const Shared& shared, Wire& wire, const Process& process, Now now);
  RespAdapter(const RespAdapter&) = delete;
  RespAdapter& operator=(const RespAdapter&) = delete;

  // The command runs in the next iteration, and its answer is sent over the network.
  void Receive(const std::shared_ptr<Socket>& socket, std::string request);
  // Runs it now. nullopt: it has to wait, and is answered as above.
  std::optional<RespAnswer> RunNow(const std::shared_ptr<Socket>& socket, std::string request,
                                   Now now);
  void Close(std::uint32_t socket);
  void ResetAll();
  void OnNotice(NodeId from, std::string_view bytes) { sessions_.caches.OnNotice(from, bytes); }

  // `has_stepped`: the engine has, since the last iteration.
  bool HasWork(bool has_stepped) const;
  MonoTime NextTimer() const;
  // With what the service has ready.
  void Iterate(Now now, std::span<const service::ConnectionId> results,
               std::span<const service::StreamId> watches);
  std::vector<LeaderTransfer> TakeTransfers() { return std::exchange(context_.transfers, {}); }

 private:
  struct Connection {
    std::shared_ptr<Socket> socket;
    std::string request = {};  // that has arrived, and not run
    bool is_busy = false;
    std::string out = {};
    std::string reply = {};
    std::optional<Session> session = {};
  };

  // nullopt: the command has not ended.
  std::optional<RespAnswer> Advance(Connection& connection);
  std::size_t SendNotice(NodeId to, std::string bytes);

  ProgramMonitor& monitor_;
  Wire& wire_;
  LinkTable& links_;
  ProtocolSettings settings_;
  std::map<NodeId, quorate::Endpoint> members_;
  Now now_;
  const std::unique_ptr<const quorate::NodeView> view_;
  NodeContext context_;
  Sessions sessions_;
  std::map<std::uint32_t, Connection> connections_;  // by socket
  std::unique_ptr<EtcdServer> etcd_;                 // from the first connection on
};

}  // namespace quorate::sim
