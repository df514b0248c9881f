#include "node/resp/port.h"

#include <utility>

namespace quorate {
namespace {

Endpoint AddressOfPort(Endpoint sentinel, RespPort port) {
  if (port.is_of_namespace())
    sentinel.port = static_cast<std::uint16_t>(sentinel.port + 1 + port.group.value());
  return sentinel;
}

}  // namespace

absl::StatusOr<std::vector<RespListener>> ListenForResp(const Settings& settings) {
  std::vector<RespPort> ports = {RespPort()};
  if (!settings.sentinel_listen.empty()) ports.push_back({RespPort::Kind::kSentinel});
  for (std::uint32_t id = 0; HasPort(settings, GroupId(id)); ++id)
    ports.push_back({RespPort::Kind::kNamespace, GroupId(id)});
  std::vector<RespListener> listeners;
  for (const RespPort port : ports) {
    absl::StatusOr<std::vector<Fd>> fds =
        ListenOnAll(port.kind == RespPort::Kind::kClient
                        ? settings.client_listen
                        : AddressOfPort(ParseEndpoint(settings.sentinel_listen).value(), port));
    if (!fds.ok()) return fds.status();
    for (Fd& fd : *fds) listeners.push_back({std::move(fd), port});
  }
  return listeners;
}

bool HasPort(const Settings& settings, GroupId group) {
  return !settings.sentinel_listen.empty() && group.value() < settings.sentinel_namespaces;
}

std::optional<Endpoint> AnnouncedAddress(const NodeContext& node, NodeId member, RespPort port) {
  const auto peer = node.members.find(member);
  if (peer == node.members.end() || !HasPort(node.settings, port.group)) return std::nullopt;
  return AddressOfPort(SentinelAddressOf(node.settings, member, peer->second), port);
}

}  // namespace quorate
