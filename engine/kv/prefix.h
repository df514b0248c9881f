// engine/kv/prefix.h — all keys that begin with the same bytes, as a range.
//
// Model: it ends before the first key that is greater than all of them; to the end if there is none. Units, errors: none.
#pragma once
#include <string>
#include <string_view>

namespace quorate {

// The end of the range, which is excluded; empty: it has none.
inline std::string EndOfPrefix(std::string_view prefix) {
  std::string end(prefix);
  while (end.ends_with('\xff')) end.pop_back();
  if (!end.empty()) end.back() = static_cast<char>(end.back() + 1);
  return end;
}

}  // namespace quorate
