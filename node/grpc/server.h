// node/grpc/server.h — the gRPC port: sockets around HTTP/2 and the JSON gateway.
//
// Model: a connection's first bytes choose its protocol. Responses leave at the end of each event-loop iteration.
// Limits: `max_clients`, together with the client port. The node's client memory (client_memory.h). A connection that
//   has not logged in and has no call is closed after a while.
// Threads: one.
#pragma once
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "net/api/call.h"
#include "node/client_memory.h"
#include "node/io/client_sockets.h"
#include "node/poller.h"

namespace quorate::rpc {

class Gateway;
class Scheduler;

class Server final : private Waiter {
 public:
  // The references must outlive it. `listeners` is empty on a node without this port. `token_secret`: see credentials.h.
  Server(Poller& poller, ClientSockets& sockets, ClientMemory& memory, NodeContext& node,
         std::vector<Fd> listeners, std::string token_secret, std::string alternate_token_secret);
  ~Server() override;

  // Starts accepting connections.
  void Open();
  // For connections from now on; nullptr: not encrypted.
  void SetTls(std::shared_ptr<const TlsContext> tls) { tls_ = std::move(tls); }
  void OnUsersChanged();
  // Sends GOAWAY, and ends streams. Other calls finish first.
  void Shut();
  // Continues the calls that have new results or watch messages or whose time has come, and sends their responses.
  void Flush(std::span<const service::ConnectionId> results,
             std::span<const service::StreamId> watches);
  MonoTime NextTimer() const;

  std::size_t client_count() const { return connections_.size(); }
  // In Prometheus' text format.
  std::string Metrics() const;

 private:
  class Connection;

  void OnReady(Readiness ready) override;  // a client connects
  void AcceptFrom(const Fd& listener);
  // Whether max_clients allows so many more.
  bool HasDescriptors(std::size_t count);
  void Close(Connection& connection);
  void CloseOverdue();

  Poller& poller_;
  ClientSockets& sockets_;
  ClientMemory& memory_;
  NodeContext& node_;
  std::vector<Fd> listeners_;
  std::shared_ptr<const TlsContext> tls_;
  std::unique_ptr<Scheduler> scheduler_;
  std::unique_ptr<Gateway> gateway_;
  std::uint64_t last_id_ = 0;
  std::map<std::uint64_t, std::unique_ptr<Connection>> connections_;
  std::vector<std::unique_ptr<Connection>> closed_;  // destroyed at the end of the iteration
  std::vector<Connection*> touched_;
  std::multimap<MonoTime, std::uint64_t> deadlines_;
  std::uint64_t evicted_ = 0;
  std::uint64_t refused_ = 0;
  bool is_open_ = false;
};

}  // namespace quorate::rpc
