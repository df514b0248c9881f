// node/http/admin.h — the admin API: HTTP/1.1 on its own port.
//
// Model: / (the status page), /livez, /readyz, /version and /metrics are answered at once. Paths under /api run management commands (routes.h),
//   and reply with JSON. GNU libmicrohttpd parses HTTP; it neither blocks nor has a thread.
// Limits: connections, and the size and time of each request. If all connections are in use, the one that has been idle
//   longest is closed for the new one, so a health check gets through. A request from a web page may not change anything.
//   A response counts towards the node's client memory (client_memory.h) until it has been sent.
// Errors: 4xx and 5xx with {"error": …}. Threads: one.
#pragma once
#include <functional>
#include <list>
#include <memory>
#include <string>
#include <vector>

#include "net/api/call.h"
#include "node/client_memory.h"
#include "node/http/admin_tls.h"
#include "node/poller.h"

struct MHD_Daemon;

namespace quorate {

class Admin final : private Waiter {
 public:
  // The references must outlive it. `tls`: nullptr for plain HTTP.
  static absl::StatusOr<std::unique_ptr<Admin>> Open(Poller& poller, ClientMemory& memory,
                                                     NodeContext& node,
                                                     std::function<std::string()> metrics,
                                                     std::shared_ptr<const AdminTls> tls,
                                                     std::vector<Fd> listeners);
  ~Admin() override;

  // For connections from now on. It cannot turn TLS on or off.
  void SetTls(std::shared_ptr<const AdminTls> tls) { tls_ = std::move(tls); }

  // Sends what has been answered in this turn.
  void Turn();
  MonoTime NextTimer(MonoTime now) const;

  class Request;

 private:
  Admin(Poller& poller, ClientMemory& memory, NodeContext& node,
        std::function<std::string()> metrics, std::vector<Fd> listeners);
  void OnReady(Readiness ready) override;
  void Welcome(Fd connection);
  void IsHeardOf(int connection);

  Poller& poller_;
  ClientMemory& memory_;
  NodeContext& node_;
  MonoTime run_at_;  // the library, if nothing but time asks for it
  const std::function<std::string()> metrics_;
  std::vector<Fd> listeners_;
  MHD_Daemon* daemon_ = nullptr;
  int epoll_fd_ = -1;
  std::shared_ptr<const AdminTls> tls_;
  std::vector<int> silent_;  // connections that wait for no answer; who has asked last stands last
  std::list<std::unique_ptr<Request>> requests_;

  friend class AdminCalls;
};

}  // namespace quorate
