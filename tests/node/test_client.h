// tests/node/test_client.h — the production request path of a one-node cluster, without sockets or disks.
//
// Model: `TestNode` runs the real service and host over stores in memory. `TestClient` is a RESP session on it.
#pragma once
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "engine/service/host_view.h"
#include "engine/service/service.h"
#include "net/resp/session.h"
#include "net/resp_codec/resp_reply.h"
#include "node/settings.h"
#include "node/users.h"
#include "storage/mem_kv.h"
#include "tests/cluster/lone_node.h"

namespace quorate {

class TestNode {
 public:
  explicit TestNode(Settings settings = {})
      : settings_(WithMember(std::move(settings))),
        service_(settings_.engine, {}),
        node_(Bootstrapped(log_), map_, kIdentity, settings_.engine, &service_),
        context_{settings_, settings_.members, node_.now(), service_, *view_},
        sessions_{ScanCursors(kIdentity.node, node_.now().wall)} {
    service_.Attach(node_.host());
    node_.Run(Seconds(2));  // until it leads
  }

  // One event-loop iteration. Time passes only if there is nothing else to do.
  void Turn() {
    if (!service_.HasWork()) node_.Run(Milliseconds(10));
    std::vector<ClientRequest> requests = service_.TakeRequests(node_.now());
    if (const auto round = service_.TakeRound(node_.now())) {
      round->Run(environment_);
      service_.OnRoundRun(*round, node_.now().mono);
    }
    if (!requests.empty()) node_.Handle(ClientRequests{std::move(requests)});
    service_.Advance(node_.now());
    service_.TakeReady();
  }
  void Run(Duration span) { node_.Run(span); }
  void SetUsers(Users users) { context_.users = &users_.emplace(std::move(users)); }

  service::Service& service() { return service_; }
  const Replica& replica() { return node_.host().replica(); }
  NodeContext& context() { return context_; }
  Sessions& sessions() { return sessions_; }

 private:
  static constexpr Identity kIdentity{1, NodeId(1), kFirstIncarnation};

  static Settings WithMember(Settings settings) {
    settings.members[NodeId(1)] = Endpoint{"127.0.0.1", 7101};
    return settings;
  }
  static Kv& Bootstrapped(Kv& log) {
    REQUIRE(Bootstrap(log, kIdentity, ConfigurationOf({NodeId(1)})).ok());
    return log;
  }

  service::InlineEnvironment environment_;
  Settings settings_;
  MemKv log_;
  MemKv map_;
  service::Service service_;
  LoneNode node_;
  std::optional<Users> users_;
  const std::unique_ptr<const NodeView> view_ = ViewOf(node_.host(), node_.now());
  NodeContext context_;
  Sessions sessions_;
};

class TestClient {
 public:
  // On a node of its own.
  explicit TestClient(Settings settings = {})
      : own_(std::make_unique<TestNode>(std::move(settings))), node_(*own_) {}
  explicit TestClient(TestNode& node) : node_(node) {}

  // Delivers the bytes, and lets nothing else happen.
  void Write(std::string_view bytes) { session_.Receive(bytes); }
  // The replies to all complete requests. A WAIT ends after a simulated minute.
  std::string Read() {
    std::string replies;
    const MonoTime until = node_.context().now.mono + Seconds(60);
    while (true) {
      replies += std::exchange(out_, {});
      if (session_.Resume()) continue;
      if (!session_.is_owed_a_reply()) return replies + std::exchange(out_, {});
      if (node_.context().now.mono >= until)
        node_.context().service.LimitWaits(session_.id(), Duration(), until);
      node_.Turn();
    }
  }
  std::string Send(std::string_view bytes) {
    Write(bytes);
    return Read();
  }
  std::string Say(const std::vector<std::string>& words) {
    std::string bytes;
    WriteRequest({words.begin(), words.end()}, bytes);
    return Send(bytes);
  }

  TestNode& node() { return node_; }
  Session& session() { return session_; }

 private:
  std::unique_ptr<TestNode> own_;
  TestNode& node_;
  std::string out_;
  Session session_{node_.context(), node_.sessions(), "127.0.0.1:1", out_};
};

}  // namespace quorate
