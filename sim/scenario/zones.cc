#include "sim/scenario/zones.h"

#include <algorithm>
#include <utility>

#include "sim/scenario/json_codec.h"

namespace quorate::sim {
namespace {

constexpr std::size_t kMaxZones = 9;
constexpr std::size_t kMaxZoneNameBytes = 64;
constexpr std::int64_t kMaxZoneClients = 1'000;
constexpr std::int64_t kMaxZoneLatencyNs = 10'000'000'000;
constexpr std::int64_t kLatencyNotGiven = -1;

class ZoneReader : public JsonCodec<ZoneReader> {
 public:
  explicit ZoneReader(std::int64_t nodes) : nodes_(nodes) {}
  static std::string OutOfRange(std::int64_t /*value*/, const NumberFormat& format) {
    return Cat("must be from ", Render(format.unit, format.low), " to ",
               Render(format.unit, format.high));
  }

  absl::StatusOr<std::vector<ZoneConfig>> Read(const Json& json) {
    if (json.kind != JsonKind::kArray || json.items.empty() || json.items.size() > kMaxZones)
      return Complaint("zones", Cat("must be a list of 1 to ", kMaxZones, " zones"));
    absl::Status status;
    const JsonInput in{json, "zones", status};
    // Latencies name zones further down, so all names come first.
    in.EachItem([&](const JsonInput& zone) { ReadName(zone); });
    in.EachItem(
        [&](const JsonInput& zone) { ReadKeys(zone, Find(zone.Member("name").json.text)); });
    if (status.ok()) status = CheckComplete();
    if (!status.ok()) return status;
    return std::move(zones_);
  }

 private:
  std::size_t Find(const std::string& name) const {
    return static_cast<std::size_t>(std::ranges::find(zones_, name, &ZoneConfig::name) -
                                    zones_.begin());
  }
  bool IsPlaced(NodeId node) const {
    return std::ranges::any_of(zones_, [node](const ZoneConfig& zone) {
      return std::ranges::count(zone.nodes, node) > 0;
    });
  }

  void ReadName(const JsonInput& zone) {
    zone.Check(zone.json.kind == JsonKind::kObject, "must be an object");
    const JsonInput in = zone.Member("name");
    const std::string& name = in.json.text;
    in.Check(zone.Has("name"), "is missing");
    if (in.json.kind != JsonKind::kText || !IsZoneName(name))
      in.Fail(Cat("must be 1 to ", kMaxZoneNameBytes, " characters of a-z 0-9 _ -"));
    in.Check(Find(name) == zones_.size(), "is given twice");
    zones_.push_back({.name = name});
    for (ZoneConfig& each : zones_) each.latency_ns.resize(zones_.size(), kLatencyNotGiven);
    zones_.back().latency_ns.back() = 0;
  }

  void ReadKeys(const JsonInput& in, std::size_t zone) {
    in.EachMember([&](const std::string& key, const JsonInput& value) {
      if (key == "nodes") return ReadNodes(value, zones_[zone]);
      if (key == "latency") return ReadLatencies(value, zone);
      if (key == "clients") return Parse(value, zones_[zone].clients, AsCount(0, kMaxZoneClients));
      value.Check(key == "name", "unknown key; a zone has name, nodes, clients and latency");
    });
  }

  void ReadNodes(const JsonInput& in, ZoneConfig& zone) {
    in.Check(in.json.kind == JsonKind::kArray, "must be a list of nodes");
    in.EachItem([&](const JsonInput& item) {
      const NodeId node(static_cast<std::uint32_t>(ParseNumber(item, AsNode(1, nodes_))));
      item.Check(!IsPlaced(node), Cat("node ", node.value(), " is already in a zone"));
      zone.nodes.push_back(node);
    });
  }

  void ReadLatencies(const JsonInput& in, std::size_t zone) {
    in.Check(in.json.kind == JsonKind::kObject, R"(must be an object, like {"west": "30ms"})");
    in.EachMember([&](const std::string& name, const JsonInput& value) {
      const std::size_t other = Find(name);
      if (other == zones_.size()) return value.Fail("no such zone in this scenario");
      value.Check(other != zone, "the latency within a zone is network.latency");
      const std::int64_t ns = ParseNumber(value, {Unit::kDuration, 0, kMaxZoneLatencyNs});
      const std::int64_t known = zones_[zone].latency_ns[other];
      value.Check(known == kLatencyNotGiven || known == ns,
                  "differs from the latency in the other direction");
      zones_[zone].latency_ns[other] = zones_[other].latency_ns[zone] = ns;
    });
  }

  absl::Status CheckComplete() const {
    for (std::uint32_t node = 1; node <= nodes_; ++node) {
      if (!IsPlaced(NodeId(node))) return Complaint("zones", Cat("node ", node, " is in no zone"));
    }
    if (std::ranges::all_of(zones_, [](const ZoneConfig& zone) { return zone.clients == 0; }))
      return Complaint("zones", "no zone has clients");
    for (std::size_t zone = 0; zone < zones_.size(); ++zone) {
      for (std::size_t other = zone; other < zones_.size(); ++other) {
        if (zones_[zone].latency_ns[other] == kLatencyNotGiven)
          return Complaint(Under(Under(Under("zones", zone), "latency"), zones_[other].name),
                           "is missing");
      }
    }
    return absl::OkStatus();
  }

  const std::int64_t nodes_;
  std::vector<ZoneConfig> zones_;
};

// Each client goes to the zone that is furthest below its share.
std::size_t ZoneOfNthClient(const std::vector<ZoneConfig>& zones, std::size_t nth) {
  std::int64_t total = 0;
  for (const ZoneConfig& zone : zones) total += zone.clients;
  std::vector<std::int64_t> credits(zones.size());
  std::size_t chosen = 0;
  for (std::size_t client = 0; client <= nth; ++client) {
    for (std::size_t zone = 0; zone < zones.size(); ++zone) credits[zone] += zones[zone].clients;
    chosen = static_cast<std::size_t>(std::ranges::max_element(credits) - credits.begin());
    credits[chosen] -= total;
  }
  return chosen;
}

CutAction CutOfZone(const RunConfig& config, std::size_t zone, Direction direction) {
  std::vector<LinkEnd> inside;
  std::vector<LinkEnd> outside;
  const auto place = [&](const LinkEnd& end) {
    if (const std::optional<std::size_t> its = ZoneOf(config, end))
      (its == zone ? inside : outside).push_back(end);
  };
  for (std::uint32_t node = 1; node <= config.cluster.nodes; ++node) place({false, node});
  const std::size_t clients = DrawnClientsOf(config);
  for (std::uint32_t client = 0; client < clients; ++client) place({true, client});
  CutAction cut;
  for (const LinkEnd& here : inside) {
    for (const LinkEnd& there : outside) {
      if (here.is_client && there.is_client) continue;
      if (direction != Direction::kInto) cut.links.push_back({here, there});
      if (direction != Direction::kOutOf) cut.links.push_back({there, here});
    }
  }
  return cut;
}

}  // namespace

absl::StatusOr<std::vector<ZoneConfig>> ReadZones(const Json& json, std::int64_t nodes) {
  return ZoneReader(nodes).Read(json);
}

std::string ZonesSchema() {
  return R"({"type":"array","minItems":1,"maxItems":9,"items":{"type":"object","additionalProperties":false,)"
         R"("required":["name"],"properties":{"name":{"type":"string","pattern":"^[a-z0-9_-]{1,64}$"},)"
         R"("nodes":{"type":"array","items":{"type":["integer","string"],"minimum":1,"pattern":"^n[1-9]$"}},)"
         R"("clients":{"type":"integer","minimum":0,"maximum":1000},)"
         R"("latency":{"type":"object","additionalProperties":{"type":"string"}}}}})";
}

bool IsZoneName(const std::string& name) {
  return !name.empty() && name.size() <= kMaxZoneNameBytes &&
         name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789_-") == std::string::npos;
}

std::vector<std::string> ZonesOfNodes(const RunConfig& config) {
  if (config.script) return config.script->zones;
  std::vector<std::string> names;
  for (std::uint32_t node = 1; node <= config.cluster.nodes; ++node) {
    if (const auto zone = ZoneOf(config, {false, node})) names.push_back(config.zones[*zone].name);
  }
  return names;
}

std::optional<std::size_t> ZoneOf(const RunConfig& config, const LinkEnd& end) {
  const std::vector<ZoneConfig>& zones = config.zones;
  if (zones.empty()) return std::nullopt;
  if (!end.is_client) {
    const auto zone = std::ranges::find_if(zones, [&](const ZoneConfig& each) {
      return std::ranges::count(each.nodes, NodeId(end.number)) > 0;
    });
    return static_cast<std::size_t>(zone - zones.begin());
  }
  if (end.number < config.workload.clients) return ZoneOfNthClient(zones, end.number);
  const std::size_t without_zone = 1 + ScheduledOperationsOf(config);
  if (end.number < static_cast<std::size_t>(config.workload.clients) + without_zone)
    return std::nullopt;
  return ZoneOfNthClient(zones, end.number - without_zone);
}

std::int64_t ZoneLatency(const RunConfig& config, const LinkName& link) {
  const std::optional<std::size_t> from = ZoneOf(config, link.from);
  const std::optional<std::size_t> to = ZoneOf(config, link.to);
  return from && to ? config.zones[*from].latency_ns[*to] : 0;
}

std::int64_t LongestZoneLatency(const RunConfig& config) {
  std::int64_t longest = 0;
  for (const ZoneConfig& zone : config.zones)
    longest = std::max(longest, std::ranges::max(zone.latency_ns));
  return longest;
}

Dist WithZoneLatency(const Dist& dist, const RunConfig& config, const LinkName& link) {
  const std::int64_t more = ZoneLatency(config, link);
  return {dist.kind, dist.min + more, dist.mean + more, dist.max + more};
}

void ExpandZones(RunConfig& config) {
  std::vector<ScheduleEntry> expanded;
  for (ScheduleEntry entry : config.schedule) {
    const std::optional<std::size_t> zone = std::exchange(entry.zone, std::nullopt);
    if (!zone) {
      expanded.push_back(std::move(entry));
    } else if (const auto* const isolate = std::get_if<IsolateAction>(&entry.action)) {
      CutAction cut = CutOfZone(config, *zone, isolate->direction);
      if (cut.links.empty()) continue;
      entry.action = std::move(cut);
      expanded.push_back(std::move(entry));
    } else {
      for (const NodeId node : config.zones[*zone].nodes) {
        if (node.value() > config.cluster.nodes) continue;
        if (auto* const crash = std::get_if<CrashAction>(&entry.action)) crash->node = node;
        if (auto* const pause = std::get_if<PauseAction>(&entry.action)) pause->node = node;
        expanded.push_back(entry);
      }
    }
  }
  config.schedule = std::move(expanded);
}

}  // namespace quorate::sim
