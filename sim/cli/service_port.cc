#include "sim/cli/service_port.h"

#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/un.h>

#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

constexpr std::uint64_t kFirstServicePort = 20'000;
constexpr std::uint64_t kServicePorts = 12'000;

// With `reuse` 1, connections in TIME_WAIT do not count.
bool CanBindPort(std::uint16_t port, int reuse) {
  const Fd fd(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  setsockopt(fd.get(), SOL_SOCKET, SO_REUSEADDR, &reuse, sizeof(reuse));
  sockaddr_in address = {};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  return bind(fd.get(), reinterpret_cast<const sockaddr*>(&address), sizeof(address)) == 0;
}

}  // namespace

absl::StatusOr<ServicePort> ServicePort::Reserve(std::uint64_t seed) {
  for (std::uint64_t i = 0; i < kServicePorts; ++i) {
    ServicePort port;
    port.number_ = static_cast<std::uint16_t>(kFirstServicePort + (seed + i) % kServicePorts);
    port.reservation_ = Fd(socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
    sockaddr_un name = {};
    name.sun_family = AF_UNIX;
    Cat("quorate-sim-port-", port.number_).copy(&name.sun_path[1], sizeof(name.sun_path) - 1);
    if (bind(port.reservation_.get(), reinterpret_cast<const sockaddr*>(&name), sizeof(name)) ==
            0 &&
        CanBindPort(port.number_, 0))
      return port;
  }
  return absl::UnavailableError("no port is free for a service");
}

bool ServicePort::has_listener() const { return !CanBindPort(number_, 1); }

}  // namespace quorate::sim
