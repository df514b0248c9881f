// tests/property/rows.h — compares the rows of a replica with the expected ones, and names the first difference.
#pragma once
#include <algorithm>
#include <string>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "engine/rows/field_codec.h"
#include "engine/rows/row.h"
#include "tests/engine/fake_map.h"

namespace quorate {

inline std::string DescribeRow(const FakeMap::Rows& rows, const std::string& key) {
  const auto found = rows.find(key);
  if (found == rows.end()) return "no row";
  std::string bytes = "bytes " + absl::BytesToHexString(found->second);
  RowView row;
  if (!DecodeRow(found->second, row)) return bytes;
  return absl::StrCat(row.tombstone() ? "a tombstone" : RenderBytes(row.value), " (version ",
                      row.version.era, ".", row.version.ord, ".", row.version.origin, ", expiry ",
                      row.expiry_ms, ", ", bytes, ")");
}

// Empty if they are equal.
inline std::string DifferenceOf(const FakeMap::Rows& actual, const FakeMap::Rows& expected) {
  const auto [has, wanted] = std::ranges::mismatch(actual, expected);
  if (has == actual.end() && wanted == expected.end()) return "";
  const bool is_extra =
      wanted == expected.end() || (has != actual.end() && has->first < wanted->first);
  const std::string& key = is_extra ? has->first : wanted->first;
  return absl::StrCat("key ", RenderBytes(key), " has ", DescribeRow(actual, key), "; expected ",
                      DescribeRow(expected, key));
}

}  // namespace quorate

// For RapidCheck properties. `who` names the replica.
#define RC_ASSERT_ROWS(who, actual, expected)                                 \
  do {                                                                        \
    const std::string difference = ::quorate::DifferenceOf(actual, expected); \
    if (!difference.empty()) RC_FAIL(absl::StrCat(who, ": ", difference));    \
  } while (false)
