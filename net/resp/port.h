// net/resp/port.h — the ports that speak the Redis protocol.
//
// Model: Sentinel gives a client only a host and a port, so each namespace has a port of its own. With the Sentinel port
//   P, that of the namespace with ID n is P + 1 + n. IDs are never reused, so an old address cannot lead to another namespace.
#pragma once
#include <cstdint>
#include <optional>

#include "net/api/call.h"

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

// `sentinel`: a node's Sentinel port. Requires: `port` is not the client port.
Endpoint AddressOfPort(Endpoint sentinel, RespPort port);
// Where clients reach the Sentinel port of the member with that peer address. Requires: `sentinel_listen` is valid.
Endpoint SentinelAddressOf(const ProtocolSettings& settings, NodeId member, const Endpoint& peer);
bool HasPort(const ProtocolSettings& settings, GroupId group);
// Where clients reach that port of the member. nullopt: it is no member, or the namespace has no port.
std::optional<Endpoint> AnnouncedAddress(const NodeContext& node, NodeId member, RespPort port);

}  // namespace quorate
