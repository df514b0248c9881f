// sim/protocols/translation.h — a client's connection to the service, through the node's real Redis commands or etcd API.
//
// Model: the client writes each request that a protocol can express in that protocol. The service gets what the node makes
//   of it, which must be the request that the client meant. The node then formats the result, and its reply must say
//   what the result does. So whatever the other checkers establish about a result holds for the reply, although a reply has
//   no serial point. Other requests go to the service directly, in the same order.
//   A range that the etcd API reads in pages has no single result. The checkers get the one that the client decodes.
//   As in a RESP session, a request joins the one before as a run if the service lets it.
// Violations: CONN-14.
#pragma once
#include <cstdint>
#include <memory>
#include <optional>

#include "engine/api/service.h"
#include "sim/protocols/protocol_client.h"

namespace quorate::sim {

class Translation {
 public:
  // The references must outlive it. For a client without a protocol it only forwards.
  static std::unique_ptr<Translation> Open(const ProtocolNode& node, service::ServiceApi& service,
                                           service::ConnectionId id, std::uint32_t client);
  virtual ~Translation() = default;

  // As those of the service, under the connection's current scope.
  virtual void Submit(service::Request request) = 0;
  virtual std::optional<service::Result> TakeResult() = 0;
  // The last result has answered further transactions of a run. A client takes these with it.
  virtual bool is_within_run() const = 0;
  // While the next result awaits further pages: the connection on which these are read.
  virtual std::optional<service::ConnectionId> page_connection() const = 0;
};

// The same for a watch stream. etcd's API expresses the strict watches; the stream may have others too.
class WatchTranslation {
 public:
  // nullptr: the client does not use etcd's API.
  static std::unique_ptr<WatchTranslation> Open(const ProtocolNode& node, std::uint32_t client,
                                                GroupId group, bool needs_leader);
  virtual ~WatchTranslation() = default;

  // Returns the command for the service.
  virtual service::WatchCommand Translate(service::WatchCommand command) = 0;
  // With every message of the stream.
  virtual void OnMessage(const service::WatchMessage& message) = 0;
};

}  // namespace quorate::sim
