// sim/protocols/lock_port.h — runs the calls of lock clients (lock_clients.h) on the real etcd API of one process.
//
// Model: the calls cross no network. They stop with the process when it is paused, and all are cancelled at the horizon.
#pragma once
#include <memory>
#include <span>

#include "sim/protocols/etcd_server.h"
#include "sim/protocols/protocol_client.h"

namespace quorate::sim {

class LockPort {
 public:
  // The references must outlive it. Requires: the run has lock clients.
  static std::unique_ptr<LockPort> Make(const ProtocolNode& node, service::ServiceApi& service,
                                        Wire& wire);
  virtual ~LockPort() = default;

  virtual MonoTime NextTimer() const = 0;
  // With what the service has ready.
  virtual void Iterate(std::span<const service::ConnectionId> results,
                       std::span<const service::StreamId> watches) = 0;
};

}  // namespace quorate::sim
