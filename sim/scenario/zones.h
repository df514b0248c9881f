// sim/scenario/zones.h — the key `zones`: where nodes and clients are, and the latency between them.
//
// Model: every node is in one zone. The workload's clients are dealt out to the zones in proportion to their `clients`.
//   The administrator and the clients of scheduled operations are in no zone.
// Units: nanoseconds, one way, in addition to the network's latency.
#pragma once
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "sim/scenario/config.h"
#include "sim/scenario/json.h"

namespace quorate::sim {

// `nodes`: the most that a run may have.
absl::StatusOr<std::vector<ZoneConfig>> ReadZones(const Json& json, std::int64_t nodes);
std::string ZonesSchema();
bool IsZoneName(const std::string& name);
// The name of each node's zone, also in a resolved scenario; empty: it has no zones.
std::vector<std::string> ZonesOfNodes(const RunConfig& config);

// A place in `config.zones`; nullopt: it is in no zone.
std::optional<std::size_t> ZoneOf(const RunConfig& config, const LinkEnd& end);
std::int64_t ZoneLatency(const RunConfig& config, const LinkName& link);
std::int64_t LongestZoneLatency(const RunConfig& config);
// The distribution, moved up by the latency between the zones of the link.
Dist WithZoneLatency(const Dist& dist, const RunConfig& config, const LinkName& link);

// Replaces each entry of the schedule that names a zone: `isolate` with a cut of the zone's links, any other with one
// entry for each of its nodes.
void ExpandZones(RunConfig& config);

}  // namespace quorate::sim
