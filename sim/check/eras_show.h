// sim/check/eras_show.h — how the checkers of eventual eras name what they found.
#pragma once
#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "engine/eventual/vector.h"
#include "engine/rows/field_codec.h"
#include "engine/rows/row_version.h"

namespace quorate::sim {

inline std::string Show(const OriginAt& dot) {
  return absl::StrCat("entry ", dot.seq.value(), " of origin ", Render(dot.origin));
}

inline std::string Show(const std::optional<std::string>& value) {
  return value ? "\"" + value->substr(0, 40) + "\"" : "nothing";
}

// As in a reply: "key"@ERA.ORDER.ORIGIN="value". `row` has a version, a value and an expiry time.
std::string ShowRow(std::string_view key, const auto& row) {
  if (row.version == Version{}) return "no row of " + RenderBytes(key);
  const std::optional<std::string_view> value = row.value;
  return absl::StrCat(RenderBytes(key), "@", row.version.era, ".", row.version.ord, ".",
                      row.version.origin, value ? "=" + RenderBytes(*value) : " deleted",
                      row.expiry_ms == 0 ? "" : absl::StrCat(" until ", row.expiry_ms));
}

}  // namespace quorate::sim
