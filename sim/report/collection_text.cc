#include "sim/report/collection_text.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace quorate::sim {

std::string CollectionLine(const Collection& collection, std::size_t max_bytes,
                           std::string (*quote)(std::string_view)) {
  std::string text = absl::StrCat(NameOf(collection.type()), " {");
  // Returns whether the bytes fit. Each string counts as at least one byte.
  const auto append = [&](const char* separator, std::string_view bytes) {
    text += separator;
    if (max_bytes > 0) text += quote(bytes.substr(0, max_bytes));
    const std::size_t cost = std::max<std::size_t>(bytes.size(), 1);
    const bool fits = cost <= max_bytes;
    max_bytes -= std::min(cost, max_bytes);
    return fits;
  };
  const char* separator = "";
  for (const CollectionField& field : collection) {
    if (!append(separator, field.name) ||
        (collection.type() == CollectionType::kHash && !append(": ", field.value)))
      return text + "...}";
    separator = ", ";
  }
  return text + "}";
}

}  // namespace quorate::sim
