// node/resp/port.h — the ports that speak the Redis protocol.
//
// Model: Sentinel gives a client only a host and a port, so each namespace has a port of its own. With the Sentinel port
//   P, that of the namespace with ID n is P + 1 + n. IDs are never reused, so an old address cannot lead to another namespace.
// Errors: those of `ListenOnAll`.
#pragma once
#include <cstdint>
#include <optional>
#include <vector>

#include "node/api/call.h"

namespace quorate {

struct RespPort {
  enum class Kind : std::uint8_t {
    kClient,
    kSentinel,   // discovery only
    kNamespace,  // as the client port, but for one namespace, and only while the node serves it
  };
  Kind kind = Kind::kClient;
  GroupId group = kDefaultNamespace;  // in which a connection starts

  bool is_sentinel() const { return kind == Kind::kSentinel; }
  bool is_of_namespace() const { return kind == Kind::kNamespace; }
};

struct RespListener {
  Fd fd;
  RespPort port;
};

// The client port, and with `sentinel_listen` all others: another program must not get a port that nodes may announce.
absl::StatusOr<std::vector<RespListener>> ListenForResp(const Settings& settings);

bool HasPort(const Settings& settings, GroupId group);
// Where clients reach that port of the member. nullopt: it is no member, or the namespace has no port.
std::optional<Endpoint> AnnouncedAddress(const NodeContext& node, NodeId member, RespPort port);

}  // namespace quorate
