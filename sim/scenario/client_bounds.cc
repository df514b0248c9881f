#include "sim/scenario/client_bounds.h"

#include <algorithm>

#include "sim/scenario/json_codec.h"

namespace quorate::sim {

absl::StatusOr<ClientBounds> ReadClientBounds(const Json& json,
                                              const std::vector<std::string>& namespaces) {
  absl::Status status;
  const JsonInput in{json, "checks.clients", status};
  in.Check(json.kind == JsonKind::kObject,
           R"(must be an object, like {"default": {"p99": "50ms"}})");
  ClientBounds bounds;
  in.EachMember([&](const std::string& name, const JsonInput& given) {
    given.Check(std::ranges::count(namespaces, name) > 0, "no such namespace in this scenario");
    given.Check(!given.json.members.empty(),
                "must be an object with any of success, p50, p99 and write_gap");
    given.EachMember([&](const std::string& key, const JsonInput& value) {
      value.Check(key == "success" || key == "p50" || key == "p99" || key == "write_gap",
                  "unknown key; the bounds are success, p50, p99 and write_gap");
      bounds[name][key] = key == "success" ? value.Probability() : value.Number(Unit::kDuration);
      value.Check(bounds[name][key] >= 0, "must not be negative");
    });
  });
  if (!status.ok()) return status;
  return bounds;
}

std::string ClientBoundsSchema() {
  return R"({"type":"object","additionalProperties":{"type":"object","additionalProperties":false,)"
         R"("properties":{"success":{"type":"number","minimum":0,"maximum":1},"p50":{"type":"string"},)"
         R"("p99":{"type":"string"},"write_gap":{"type":"string"}}}})";
}

}  // namespace quorate::sim
