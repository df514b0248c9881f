// tests/node/operators.h — clients of the admin door of a node that is alone, over real connections.
#pragma once
#include <unistd.h>

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "node/clocks.h"
#include "node/http/admin.h"
#include "tests/node/test_client.h"

namespace quorate {

class DoorForOperators {
 public:
  DoorForOperators() : poller_(Poller::Make({}).value()) {
    std::vector<Fd> listeners = ListenOnAll({"127.0.0.1", 0}).value();
    at_ = {"127.0.0.1", PortOf(listeners.front())};
    admin_ = Admin::Open(
                 poller_, memory_, node_.context(), [] { return std::string("metrics"); }, {},
                 std::move(listeners))
                 .value();
  }

  Stream Connect() {
    Stream client(StartConnect(at_).value());
    REQUIRE(WaitFor(client.fd(), Direction::kWrite, 10'000) && EndConnect(client.fd()).ok());
    return client;
  }
  void Turn() {
    TurnBeforeTheEngine();
    node_.Turn();  // the engine answers
    admin_->Turn();
  }
  void TurnBeforeTheEngine() {
    poller_.Wait(ReadClocks().mono + Microseconds(100));
    poller_.Dispatch();
  }
  // What has come back by the end of the connection, or when nothing more happens.
  std::string Send(std::string_view bytes, int most_turns = 12) {
    Stream client = Connect();
    client.out() = bytes;
    std::string reply;
    char room[65536];
    for (int turn = 0; turn < most_turns; ++turn) {
      client.Flush();
      Turn();
      const std::optional<std::string_view> got = client.Read(room);
      if (!got) break;
      reply.append(*got);
    }
    return reply;
  }
  // As `curl` would ask; the connection ends with the reply.
  std::string Ask(std::string_view what) {
    return Send(std::string(what) + " HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n", 100'000);
  }

 private:
  TestNode node_;
  Poller poller_;
  Journal journal_{STDERR_FILENO};
  ClientMemory memory_{journal_, node_.context().settings.client_memory_mb};
  Endpoint at_;
  std::unique_ptr<Admin> admin_;
};

}  // namespace quorate
