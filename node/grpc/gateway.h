// node/grpc/gateway.h — HTTP/1.1 on the gRPC port, for etcd's JSON gateway.
//
// Model: libmicrohttpd parses HTTP, but only from sockets of its own, and this port's connections are already decrypted
//   and partly read. So each one is relayed through a socket pair. The library has no thread: it runs within the relay.
//   It would cut a stream of responses anywhere, and some clients parse each chunk by itself. So the relay writes the chunks.
#pragma once
#include <map>
#include <memory>

#include "net/grpc/protocol.h"
#include "net/grpc/scheduler.h"

struct MHD_Daemon;

namespace quorate::rpc {

class Gateway {
 public:
  // Besides the client's socket.
  static constexpr std::size_t kDescriptorsPerConnection = 2;

  explicit Gateway(Scheduler& scheduler) : scheduler_(scheduler) {}
  // Requires: its connections are gone.
  ~Gateway();
  Gateway(const Gateway&) = delete;
  Gateway& operator=(const Gateway&) = delete;

  // The arguments must outlive the result. nullptr: the process is out of descriptors.
  std::unique_ptr<Protocol> Connect(Peer& peer, Protocol::Owner& owner);
  std::size_t descriptors() const { return relays_.size() * kDescriptorsPerConnection; }

 private:
  class Relay;

  // Until the library has nothing left to do.
  void RunLibrary();

  Scheduler& scheduler_;
  MHD_Daemon* daemon_ = nullptr;  // started with the first connection
  std::map<int, Relay*> relays_;  // by the library's socket
};

}  // namespace quorate::rpc
