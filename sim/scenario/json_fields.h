// sim/scenario/json_fields.h — reads the members of a resolved scenario's JSON objects. Each error names its path.
#pragma once
#include <cstdint>
#include <string>

#include "absl/functional/function_ref.h"
#include "sim/scenario/json.h"
#include "sim/scenario/units.h"

namespace quorate::sim {

inline constexpr std::int64_t kLongest = 24 * 3'600'000'000'000;

using OnKey = absl::FunctionRef<absl::Status(const std::string& key, const std::string& path,
                                             const Json& value)>;

// Hands every member to `on_key`.
inline absl::Status EachKey(const std::string& path, const Json& json, OnKey on_key) {
  if (json.kind != JsonKind::kObject) return Complaint(path, "must be an object");
  for (const auto& [key, value] : json.members) {
    absl::Status status = on_key(key, Under(path, key), value);
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}
inline absl::Status EachItem(
    const std::string& path, const Json& json,
    absl::FunctionRef<absl::Status(const std::string&, const Json&)> on_item) {
  if (json.kind != JsonKind::kArray) return Complaint(path, "must be a list");
  for (std::size_t i = 0; i < json.items.size(); ++i) {
    absl::Status status = on_item(Under(path, i), json.items[i]);
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}
inline absl::Status UnknownKey(const std::string& path) { return Complaint(path, "unknown key"); }

inline absl::Status ReadUnit(Unit unit, const std::string& path, const Json& json, std::int64_t low,
                             std::int64_t high, std::int64_t& out) {
  const absl::StatusOr<std::int64_t> value = ParseScalar(unit, json);
  if (!value.ok()) return Complaint(path, std::string(value.status().message()));
  if (*value < low || *value > high) return Complaint(path, "out of range");
  out = *value;
  return absl::OkStatus();
}
inline absl::Status ReadSpan(const std::string& path, const Json& json, std::int64_t& out) {
  return ReadUnit(Unit::kDuration, path, json, 0, kLongest, out);
}
template <class Int>
absl::Status ReadCount(const std::string& path, const Json& json, std::int64_t low,
                       std::int64_t high, Int& out) {
  std::int64_t value = 0;
  absl::Status status = ReadUnit(Unit::kCount, path, json, low, high, value);
  out = static_cast<Int>(value);
  return status;
}
inline absl::Status ReadFlag(const std::string& path, const Json& json, bool& out) {
  if (json.kind != JsonKind::kBool) return Complaint(path, "must be true or false");
  out = json.flag;
  return absl::OkStatus();
}
inline absl::Status ReadText(const std::string& path, const Json& json, std::string& out) {
  if (json.kind != JsonKind::kText) return Complaint(path, "must be a string");
  out = json.text;
  return absl::OkStatus();
}
inline absl::Status ReadHex(const std::string& path, const Json& json, std::uint64_t& out) {
  out = 0;
  const bool right = json.kind == JsonKind::kText && json.text.size() == 16;
  if (!right) return Complaint(path, "must be sixteen hexadecimal digits");
  for (const char c : json.text) {
    const bool digit = c >= '0' && c <= '9';
    if (!digit && !(c >= 'a' && c <= 'f'))
      return Complaint(path, "must be sixteen hexadecimal digits");
    out = out << 4 | static_cast<std::uint64_t>(digit ? c - '0' : c - 'a' + 10);
  }
  return absl::OkStatus();
}

}  // namespace quorate::sim
