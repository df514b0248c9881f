// sim/protocols/http1_gateway.h — HTTP/1.1 for etcd's JSON gateway, without sockets.
//
// Model: a node leaves this framing to libmicrohttpd, which reads only from sockets. The calls are the node's own. A request
//   needs a Content-Length if it has a body.
#pragma once
#include <cstddef>
#include <memory>
#include <optional>
#include <string>

#include "net/grpc/protocol.h"
#include "net/grpc/scheduler.h"

namespace quorate::sim {

struct HttpRequest {
  std::string verb;
  std::string target;
  std::string body;
  bool requires_leader = false;
  bool is_last = false;  // of its connection
  bool is_valid = true;
};

// Removes the first request from `bytes`. nullopt: it is incomplete.
std::optional<HttpRequest> TakeHttpRequest(std::string& bytes);

// The arguments must outlive the result.
std::unique_ptr<rpc::Protocol> MakeHttp1(rpc::Scheduler& scheduler, rpc::Peer& peer,
                                         rpc::Protocol::Owner& owner);

}  // namespace quorate::sim
