#include "net/resp/port.h"

namespace quorate {

Endpoint AddressOfPort(Endpoint sentinel, RespPort port) {
  if (port.is_of_namespace())
    sentinel.port = static_cast<std::uint16_t>(sentinel.port + 1 + port.group.value());
  return sentinel;
}

Endpoint SentinelAddressOf(const ProtocolSettings& settings, NodeId member, const Endpoint& peer) {
  const auto given = settings.sentinel_addresses.find(member);
  if (given != settings.sentinel_addresses.end()) return given->second;
  const auto client = settings.client_addresses.find(member);
  return {client == settings.client_addresses.end() ? peer.host : client->second.host,
          ParseEndpoint(settings.sentinel_listen).value().port};
}

bool HasPort(const ProtocolSettings& settings, GroupId group) {
  return !settings.sentinel_listen.empty() && group.value() < settings.sentinel_namespaces;
}

std::optional<Endpoint> AnnouncedAddress(const NodeContext& node, NodeId member, RespPort port) {
  const auto peer = node.members.find(member);
  if (peer == node.members.end() || !HasPort(node.settings, port.group)) return std::nullopt;
  return AddressOfPort(SentinelAddressOf(node.settings, member, peer->second), port);
}

}  // namespace quorate
