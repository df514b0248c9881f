// sim/protocols/etcd_server.h — the gRPC port of a simulated process: a node's real HTTP/2, calls and etcd API, without sockets.
//
// Model: it serves the default namespace. That needs a history, so the first connection turns it on, and waits until this
//   node's replica has it.
#pragma once
#include <cstdint>
#include <memory>
#include <span>
#include <string>

#include "net/api/call.h"
#include "sim/network/wire.h"

namespace quorate::rpc {
class Scheduler;
}  // namespace quorate::rpc

namespace quorate::sim {

class EtcdServer {
 public:
  // The references must outlive it.
  static std::unique_ptr<EtcdServer> Make(NodeContext& node, Wire& wire);
  virtual ~EtcdServer() = default;

  // They are read in the next iteration. No bytes: the client has closed the connection.
  virtual void Receive(const std::shared_ptr<Socket>& socket, std::string bytes) = 0;
  virtual void Close(std::uint32_t socket) = 0;
  virtual void ResetAll() = 0;
  // For calls without a connection. nullptr: it still waits for the history.
  virtual rpc::Scheduler* scheduler() = 0;

  virtual MonoTime NextTimer() const = 0;
  // With what the service has ready.
  virtual void Iterate(std::span<const service::ConnectionId> results,
                       std::span<const service::StreamId> watches) = 0;
};

}  // namespace quorate::sim
