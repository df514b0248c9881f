// node/admin.h — the door for operators and their tools: HTTP/1.1, on an address of its own.
//
// Model: /livez, /readyz, /version and /metrics are answered at once. What stands under /api is a command of the other door:
//   its reply as JSON (docs/operate/operations.md has the list). GNU libmicrohttpd speaks HTTP; it never waits, nor has a thread.
// Limits: connections, and bytes and time of each request. Where all connections are taken, the one that has been silent
//   longest goes for whoever comes: a health check gets through. Nothing here is for browsers: a request that changes
//   something and comes from a page is refused.
// Errors: 4xx and 5xx with {"error": …}. Threads: one.
#pragma once
#include <functional>
#include <list>
#include <memory>
#include <string>
#include <vector>

#include "node/door/call.h"
#include "node/poller.h"

struct MHD_Daemon;

namespace quorate {

class Admin final : private Waiter {
 public:
  // `services` must outlive it. `tls`: without a certificate it is plain HTTP.
  static absl::StatusOr<std::unique_ptr<Admin>> Open(Poller& poller, Services& services,
                                                     std::function<std::string()> metrics,
                                                     const TlsFiles& tls, Fd listener);
  ~Admin() override;

  // Sends what has been answered in this turn.
  void Turn();
  MonoTime NextTimer(MonoTime now) const;

  class Request;

 private:
  Admin(Poller& poller, Services& services, std::function<std::string()> metrics, Fd listener);
  void OnReady(Readiness ready) override;
  void Welcome(Fd connection);
  void IsHeardOf(int connection);

  Poller& poller_;
  Services& services_;
  MonoTime run_at_;  // the library, if nothing but time asks for it
  const std::function<std::string()> metrics_;
  Fd listener_;
  MHD_Daemon* daemon_ = nullptr;
  int epoll_fd_ = -1;
  bool asks_for_certificates_ = false;
  std::vector<int> silent_;  // connections that wait for no answer; who has asked last stands last
  std::list<std::unique_ptr<Request>> requests_;

  friend class AdminCalls;
};

}  // namespace quorate
