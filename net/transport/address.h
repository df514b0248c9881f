// net/transport/address.h — IP addresses as values. These functions, defined in tcp.cc, use no socket or name server.
#pragma once
#include <optional>
#include <string>
#include "net/transport/endpoint.h"

namespace quorate {

// An endpoint as the network knows it.
struct Address {
  std::string bytes;  // a sockaddr
  bool is_loopback = false;
};
std::string Render(const Address& address);
// Without waiting; nullopt: it is a name.
std::optional<Address> NumericAddress(const Endpoint& endpoint);

}  // namespace quorate
