#include "net/transport/endpoint.h"

#include <charconv>

#include "absl/strings/str_cat.h"

namespace quorate {

absl::StatusOr<Endpoint> ParseEndpoint(std::string_view text) {
  const std::size_t colon = text.rfind(':');
  const auto wrong = [text](std::string_view why) {
    return absl::InvalidArgumentError(
        absl::StrCat("\"", std::string(text), "\" is not a valid HOST:PORT", std::string(why)));
  };
  if (colon == std::string_view::npos || colon == 0) return wrong("");
  std::string_view host = text.substr(0, colon);
  const std::string_view port = text.substr(colon + 1);
  if (host.front() == '[' && host.back() == ']') {
    host = host.substr(1, host.size() - 2);
  } else if (host.contains(':')) {
    return wrong("; put an IPv6 address in brackets, as in [::1]:7001");
  }
  Endpoint endpoint{std::string(host), 0};
  const auto parsed = std::from_chars(port.data(), port.data() + port.size(), endpoint.port);
  if (host.empty() || parsed.ec != std::errc() || parsed.ptr != port.data() + port.size())
    return wrong("");
  return endpoint;
}

std::string Render(const Endpoint& endpoint) {
  const bool is_v6 = endpoint.host.contains(':');
  return absl::StrCat(is_v6 ? "[" : "", endpoint.host, is_v6 ? "]:" : ":", endpoint.port);
}

}  // namespace quorate
