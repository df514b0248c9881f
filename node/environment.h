// node/environment.h — recognizes the environment variables that Kubernetes injects into containers.
//
// Model: for every Service of the namespace, a container gets variables that begin with the Service's name in capitals. If
//   that name begins with "quorate", they look like settings.
// Source: "Service", section "Environment variables", in the Kubernetes documentation.
#pragma once
#include <string_view>

namespace quorate {

// `variable` is NAME=VALUE. True for SERVICE_SERVICE_HOST, SERVICE_SERVICE_PORT[_NAME], SERVICE_PORT=tcp://… and
// SERVICE_PORT_7001_TCP[_ADDR|_PORT|_PROTO], also with UDP or SCTP. SERVICE_PORT=7001 is a user's mistake.
inline bool IsInjectedByKubernetes(std::string_view variable) {
  constexpr std::size_t kMissing = std::string_view::npos;
  const std::size_t equals = variable.find('=');
  if (equals == kMissing) return false;
  std::string_view name = variable.substr(0, equals);
  const std::string_view value = variable.substr(equals + 1);
  if (name.ends_with("_SERVICE_HOST") || name.ends_with("_SERVICE_PORT") ||
      name.find("_SERVICE_PORT_") != kMissing)
    return true;
  if (name.ends_with("_PORT") &&
      (value.starts_with("tcp://") || value.starts_with("udp://") || value.starts_with("sctp://")))
    return true;
  const auto strip = [&name](std::string_view suffix) {
    const bool has_suffix = name.ends_with(suffix);
    if (has_suffix) name.remove_suffix(suffix.size());
    return has_suffix;
  };
  if (!strip("_ADDR") && !strip("_PORT")) strip("_PROTO");
  if (!strip("_TCP") && !strip("_UDP") && !strip("_SCTP")) return false;
  const std::string_view stem = name.substr(0, name.find_last_not_of("0123456789") + 1);
  return stem.size() < name.size() && stem.ends_with("_PORT_");
}

}  // namespace quorate
