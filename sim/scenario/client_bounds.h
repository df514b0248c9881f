// sim/scenario/client_bounds.h — the key `checks.clients`: what the clients of a namespace must get.
//
// Model: the bounds apply to the figures (sim/shared/client_statistics.h) of all runs of a scenario together.
#pragma once
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "sim/scenario/json.h"

namespace quorate::sim {

// By namespace, then by key: "success" is a lower bound in parts of 2^32; "p50", "p99" and "write_gap" are upper bounds
// in nanoseconds.
using ClientBounds = std::map<std::string, std::map<std::string, std::int64_t>>;

absl::StatusOr<ClientBounds> ReadClientBounds(const Json& json,
                                              const std::vector<std::string>& namespaces);
std::string ClientBoundsSchema();

}  // namespace quorate::sim
