// net/transport/endpoint.h — a host and a port, as text and as a value.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace quorate {

struct Endpoint {
  std::string host;  // a name or a number; without brackets
  std::uint16_t port = 0;
  friend bool operator==(const Endpoint&, const Endpoint&) = default;
};
// "127.0.0.1:7001", "[::1]:7001", "db1.example:7001".
absl::StatusOr<Endpoint> ParseEndpoint(std::string_view text);
std::string Render(const Endpoint& endpoint);

}  // namespace quorate
