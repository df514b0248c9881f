// sim/history/reference_fields.h — hashes and sets as plain lists, for the reference model and the clients.
//
// Model: written from docs/reference/formats.md. It shares no code with engine/rows/collection.h.
#pragma once
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace quorate::sim {

struct ModelCollection {
  bool is_set = false;
  std::vector<std::pair<std::string, std::string>> fields = {};  // a set's values are empty

  // nullopt: the value is a string.
  static std::optional<ModelCollection> Of(std::string_view value);
  std::string Encoded() const;
  // nullptr: it has no such field.
  std::string* Find(const std::string& name);
};

// Strings with their lengths in front, up to the first that is malformed. Operations list their names and fields this way.
std::vector<std::string> SplitStrings(std::string_view bytes);
std::string JoinStrings(const std::vector<std::string>& strings);

}  // namespace quorate::sim
