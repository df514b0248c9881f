// node/resp/server.h — the ports of the Redis protocol: sockets around RESP sessions.
//
// Model: replies leave at the end of each event-loop iteration. A client that half-closes its connection still gets the
//   replies to what it has sent.
//   Many clients send a whole pipeline before they read. While a client is not reading, its requests are therefore read
//   ahead into memory, and executed as long as the unsent replies are smaller than the queued requests.
// Limits: `max_clients`: one too many gets an error and is closed. Each session's own (session.h). The node's client
//   memory (client_memory.h): near its limit nothing more is read ahead, and if a client then stays blocked in both
//   directions, the largest client that is not reading is closed.
// Threads: one.
#pragma once
#include <cstddef>
#include <deque>
#include <memory>
#include <span>
#include <vector>

#include <map>
#include <set>
#include "net/resp/sentinel_monitor.h"
#include "net/resp/session.h"
#include "net/transport/tcp.h"
#include "node/client_memory.h"
#include "node/io/client_sockets.h"
#include "node/metrics.h"
#include "node/poller.h"
#include "node/settings.h"

namespace quorate {

struct RespListener {
  Fd fd;
  RespPort port;
};

// The client port, and with `sentinel_listen` all others: another program must not get a port that nodes may announce.
absl::StatusOr<std::vector<RespListener>> ListenForResp(const Settings& settings);

class RespServer final {
 public:
  // The references must outlive the server.
  RespServer(Poller& poller, ClientSockets& sockets, ClientMemory& memory, NodeContext& node,
             Counters& counters, std::vector<RespListener> listeners);
  ~RespServer();

  // Starts accepting connections.
  void Open();
  // The node's users have changed. A client keeps its login only if the user still has the same password.
  void OnUsersChanged();
  // Of connections from now on; nullptr: not encrypted.
  void SetTls(std::shared_ptr<const TlsContext> tls) { tls_ = std::move(tls); }
  void OnTimer();
  MonoTime NextTimer() const;
  // Accepts no more connections or commands. Each connection ends with its last reply.
  void Shut();
  // Before `Flush`. `ready`: the watch streams of all adapters that have new messages.
  void OnWatchesReady(std::span<const service::StreamId> ready);
  // Sends replies, and resumes clients that had to wait. `ready`: the service's connections with new results.
  void Flush(std::span<const service::ConnectionId> ready);

  SharedCaches& caches() { return sessions_.caches; }
  const SharedCaches& caches() const { return sessions_.caches; }
  std::size_t client_count() const { return connections_.size(); }

 private:
  class Acceptor;
  class Connection;
  using ClientId = service::ConnectionId;
  struct Deadline {
    MonoTime until;
    ClientId client;
  };

  void AcceptFrom(const RespListener& listener);
  // nullptr: it is closed.
  Connection* Find(ClientId client) const;
  // Updates its share of the memory. May close any connection.
  void Weigh(Connection& connection);
  // Flushes the connection again within `delay`, even if its socket reports nothing.
  void Revisit(ClientId client, Duration delay);
  void BreakDeadlock();
  void Touch(Connection& connection);
  void Close(Connection& connection);

  Poller& poller_;
  ClientSockets& sockets_;
  ClientMemory& memory_;
  NodeContext& node_;
  const ProtocolSettings& settings_;
  const Now& now_;
  Counters& counters_;
  std::vector<std::unique_ptr<Acceptor>> acceptors_;
  std::shared_ptr<const TlsContext> tls_;
  Sessions sessions_;
  SentinelMonitor sentinel_{node_, sessions_};
  std::map<ClientId, std::unique_ptr<Connection>> connections_;
  std::vector<std::unique_ptr<Connection>> closed_;  // destroyed at the end of the iteration
  std::vector<Connection*> touched_;                 // in this iteration
  std::deque<Deadline> strangers_;                   // have to authenticate by then
  std::deque<Deadline> lingering_;                   // have to close their side by then
  std::set<ClientId> revisits_;
  MonoTime revisit_at_ = kNever;
  bool is_open_ = false;
};

}  // namespace quorate
