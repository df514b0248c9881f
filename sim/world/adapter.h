// sim/world/adapter.h — the protocol adapter of a simulated process: every client enters the engine through its service.
//
// Model: a plain client's call (clients.h) gets a connection of its own, is passed through, and is answered at once.
//   A connection client (connections.h) has a socket. Its requests wait there while the connection is full, and its results
//   stay in the service while it does not read. Sockets are served in iterations of their own, like those of an event loop.
//   They have no latency: that could only widen the interval in which a request may take effect.
// Violations: those of sim/check/connections.h, which is told here what is submitted and taken.
// Units: virtual nanoseconds.
#pragma once
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "engine/service/service.h"
#include "sim/world/shared.h"
#include "sim/world/watch_streams.h"
#include "sim/world/wire.h"

namespace quorate::sim {

class Adapter;

// What a connection client and its node share. It outlives its connections.
struct Socket {
  std::uint32_t client = 0;
  Adapter* adapter = nullptr;  // nullptr: not connected
  NodeId node;
  std::deque<std::pair<GroupId, ConnectionRequest>> unsent;
  // Until then the client takes no result, or one every `slow_every_ns` if that is not 0.
  std::int64_t slow_until = 0;
  std::int64_t slow_every_ns = 0;
  std::int64_t last_result_at = 0;
  std::map<GroupId, Token> tokens;  // of its last kRead in each namespace
  std::int64_t last_message_at = 0;
  std::map<GroupId, WatchCheck> watches;
};

class Adapter {
 public:
  Adapter(Shared& shared, Wire& wire, NodeId node, const Options& options);
  void Attach(const Host& host, const MapStore& map);

  // ---- the engine
  service::Service& service() { return service_; }
  void OnAnswer(RequestId request, const Outcome& outcome, Now now);
  // Any step may end a wait for replicas.
  void OnStep() { has_stepped_ = true; }

  // ---- plain clients. Returns the requests for the engine.
  std::vector<ClientRequest> Accept(const ClientCall& call, Now now);

  // ---- connection clients
  void Connect(Socket& socket);
  void Close(Socket& socket);
  void CloseAll();
  WatchStreams& streams() { return streams_; }
  // The client sends nothing more, reads at once, and waits for replicas only briefly.
  void WindDown(Socket& socket, Now now);
  // Whether every request that was submitted is answered. Requires: it is connected here.
  bool IsIdle(const Socket& socket) const { return links_.at(socket.client).pending.empty(); }

  // Whether an iteration has something to do now.
  bool HasWork() const;
  // When a slow client reads again.
  std::optional<std::int64_t> NextRead() const;
  // Returns the requests for the engine.
  std::vector<ClientRequest> Iterate(Now now);

 private:
  struct Link {
    Socket* socket = nullptr;
    service::ConnectionId id;
    std::deque<ConnectionRequest::Kind> pending = {};
    bool may_have_result = false;
  };

  std::uint64_t ClusterTimeMs(Now now) const;
  void TellClusterTime(Now now);
  void Advance(Now now);
  void CollectReady();
  std::int64_t ReadsAt(const Socket& socket) const;
  void RunRounds();
  void TakeResults(Link& link, Now now);
  void Submit(Link& link, GroupId group, const ConnectionRequest& request, Now now);
  void RecordWrite(const Socket& socket, GroupId group, const ConnectionRequest& request);
  void CheckProgress();

  Shared& shared_;
  Wire& wire_;
  const NodeId node_;
  const Duration request_timeout_;
  const KvLimits limits_;
  const Host* host_ = nullptr;
  service::Service service_;
  WatchStreams streams_{shared_, service_.watches(), node_};
  std::map<service::ConnectionId, ClientAnswer>
      calls_;  // of plain clients, still without their outcome
  std::set<RequestId> plain_requests_;
  std::map<std::uint32_t, Link> links_;  // by client
  bool has_stepped_ = false;             // since the last iteration
};

}  // namespace quorate::sim
