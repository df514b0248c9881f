// tools/cli/connection.h — one conversation with a node, a command at a time.
//
// Errors: a status where nothing came back, and it is not known what became of the command; what the node refuses is a
//   reply. Units: milliseconds. Threads: one each.
#pragma once
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "net/resp_codec/resp_reply.h"
#include "net/transport/tcp.h"

namespace quorate::cli {

using TlsPtr = std::shared_ptr<const TlsContext>;  // nullptr: what is said is not sealed

inline constexpr int kConnectMs = 2'000;
inline constexpr int kReplyMs = 30'000;

// Who asks, and how the node is known.
struct Credentials {
  TlsPtr tls;
  std::string user;  // "": there are none
  std::string password;
  // Tried second if it differs: a stored hash that release 0.1.0 made of a UTF-16 file is of these bytes.
  std::string legacy_password = {};
};

// Tries every address of the name. With TLS the node has proved that it is the one that was asked for.
absl::StatusOr<Stream> Connect(const Endpoint& at, const TlsPtr& tls, int most_ms = kConnectMs,
                               bool is_http2 = false);

class Connection {
 public:
  // To the first of these that takes it, in version 3 of the protocol.
  static absl::StatusOr<Connection> Open(const std::vector<Endpoint>& nodes,
                                         int most_ms = kConnectMs, const Credentials& as = {});

  absl::StatusOr<RespReply> Ask(const std::vector<std::string_view>& words, int most_ms = kReplyMs);
  // The two halves of `Ask`, for a command with many replies. `Receive` may be called again after a timeout.
  void Send(const std::vector<std::string_view>& words) { WriteRequest(words, stream_.out()); }
  absl::StatusOr<RespReply> Receive(int most_ms);
  const Endpoint& at() const { return at_; }

 private:
  Connection(Endpoint at, Stream stream) : at_(std::move(at)), stream_(std::move(stream)) {}

  absl::StatusOr<RespReply> Hello(const Credentials& as, int most_ms);

  Endpoint at_;
  Stream stream_;
  std::string arrived_;
};

// "127.0.0.1:7001,127.0.0.1:7002".
absl::StatusOr<std::vector<Endpoint>> ParseNodes(std::string_view text);

}  // namespace quorate::cli
