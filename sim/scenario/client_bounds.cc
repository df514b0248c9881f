#include "sim/scenario/client_bounds.h"

#include <algorithm>

#include "sim/scenario/draw.h"
#include "sim/scenario/units.h"

namespace quorate::sim {
namespace {

absl::StatusOr<std::int64_t> ReadClientBound(const std::string& path, const JsonMember& member) {
  const bool is_share = member.key == "success";
  if (!is_share && member.key != "p50" && member.key != "p99" && member.key != "write_gap")
    return Complaint(path, "unknown key; the bounds are success, p50, p99 and write_gap");
  absl::StatusOr<std::int64_t> value =
      ParseScalar(is_share ? Unit::kProbability : Unit::kDuration, member.value);
  if (!value.ok()) return Complaint(path, std::string(value.status().message()));
  if (is_share && (*value < 0 || *value > kWhole))
    return Complaint(path, "must be between 0 and 1");
  if (*value < 0) return Complaint(path, "must not be negative");
  return value;
}

}  // namespace

absl::StatusOr<ClientBounds> ReadClientBounds(const Json& json,
                                              const std::vector<std::string>& namespaces) {
  if (json.kind != JsonKind::kObject)
    return Complaint("checks.clients", R"(must be an object, like {"default": {"p99": "50ms"}})");
  ClientBounds bounds;
  for (const auto& [name, given] : json.members) {
    const std::string path = Under("checks.clients", name);
    if (std::ranges::count(namespaces, name) == 0)
      return Complaint(path, "no such namespace in this scenario");
    if (given.kind != JsonKind::kObject || given.members.empty())
      return Complaint(path, "must be an object with any of success, p50, p99 and write_gap");
    for (const JsonMember& member : given.members) {
      const absl::StatusOr<std::int64_t> value = ReadClientBound(Under(path, member.key), member);
      if (!value.ok()) return value.status();
      bounds[name][member.key] = *value;
    }
  }
  return bounds;
}

std::string ClientBoundsSchema() {
  return R"({"type":"object","additionalProperties":{"type":"object","additionalProperties":false,)"
         R"("properties":{"success":{"type":"number","minimum":0,"maximum":1},"p50":{"type":"string"},)"
         R"("p99":{"type":"string"},"write_gap":{"type":"string"}}}})";
}

}  // namespace quorate::sim
